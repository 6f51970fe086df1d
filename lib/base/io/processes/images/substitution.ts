/**
 * Replaces `${NAME}` with that secret in a program's arguments and variables. This happens only
 * when the sandbox's start script is written, so no deploy plan, status or error shows the value.
 */
import type { ImageRoot, ProgramStart } from "../../../core/mod.ts";

/** Carries a check's script, which as an argument would show its secrets in the process list. */
const SCRIPT_VARIABLE = "MUSTER_HEALTHCHECK";

/** Substitutes in the listed `words` and `variables`. Secrets become variables, unless `hidden`. */
export function withSubstitution(start: ProgramStart, image: ImageRoot): ProgramStart {
  if (image.substitution === undefined) return start;
  const { words, variables, hidden } = image.substitution;
  const { secrets = {} } = start;
  const replace = (text: string) => replaceSecrets(text, start, image);
  const env = Object.entries({ ...secrets, ...start.env }).flatMap(([name, value]) => {
    if (variables.includes(name)) return [[name, replace(value)]];
    return hidden.includes(name) && value === secrets[name] ? [] : [[name, value]];
  });
  const command = start.command.map((word) => words.includes(word) ? replace(word) : word);
  return { ...start, command, env: Object.fromEntries(env), secrets: {} };
}

/** The command of a `healthcheck`, and the variables that it needs beyond its worker's. */
export function checkInvocation(
  check: string | readonly string[],
  worker: ProgramStart,
  image: ImageRoot,
): Pick<ProgramStart, "command" | "env"> {
  const { shell = ["sh", "-c"], substitution } = image;
  const replace = (text: string) =>
    substitution?.sparesCheck ? text : replaceSecrets(text, worker, image);
  if (typeof check !== "string") return { command: check.map(replace) };
  const script = replace(check);
  if (script === check) return { command: [...shell, script] };
  return {
    command: [...shell, `eval "$${SCRIPT_VARIABLE}"`],
    env: { [SCRIPT_VARIABLE]: script },
  };
}

/** Replaces each `${NAME}` in one pass, so that a secret's own text is never searched. */
function replaceSecrets(text: string, { secrets = {} }: ProgramStart, image: ImageRoot): string {
  const names = image.substitution?.names ?? [];
  return text.replaceAll(
    /\$\{(\w+)\}/g,
    (whole, name) => names.includes(name) ? secrets[name] ?? whole : whole,
  );
}
