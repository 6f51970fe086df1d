import { ClusterError } from "../../base/core/mod.ts";
import { integerOf } from "../arguments/flag_values.ts";
import type { Flag, ParsedArguments } from "../arguments/flags.ts";

/** A flag, because scripts may rely on exit code 1 for these errors. */
export const FATAL_EXIT_FLAG: Flag = {
  name: "fatal-exit-code",
  value: "N",
  summary: "exit code for start errors that a restart cannot fix (1)",
};

/** Reads that flag. Throws `UsageError`. */
export function fatalExitCodeOf(args: ParsedArguments): number | undefined {
  return integerOf(args, FATAL_EXIT_FLAG.name, 1, 255);
}

/** The system's errors about a file or port that only an operator can fix. */
const LASTING_CAUSES = ["NotFound", "PermissionDenied", "IsADirectory", "NotADirectory"];

/** Whether a start error will recur. In doubt it is not fatal: a needless restart costs little. */
export function isFatal(error: unknown): boolean {
  if (!(error instanceof ClusterError)) return false;
  const { code, cause, details } = error;
  if (code === "BAD_REQUEST") return true;
  const isLasting = cause instanceof Error && LASTING_CAUSES.includes(cause.name);
  if (code === "STORE_FAILED") return isLasting || details?.["permanent"] === true;
  return code === "NOT_PERMITTED" && (isLasting || cause === undefined);
}
