/**
 * A stored line has eight fields between tabs: the time, source, worker, release, run, level, trace
 * and text. Only `\` and line feeds are escaped, so a search needs no parsing to rule a line out.
 */
import type { Millis } from "../../../base/core/mod.ts";
import type { StoredLine } from "../protocol/mod.ts";

/** A masked line of an application's output. */
export interface NewLine {
  /** The application. */
  readonly app: string;
  /** The program or hook. */
  readonly source: string;
  /** See `StoredLine`, as for the other fields. */
  readonly worker?: number | undefined;
  /** The release. */
  readonly release?: number | undefined;
  /** The id of a run. */
  readonly run?: string | undefined;
  /** The level. */
  readonly level?: string | undefined;
  /** The trace id. */
  readonly trace?: string | undefined;
  /** The line. */
  readonly text: string;
}

const FIELDS =
  /^(\d{4}-[\d:.T-]{18}Z)\t([!-~]{0,256})\t(\d*)\t(\d*)\t([!-~]*)\t([!-~]*)\t([!-~]*)\t/;

/** The line as it is stored, with its line feed. `time` is in ISO 8601. */
export function formatLine(
  time: string,
  line: Omit<NewLine, "app" | "text">,
  text: string,
): string {
  const { source, worker = "", release = "", run, level, trace } = line;
  return `${time}\t${word(source, 256)}\t${worker}\t${release}\t${word(run, 64)}\t` +
    `${word(level, 16)}\t${word(trace, 32)}\t${escapeText(text)}\n`;
}

/** A note that lines are missing. It has no source, and starts a file. */
export function formatLoss(at: Millis, text: string): string {
  return formatLine(new Date(at).toISOString(), { source: "", level: "warning" }, text);
}

/** Text as it appears in a stored line. */
export function escapeText(text: string): string {
  return text.replace(/[\\\n]/g, (character) => character === "\n" ? "\\n" : "\\\\");
}

/** Parses a line without its line feed; `undefined` if it is damaged. */
export function parseLine(app: string, seq: number, stored: string): StoredLine | undefined {
  const [head = "", time = "", source, worker, release, run, level, trace] = FIELDS.exec(stored) ??
    [];
  const at = Date.parse(time);
  if (!(at >= 0)) return undefined;
  return {
    seq,
    at,
    program: `${app}/${source}`,
    ...worker && { worker: Number(worker) },
    ...release && { release: Number(release) },
    ...run && { run },
    ...level && { level },
    ...trace && { trace },
    text: stored.slice(head.length).replace(/\\[\\n]/g, (pair) => pair === "\\n" ? "\n" : "\\"),
  };
}

/** Programs choose some of the fields, and must not forge the others. */
function word(given: string | undefined, characters: number): string {
  return given === undefined ? "" : given.slice(0, characters).replace(/[^!-~]/g, "_");
}
