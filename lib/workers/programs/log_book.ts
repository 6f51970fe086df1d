import {
  type Clock,
  LOG_LINE_CHARACTERS,
  type Millis,
  piecesOf,
  RateLimit,
} from "../../core/mod.ts";
import {
  LAST_WORDS_CHARACTERS,
  LAST_WORDS_LINES,
  LOG_PAGE_CHARACTERS,
  WORKER_LINES_PER_SECOND,
  WORKER_LOG_LINES,
} from "../limits.ts";
import type { LogLine } from "../views.ts";

const SECOND_MS = 1_000;

/** Which lines are wanted. */
export interface LinesWanted {
  /** Of that program alone. */
  readonly program?: string | undefined;
  /** Of that worker alone. */
  readonly worker?: number | undefined;
  /** Behind that one. */
  readonly after?: number | undefined;
  /** So many at most, the last; behind `after` the next. */
  readonly lines: number;
}

/** Lines, and where to read on. */
export interface LinesRead {
  /** In the order in which they came. */
  readonly lines: LogLine[];
  /** The `after` of who goes on. */
  readonly next: number;
}

/** What one worker wrote, and what the one before it in its slot did. */
interface Pages {
  readonly program: string;
  readonly worker: number;
  before: LogLine[];
  now: LogLine[];
  readonly limit: RateLimit;
  dropped: number;
  /** Whether its pipes are read at a bounded rate, so that no line needs to be dropped. */
  isPaced?: boolean;
  /** The `seq` of the latest line that had to make room. */
  evicted?: number;
}

/** The last lines that the workers of a node wrote. */
export class LogBook {
  readonly #clock: Clock;
  readonly #told: (line: LogLine) => void;
  readonly #pages = new Map<string, Pages>();
  readonly #waiting = new Set<() => void>();
  #last = 0;

  /**
   * Empty.
   *
   * @param told told of each line as it is taken.
   */
  constructor(clock: Clock, told: (line: LogLine) => void) {
    this.#clock = clock;
    this.#told = told;
  }

  /** Another process begins as that worker: of the lines there are those of the last one stay. */
  begin(program: string, worker: number, isPaced = false): void {
    const pages = this.#pagesOf(program, worker);
    pages.isPaced = isPaced;
    if (pages.now.length > 0) [pages.before, pages.now] = [pages.now, []];
  }

  /** Forgets the lines of all other programs: this node no longer runs them. */
  keep(programs: ReadonlySet<string>): void {
    for (const [key, { program }] of this.#pages) {
      if (!programs.has(program)) this.#pages.delete(key);
    }
  }

  /** Takes a line; past a bound a second they are counted instead. */
  add(program: string, worker: number, text: string, level?: string, trace?: string): void {
    const pages = this.#pagesOf(program, worker);
    if (!pages.isPaced && !pages.limit.take(this.#clock.now())) {
      pages.dropped++;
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

  /** Writes down what became of a worker; those that are told of lines have heard that already. */
  note(program: string, worker: number, text: string): void {
    this.#write(this.#pagesOf(program, worker), { level: "info", text }, false);
  }

  /** The reader has to know what is missing, also when nothing follows it. */
  #tellDropped(pages: Pages): void {
    if (pages.dropped === 0) return;
    const what = pages.dropped === 1 ? "1 line was" : `${pages.dropped} lines were`;
    const text = `${what} dropped: over ${WORKER_LINES_PER_SECOND} a second`;
    pages.dropped = 0;
    this.#write(pages, { level: "warning", text });
  }

  /** Reads lines; no more than an answer takes. */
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
    return now.filter(({ level }) => level !== "info").slice(-LAST_WORDS_LINES)
      .map(({ text }) => text.slice(0, LAST_WORDS_CHARACTERS));
  }

  /** Resolves when there may be a line behind that one, or the time has passed. */
  async news(after: number, waitMs: Millis): Promise<void> {
    if (this.#last > after) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    const timer = this.#clock.setTimer(waitMs, resolve);
    this.#waiting.add(resolve);
    await promise;
    this.#waiting.delete(resolve);
    timer.cancel();
  }

  /** Nobody waits any more. */
  close(): void {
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

/** The first of these lines that fit an answer: no line is so long that none does. */
function fitting(lines: readonly LogLine[]): LogLine[] {
  let characters = 0;
  const end = lines.findIndex(({ text }) => (characters += text.length) > LOG_PAGE_CHARACTERS);
  return end === -1 ? [...lines] : lines.slice(0, end);
}
