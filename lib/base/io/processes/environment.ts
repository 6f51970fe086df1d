import type { ProgramStart } from "../../core/mod.ts";

/**
 * Our secrets, emptied for every child: removing a variable would need `--allow-env`. Secrets in
 * variables that the user names are removed as they are read, by `CommandContext.takeSecret`.
 */
export const withoutSecrets: Record<string, string> = {
  MUSTER_TOKEN: "",
  MUSTER_STATE_PASSWORD: "",
  MUSTER_QUEUES: "",
};

/** Adds a secret that must stay in the environment, because the application owns this process. */
export function hideFromPrograms(variable: string): void {
  withoutSecrets[variable] = "";
}

/** The directory and variables of a program, as a shell would have them after `cd`. */
export function environmentOf(
  { cwd, env, secrets, isDaemon }: Omit<ProgramStart, "command">,
  base: Readonly<Record<string, string>> = withoutSecrets,
): { cwd?: string; env: Record<string, string> } {
  // Python holds back what it prints to a pipe, and loses it when a signal ends the process.
  const defaults = isDaemon ? { PYTHONUNBUFFERED: "1" } : undefined;
  const variables: Record<string, string> = { ...base, ...defaults, ...secrets, ...env };
  if (cwd === undefined) return { env: variables };
  if (Deno.build.os === "windows") return { cwd, env: variables };
  const PWD = cwd.startsWith("/") ? cwd : pathFrom(Deno.cwd(), cwd);
  // The runtime would resolve an entry such as `venv/bin` against our own directory.
  const PATH = variables["PATH"]?.split(":").map((each) => pathFrom(PWD, each)).join(":");
  return { cwd, env: { PWD, ...variables, ...PATH === undefined ? {} : { PATH } } };
}

/** A POSIX path, seen from a directory. `node:path` would cost every node megabytes of memory. */
export function pathFrom(directory: string, path: string): string {
  return path.startsWith("/") ? path : `${directory}/${path}`;
}
