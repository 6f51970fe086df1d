/**
 * Parses what an application's commands say about its *archive*: log files that can be replayed on
 * a backup, their *base*. A *span* is a gapless stretch of that log. None of this input is trusted.
 */
import { isJsonObject } from "../../../base/core/mod.ts";
import { ARCHIVE_FILES, ARCHIVE_SPANS } from "../limits.ts";
import { messageIn, parseSpan, reasonOf, type Span, spanText } from "../repository/mod.ts";

/** The file in `$MUSTER_BACKUP_DIR` that makes a backup a base of the archive. */
export const BASE_FILE = ".muster-archive";

const FILE_NAME = /^\w[\w.-]{0,127}$/;

/** What a `flush` command has printed: the directory's contents, or why it is not in use. */
export type FlushReport = { readonly spans: Span[]; readonly files: string[] } | { off: string };

/** Reads the last line of a `flush` command's output. Of too many spans, the last ones count. */
export function parseFlushReport(line: string): FlushReport {
  const { off, spans, files } = messageIn(line);
  if (typeof off === "string") return { off: reasonOf(off) };
  const wrong = (what: string) => new Error(`its flush command printed ${what}`);
  if (!Array.isArray(spans) || !Array.isArray(files)) throw wrong('no "spans" and "files"');
  if (files.length > ARCHIVE_FILES) throw wrong(`more than ${ARCHIVE_FILES} files`);
  if (!files.every(isFileName)) throw wrong("an invalid file name");
  const parsed = spans.slice(-ARCHIVE_SPANS).map(spanOf);
  if (!parsed.every((span) => span !== undefined)) throw wrong("an invalid span");
  if (parsed.length === 0 || files.length === 0) throw wrong("an empty archive");
  return { spans: parsed, files: [...new Set(files)] };
}

/** Reads {@linkcode BASE_FILE}. Returns `undefined` if it is invalid. */
export function parseBaseReport(text: string): Span | undefined {
  const span = spanOf(messageIn(text.trim()));
  return span?.time === 0 ? undefined : span;
}

function isFileName(name: unknown): name is string {
  return typeof name === "string" && FILE_NAME.test(name);
}

function spanOf(value: unknown): Span | undefined {
  if (!isJsonObject(value)) return undefined;
  const { after, last, time } = value;
  const isTyped = typeof after === "string" && typeof last === "string" && typeof time === "number";
  return isTyped ? parseSpan(spanText({ after, last, time })) : undefined;
}
