import { COMMIT, VERSION } from "../../core/mod.ts";
import type { CommandContext } from "../context.ts";

/** The version for people, with what a report of a fault should say: commit, runtime, platform. */
export function versionText({ runtime = [] }: Pick<CommandContext, "runtime">): string {
  const built = [COMMIT, ...runtime].filter((part) => part !== "");
  return `muster ${VERSION}${built.length === 0 ? "" : ` (${built.join(", ")})`}`;
}
