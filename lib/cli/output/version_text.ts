import { COMMIT, VERSION } from "../../base/core/mod.ts";
import type { CommandContext } from "../context.ts";

/** The version, with the commit, runtime and platform for bug reports. */
export function versionText({ runtime = [] }: Pick<CommandContext, "runtime">): string {
  const built = [COMMIT, ...runtime].filter((part) => part !== "");
  return `muster ${VERSION}${built.length === 0 ? "" : ` (${built.join(", ")})`}`;
}
