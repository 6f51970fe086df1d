import { Buffer } from "node:buffer";
import type { Clock, Millis } from "../../../base/core/mod.ts";
import {
  LOG_BLOCK_BYTES,
  LOG_CHUNK_BYTES,
  LOG_PAGE_BYTES,
  LOG_PAGE_LINES,
  LOG_SCAN_MS,
} from "../limits.ts";
import { lineTest, type LogFilter, type LogRequest, type StoredLine } from "../protocol/mod.ts";
import { escapeText, parseLine } from "./line_format.ts";

/** Consecutive lines of a log, in a file or in memory. */
export interface Extent {
  /** The position of its first byte. */
  readonly start: number;
  readonly size: number;
  /** No line of it is earlier. */
  readonly firstAt: Millis;
  /** No line of it is later. */
  readonly lastAt: Millis;
  /** Fills `into` as far as it can, and returns the number of bytes. */
  read(offset: number, into: Uint8Array): Promise<number>;
}

/** The lines found, and the position at which to go on. */
export interface Scanned {
  readonly lines: StoredLine[];
  readonly next: number;
}

/** Searches logs. It has one buffer, so it runs one search at a time. */
export class Scanner {
  readonly #clock: Pick<Clock, "now">;
  readonly #buffer = Buffer.alloc(LOG_BLOCK_BYTES);

  constructor(clock: Pick<Clock, "now">) {
    this.#clock = clock;
  }

  /**
   * Reads until the page is full or its time is up.
   *
   * @param extents oldest first; they end at `end`, although they may grow meanwhile.
   */
  async scan(extents: readonly Extent[], end: number, request: LogRequest): Promise<Scanned> {
    const { app, after, before = 0, since = 0, until = Infinity } = request;
    const isForward = after !== undefined;
    const find = finderOf(request, false);
    const findColored = finderOf(request, true);
    const isWanted = filterOf(request);
    const stopAt = this.#clock.now() + LOG_SCAN_MS;
    const lines: StoredLine[] = [];
    let next = after ?? before;
    let room = LOG_PAGE_BYTES;
    // The first read is small, because it is all that the last few lines need.
    let blockBytes = LOG_CHUNK_BYTES;
    for (const extent of isForward ? extents : extents.toReversed()) {
      if (extent.lastAt < since || extent.firstAt > until) continue;
      let low = isForward ? Math.max(next, extent.start) : extent.start;
      let high = Math.min(isForward ? end : next, extent.start + extent.size);
      while (low < high) {
        const length = Math.min(blockBytes, high - low);
        const from = isForward ? low : high - length;
        const read = await extent.read(from - extent.start, this.#buffer.subarray(0, length));
        // The file has been deleted.
        if (read === 0) break;
        // One character for each byte. `Buffer.indexOf` is over ten times slower than a string's.
        const block = this.#buffer.toString("latin1", 0, read);
        const first = from === low ? 0 : block.indexOf("\n") + 1;
        const last = block.lastIndexOf("\n") + 1;
        // A color may interrupt the wanted text.
        const finder = block.includes("\x1b") ? findColored : find;
        const starts = lineStarts(block, first, last, finder, from === extent.start);
        for (const start of isForward ? starts : starts.reverse()) {
          const stop = block.indexOf("\n", start);
          // No line of ours is that long.
          if (stop - start > LOG_CHUNK_BYTES) continue;
          const line = parseLine(app, from + start, this.#buffer.toString("utf8", start, stop));
          if (line === undefined || !isWanted(line)) continue;
          if ((room -= stop - start) < 0) return { lines, next };
          next = from + (isForward ? stop + 1 : start);
          if (lines.push(line) === (request.lines ?? LOG_PAGE_LINES)) return { lines, next };
        }
        // A block without a whole line is a torn end, or damage.
        if (isForward) next = low = from + (last || read);
        else next = high = from + (first < length ? first : 0);
        blockBytes = LOG_BLOCK_BYTES;
        if (this.#clock.now() >= stopAt) return { lines, next };
      }
    }
    return { lines, next: isForward ? end : 0 };
  }
}

/** Finds the next place in a block that may belong to a wanted line, or returns -1. */
type Finder = (block: string, from: number) => number;

/** The starts of the lines between `first` and `last` that are worth parsing. */
function lineStarts(
  block: string,
  first: number,
  last: number,
  find: Finder,
  mayStartWithLoss: boolean,
): number[] {
  const starts: number[] = [];
  let at = mayStartWithLoss ? first : find(block, first);
  for (; at >= 0 && at < last; at = find(block, block.indexOf("\n", at) + 1)) {
    starts.push(at === 0 ? 0 : block.lastIndexOf("\n", at - 1) + 1);
  }
  return starts;
}

function finderOf({ grep, ignoreCase, run, program }: LogFilter, orEscape: boolean): Finder {
  const field = run ?? program;
  // Outside ASCII, the two cases of a letter have unrelated bytes.
  const text = ignoreCase && !/^\p{ASCII}*$/u.test(grep ?? "") ? "" : escapeText(grep ?? "");
  const wanted = Buffer.from(text || (field === undefined ? "" : `${field}\t`)).toString("latin1");
  if (!(ignoreCase || orEscape) || text === "") return (block, from) => block.indexOf(wanted, from);
  const source = RegExp.escape(wanted) + (orEscape ? "|\x1b" : "");
  const pattern = new RegExp(source, ignoreCase ? "gi" : "g");
  return (block, from) => {
    pattern.lastIndex = from;
    return pattern.exec(block)?.index ?? -1;
  };
}

function filterOf(filter: LogFilter): (line: StoredLine) => boolean {
  const { app, program, worker, run, since, until } = filter;
  const [isInTime, matches] = [lineTest({ since, until }), lineTest(filter)];
  return (line) =>
    line.program === `${app}/` ? isInTime(line) : matches(line) &&
      (program === undefined || line.program === `${app}/${program}`) &&
      (worker === undefined || line.worker === worker) && (run === undefined || line.run === run);
}
