import {
  type Clock,
  firstWords,
  fittingLog,
  LOG_LINE_CHARACTERS,
  type Millis,
  piecesOf,
  RateLimit,
  type Timer,
} from "../../../base/core/mod.ts";
import {
  LAST_WORDS_CHARACTERS,
  LAST_WORDS_LINES,
  LOG_PAGE_CHARACTERS,
  WORKER_LINES_PER_SECOND,
  WORKER_LOG_LINES,
} from "../limits.ts";
import type { LinesRead, LogLine } from "../views.ts";

const SECOND_MS = 1_000;

/** Selects log lines. */
export interface LinesWanted {
  readonly program?: string | undefined;
  readonly worker?: number | undefined;
  /** Only lines with a greater `seq`. */
  readonly after?: number | undefined;
  /** The most lines to return: the last ones, or the first ones if `after` is set. */
  readonly lines: number;
}

/** The lines of one slot's current process (`now`) and its previous one (`before`). */
interface Pages {
  readonly program: string;
  readonly worker: number;
  before: LogLine[];
  now: LogLine[];
  readonly limit: RateLimit;
  dropped: number;
  /** Logs `dropped` if no further line does. */
  counting?: Timer | undefined;
  /** Whether its pipes are read at a bounded rate, so that no line needs to be dropped. */
  isPaced?: boolean;
  /** The `seq` of the latest evicted line. */
  evicted?: number;
}

/** The recent log lines of a node's workers. */
export class WorkerLogs {
  readonly #clock: Clock;
  readonly #told: (line: LogLine) => void;
  readonly #pages = new Map<string, Pages>();
  readonly #waiting = new Set<() => void>();
  #last = 0;

  /** `told` is called with each new line. */
  constructor(clock: Clock, told: (line: LogLine) => void) {
    this.#clock = clock;
    this.#told = told;
  }

  /** Rotates a slot's lines for a new process, keeping those of the previous one. */
  begin(program: string, worker: number, isPaced = false): void {
    const pages = this.#pagesOf(program, worker);
    pages.isPaced = isPaced;
    if (pages.now.length > 0) [pages.before, pages.now] = [pages.now, []];
  }

  /** Forgets the lines of all but these programs. */
  keep(programs: ReadonlySet<string>): void {
    for (const [key, pages] of this.#pages) {
      if (programs.has(pages.program)) continue;
      this.#tellDropped(pages);
      this.#pages.delete(key);
    }
  }

  /** Adds a line. Lines over the rate limit are dropped and counted. */
  add(program: string, worker: number, text: string, level?: string, trace?: string): void {
    const pages = this.#pagesOf(program, worker);
    if (!pages.isPaced && !pages.limit.take(this.#clock.now())) {
      pages.dropped++;
      pages.counting ??= this.#clock.setTimer(SECOND_MS, () => this.#tellDropped(pages));
      return;
    }
    this.#tellDropped(pages);
    for (const piece of piecesOf(text, LOG_LINE_CHARACTERS)) {
      this.#write(pages, {
        text: piece,
        ...(trace === undefined ? {} : { trace }),
        ...(level === undefined ? {} : { level }),
      });
    }
  }

  /** Adds a supervision note. `told` is not called, because the note has its own event. */
  note(program: string, worker: number, text: string): void {
    this.#write(this.#pagesOf(program, worker), { level: "info", text }, false);
  }

  /** Logs how many lines were dropped. */
  #tellDropped(pages: Pages): void {
    if (pages.dropped === 0) return;
    const what = pages.dropped === 1 ? "1 line was" : `${pages.dropped} lines were`;
    const text = `${what} dropped: over ${WORKER_LINES_PER_SECOND} a second`;
    pages.dropped = 0;
    pages.counting?.cancel();
    pages.counting = undefined;
    this.#write(pages, { level: "warning", text });
  }

  /** Reads as many lines as fit one reply. */
  read({ program, worker, after, lines }: LinesWanted): LinesRead {
    for (const pages of this.#pages.values()) this.#tellDropped(pages);
    const found = [...this.#pages.values()].flatMap((
      pages,
    ) => [...pages.before, ...after === undefined ? [] : gapIn(pages), ...pages.now])
      .filter((line) =>
        (program === undefined || line.program === program) &&
        (worker === undefined || line.worker === worker) &&
        (after === undefined || line.seq > after)
      )
      .toSorted((a, b) => a.seq - b.seq);
    const chosen = after === undefined
      ? fitting(found.slice(-lines).toReversed()).toReversed()
      : fitting(found.slice(0, lines));
    const isAll = after === undefined || chosen.length === found.length;
    return { lines: chosen, next: isAll ? this.#last : chosen.at(-1)?.seq ?? this.#last };
  }

  /** The last lines that a worker itself wrote, for the report that it failed. */
  lastWords(program: string, worker: number | undefined): string[] {
    if (worker === undefined) return [];
    const { now } = this.#pagesOf(program, worker);
    const log = now.filter(({ level }) => level !== "info").slice(-LAST_WORDS_LINES)
      .map(({ text }) => firstWords(text, LAST_WORDS_CHARACTERS));
    return fittingLog(log);
  }

  /** Resolves when there may be a line after `after`, or after `waitMs`. */
  async news(after: number, waitMs: Millis): Promise<void> {
    if (this.#last > after) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    const timer = this.#clock.setTimer(waitMs, resolve);
    this.#waiting.add(resolve);
    await promise;
    this.#waiting.delete(resolve);
    timer.cancel();
  }

  /** Logs the last counts of dropped lines, and wakes all long polls. */
  close(): void {
    for (const pages of this.#pages.values()) this.#tellDropped(pages);
    for (const wake of this.#waiting) wake();
  }

  #pagesOf(program: string, worker: number): Pages {
    const key = `${program}#${worker}`;
    let pages = this.#pages.get(key);
    if (pages === undefined) {
      const limit = new RateLimit(WORKER_LINES_PER_SECOND, SECOND_MS);
      pages = { program, worker, before: [], now: [], limit, dropped: 0 };
      this.#pages.set(key, pages);
    }
    return pages;
  }

  #write(
    pages: Pages,
    what: Pick<LogLine, "text" | "level" | "trace">,
    isTold = true,
  ): void {
    const { program, worker, now } = pages;
    const at = this.#clock.wallTime();
    const line: LogLine = { seq: ++this.#last, at, program, worker, ...what };
    now.push(line);
    if (now.length > WORKER_LOG_LINES) pages.evicted = (now.shift() as LogLine).seq;
    if (isTold) this.#told(line);
    for (const wake of this.#waiting) wake();
  }
}

/** A notice for a follower that has fallen behind, in the place of the last line that it missed. */
function gapIn({ program, worker, now, before, evicted }: Pages): LogLine[] {
  const first = now[0] ?? before[0];
  if (evicted === undefined || first === undefined) return [];
  const text = `earlier lines are only in the node's log: ${WORKER_LOG_LINES} are kept here`;
  return [{ seq: evicted, at: first.at, program, worker, level: "warning", text }];
}

/** The leading lines that fit one reply. A single line always fits. */
function fitting(lines: readonly LogLine[]): LogLine[] {
  let characters = 0;
  const end = lines.findIndex(({ text }) => (characters += text.length) > LOG_PAGE_CHARACTERS);
  return end === -1 ? [...lines] : lines.slice(0, end);
}
