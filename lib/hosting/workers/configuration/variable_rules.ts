/**
 * Finds references to variables in the values of `env`, which Muster takes literally. Only a file
 * that a user has written is checked: stored releases and Compose's values may have such text.
 */
import type { ProgramEntry, ServicesFile } from "./fields.ts";

const VARIABLE_REFERENCE = new RegExp(
  [
    // A whole value like `${name}` or `$(command)`.
    /^\$\{\w+\}$|^\$\(.+\)$/,
    // `${NAME}`, `${NAME:-default}` and `${{ name }}`, but not a log format's `${level}`.
    /\$\{(?:\{|[A-Z_][A-Z\d_]*[-:?}])/,
    // `$NAME` as a whole word, unlike in a password or its hash.
    /(?<=^|[\s:/@=])\$[A-Z_][A-Z\d_]+(?=$|[\s:/@])/,
  ].map(({ source }) => source).join("|"),
  "g",
);

/** The variables that hold a worker's own ports. Muster expands them in `env`. */
export function portVariablesOf({ tcp }: Pick<ProgramEntry, "tcp">): string[] {
  return ["PORT", ...Object.keys(tcp?.each ?? {})];
}

/** The variables that refer to another, which nothing expands, with the place of their `env`. */
export function unexpandedVariables(file: ServicesFile): { place: string; name: string }[] {
  const programs = Object.values(file.programs);
  const ports = programs.flatMap(portVariablesOf);
  function find(place: string, env: ServicesFile["env"], users: readonly ProgramEntry[]) {
    const secrets = users.flatMap(({ substitute = [] }) => substitute);
    const expanded = [...ports, "MUSTER_TCP_HOST"].flatMap((name) => [`$${name}`, `\${${name}}`])
      .concat(secrets.map((name) => `\${${name}}`));
    return Object.entries(env ?? {})
      .filter(([, value]) => value.match(VARIABLE_REFERENCE)?.some((is) => !expanded.includes(is)))
      .map(([name]) => ({ place, name }));
  }
  return find("env", file.env, programs).concat(
    Object.entries(file.programs)
      .flatMap(([name, program]) => find(`programs.${name}.env`, program.env, [program])),
  );
}

/** Rejects such variables, except those in `literalEnv`. It quotes no value, which may be secret. */
export function checkVariables(file: ServicesFile): void {
  const found = unexpandedVariables(file).filter(({ name }) => !file.literalEnv?.includes(name));
  const place = found[0]?.place;
  if (place === undefined) return;
  const names = found.filter((each) => each.place === place).map(({ name }) => name);
  const elsewhere = "name" in file ? 'name it in "secrets"' : 'put it in an "envFile"';
  throw new TypeError(
    `${place} refers to a variable in ${names.join(", ")}, which is not expanded: write the ` +
      `value itself, or ${elsewhere}. If you mean that text, add "literalEnv": ` +
      `${JSON.stringify(names)} at the top of the file`,
  );
}
