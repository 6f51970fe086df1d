import { delimiter, resolve } from "node:path";
import type { ProgramStart } from "../../core/mod.ts";

/**
 * Our secrets, emptied for every child: removing a variable would need `--allow-env`. Secrets in
 * variables that the user names are removed as they are read, by `CommandContext.takeSecret`.
 */
export const withoutSecrets: Readonly<Record<string, string>> = {
  MUSTER_TOKEN: "",
  MUSTER_STATE_PASSWORD: "",
};

/** The directory and variables of a program, as a shell would have them after `cd`. */
export function environmentOf(
  { cwd, env }: Omit<ProgramStart, "command">,
): { cwd?: string; env: Record<string, string> } {
  const variables = { ...withoutSecrets, ...env };
  if (cwd === undefined) return { env: variables };
  // The runtime would resolve an entry such as `venv/bin` against our own directory.
  const PATH = variables["PATH"]?.split(delimiter).map((each) => resolve(cwd, each)).join(
    delimiter,
  );
  return { cwd, env: { PWD: resolve(cwd), ...variables, ...PATH === undefined ? {} : { PATH } } };
}
