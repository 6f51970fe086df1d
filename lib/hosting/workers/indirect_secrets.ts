import type { ProgramEntry } from "./configuration/mod.ts";

/** The secrets that a program gets in place of `${NAME}` (`substitute`), or as mounted files. */
export function indirectSecrets({ substitute = [], mounts = {} }: ProgramEntry): string[] {
  const mounted = Object.values(mounts).flatMap((source) =>
    typeof source === "string" ? [] : source.secret
  );
  return [...substitute, ...mounted];
}
