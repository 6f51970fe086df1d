/**
 * The entry point of the subprocess that makes a volume's backup consistent while programs write to
 * it. The node runs it before and after restic, with a mode as its first argument.
 */
import { type Changes, check } from "./changes.ts";
import { make, measure, type Prepared } from "./make.ts";
import { merge } from "./merge.ts";

/** What each mode prints. */
export interface ConsistencyReports {
  /**
   * Before restic reads a volume: copies the files that may change. Its arguments are the free disk
   * space in bytes, and the start of the backup in Unix milliseconds.
   */
  make: Prepared;
  /** After that read: finds what changed during it. Its argument is the start of the backup. */
  check: Changes;
  /** Instead of `make` and `check`, for a volume with a `backup` command: measures its output. */
  measure: Prepared;
  /** After a restore: moves the copies into the volume. */
  merge: object;
}

/** Runs one mode, prints its report as JSON or its error on one line, and exits. */
export async function runConsistencyStep([mode, ...args]: readonly string[]): Promise<never> {
  const [first = 0, second = 0] = args.map(Number);
  const modes = { make: () => make(first, second), check: () => check(first), measure, merge };
  try {
    const report = await modes[mode as keyof ConsistencyReports]();
    console.log(JSON.stringify(report ?? {}));
    Deno.exit(0);
  } catch (error) {
    // If the cleanup of a `using` has failed too, the original error is the suppressed one.
    const cause: Error = error instanceof SuppressedError ? error.suppressed : error;
    console.error(cause.message.replaceAll("\n", " "));
    Deno.exit(1);
  }
}
