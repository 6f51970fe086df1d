/** The flags that `deploy` and `init` share with `docker compose`. */
import type { ProjectOptions } from "../projects/read/mod.ts";
import type { Flag, ParsedArguments } from "./flags.ts";

/** They choose a project's files, name, profiles and variables. */
export const COMPOSE_FLAGS: readonly Flag[] = [
  {
    name: "file",
    aliases: ["f"],
    value: "FILE",
    isRepeatable: true,
    summary: "a Compose file, which overrides those before it",
  },
  {
    name: "project",
    value: "PROJECT",
    summary: "the Compose project (its name, or its directory's)",
  },
  {
    name: "profile",
    value: "NAME",
    isRepeatable: true,
    // The variable `MUSTER_PROFILE` already sets a node's `--profile`, which is unrelated.
    ignoresVariable: true,
    summary: "enable this Compose profile",
  },
  {
    name: "env-file",
    value: "FILE",
    isRepeatable: true,
    summary: "the variables of a Compose file (.env)",
  },
];

/** Reads those flags. The files in `paths` come before those of `--file`. */
export function projectOptionsOf(paths: readonly string[], args: ParsedArguments): ProjectOptions {
  const [path = ".", ...overrides] = [...paths, ...args.rawTexts("file")];
  return {
    path,
    overrides,
    name: args.text("project"),
    profiles: args.texts("profile"),
    envFiles: args.rawTexts("env-file"),
  };
}
