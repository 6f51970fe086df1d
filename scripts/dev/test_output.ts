/**
 * Shortens the output of `deno test` to its failures and its summary. Deno's own `dot` reporter
 * prints a line for each test unless it writes to a terminal.
 *
 * @module
 */
import { stripVTControlCharacters } from "node:util";

/** The first line of what Deno prints after the tests: errors, pending tests or the summary. */
const FINAL_REPORT =
  /^ ERRORS $|SIGINT The following tests were pending|^(ok|FAILED) \| \d+ passed/;

/** A test or step that has failed, or a test file that has thrown outside any test. */
const FAILURE = /(\.\.\. |^Uncaught error from .* )FAILED\b/;

/** Yields each failure as it happens, and then the whole final report. */
export async function* failuresAndSummary(
  lines: AsyncIterable<string> | Iterable<string>,
): AsyncGenerator<string> {
  let isInReport = false;
  for await (const line of lines) {
    const plain = stripVTControlCharacters(line);
    isInReport ||= FINAL_REPORT.test(plain);
    if (isInReport || FAILURE.test(plain)) yield line;
  }
}
