/**
 * Reads the output of `deno test`, so that only failures and one summary need to be printed.
 *
 * @module
 */
import { stripVTControlCharacters } from "node:util";

/** The first line of what Deno prints after a failed or interrupted run. */
const FAILURE_REPORT = /^ ERRORS $|SIGINT The following tests were pending/;

/** A test or step that has failed. An interrupted run lists these nowhere else. */
const FAILED_TEST = /\.\.\. FAILED\b/;

/** Deno's last line, as in `ok | 24 passed (44 steps) | 0 failed | 1 ignored (536ms)`. */
const SUMMARY = /^(ok|FAILED) \| \d+ passed/;

/** Deno's note that a module called `Deno.exit`, which skips the tests of its isolate. */
const EARLY_EXIT = /from outside any test/;

/** Lines that are shown of a run that crashed: enough to name its last test. */
const CRASH_LINES = 10;

/**
 * Whether a run reached its end. A test file that exits while it loads still leaves exit code 0.
 */
export function hasFinished(lines: readonly string[]): boolean {
  const plain = lines.map((line) => stripVTControlCharacters(line));
  return plain.some((line) => SUMMARY.test(line)) && !plain.some((line) => EARLY_EXIT.test(line));
}

/** The lines that explain why a run failed. */
export function failuresIn(lines: readonly string[]): string[] {
  const plain = lines.map((line) => stripVTControlCharacters(line));
  const report = plain.findIndex((line) => FAILURE_REPORT.test(line));
  const start = report === -1 ? lines.length - CRASH_LINES : report;
  const isFailure = (line: string): boolean => FAILED_TEST.test(line) || EARLY_EXIT.test(line);
  return lines.filter((_, index) => index >= start || isFailure(plain[index] ?? ""));
}

/** Adds up the summaries of several runs, as in `24 passed, 0 failed, 1 ignored`. */
export function totalOf(outputs: readonly (readonly string[])[]): string {
  const summaries = outputs.map((lines) =>
    lines.map((line) => stripVTControlCharacters(line)).findLast((line) => SUMMARY.test(line))
  );
  return ["passed", "failed", "ignored"].map((outcome) => {
    const counts = summaries.map((summary) =>
      Number(summary?.match(`(\\d+) ${outcome}`)?.[1] ?? 0)
    );
    return `${counts.reduce((sum, count) => sum + count, 0)} ${outcome}`;
  }).join(", ");
}
