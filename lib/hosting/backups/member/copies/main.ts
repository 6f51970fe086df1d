import { type Changes, check } from "./changes.ts";
import { make, measure, type Prepared } from "./make.ts";
import { merge } from "./merge.ts";

/** What each mode prints. */
export interface CopiesReports {
  /** Takes the free bytes, and the time of the first read. */
  make: Prepared;
  /** Takes that time. */
  check: Changes;
  /** Replaces both for the output of a command. */
  measure: Prepared;
  /** Follows a restore. */
  merge: object;
}

/** Runs one mode, and exits. */
export async function runCopies([mode, ...args]: readonly string[]): Promise<never> {
  const [first = 0, second = 0] = args.map(Number);
  const modes = { make: () => make(first, second), check: () => check(first), measure, merge };
  try {
    console.log(JSON.stringify(await modes[mode as keyof CopiesReports]() ?? {}));
    Deno.exit(0);
  } catch (error) {
    const first: Error = error instanceof SuppressedError ? error.suppressed : error;
    console.error(first.message.replaceAll("\n", " "));
    Deno.exit(1);
  }
}
