import type { ProgramEntry } from "./configuration/mod.ts";

/** The secrets that reach a program through `substitute` or `mounts`, and not as variables. */
export function indirectSecrets({ substitute = [], mounts = {} }: ProgramEntry): string[] {
  const mounted = Object.values(mounts).flatMap((source) =>
    typeof source === "string" ? [] : source.secret
  );
  return [...substitute, ...mounted];
}
