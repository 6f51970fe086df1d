import type { Millis } from "../core/mod.ts";
import { LoopYielder, type SelfPipe } from "./loop_yielder.ts";
import { COSTLY_BURST_MS, COSTLY_SHARE, QUIET_BYTES, WAITED_MS } from "./tcp_limits.ts";
import { READ_SLICE_MS } from "./limits.ts";

/** Milliseconds of parsing per event loop turn, after which busy links wait. */
const TURN_PARSE_MS = 2;
/** Milliseconds of parsing in one turn that cause a pause `GAP` times as long for busy links. */
const LONG_TURN_MS = 10;
/** A write takes several turns. The pause lets them all run between two long turns. */
const GAP = 3;

/**
 * Schedules the reads of a network's busy links: one per event loop turn, in FIFO order. However
 * many links flood, quiet ones run between any two of them, and slow parsing leaves three quarters
 * of the time to other work.
 */
export class ReadScheduler {
  readonly loop: LoopYielder;
  /** Schedules the frames that take several turns to parse. */
  readonly costly: ParseScheduler;
  readonly #waiting = new Set<() => void>();
  /** Time spent parsing in this turn. */
  #spentMs: Millis = 0;
  /** When busy links may read again. */
  #readyAt: Millis = 0;
  #isWatched = false;
  /** Cancels the pending yield or pause. */
  #cancel: (() => void) | undefined;

  constructor(pipe?: SelfPipe) {
    this.loop = new LoopYielder(pipe);
    this.costly = new ParseScheduler(this.loop);
  }

  /** Whether a busy link may read now. */
  get isFree(): boolean {
    return this.#spentMs <= TURN_PARSE_MS && this.#waiting.size === 0 && this.#leftMs <= 0;
  }

  /** Calls back in a turn of the caller's own. Returns a function that cancels. */
  wait(goOn: () => void): () => void {
    this.#waiting.add(goOn);
    this.#cancel ??= this.loop.next(() => this.#go());
    return () => {
      if (!this.#waiting.delete(goOn) || this.#waiting.size > 0) return;
      this.#cancel?.();
      this.#cancel = undefined;
    };
  }

  /** Records time spent parsing. */
  spent(ms: Millis): void {
    this.#spentMs += ms;
    // Watching every turn's end would add 10% to quick turns, so let short ones accumulate.
    if (this.#isWatched || this.#spentMs < TURN_PARSE_MS / 2) return;
    this.#isWatched = true;
    setImmediate(() => {
      this.#isWatched = false;
      this.#endTurn();
    });
  }

  get #leftMs(): Millis {
    return this.#readyAt === 0 ? 0 : this.#readyAt - performance.now();
  }

  #endTurn(): void {
    if (this.#spentMs === 0) return;
    this.#readyAt = this.#spentMs > LONG_TURN_MS ? performance.now() + GAP * this.#spentMs : 0;
    this.#spentMs = 0;
  }

  #go(): void {
    this.#cancel = undefined;
    this.#endTurn();
    const [goOn] = this.#waiting;
    if (goOn === undefined) return;
    const leftMs = this.#leftMs;
    if (leftMs > 0) {
      const timer = setTimeout(() => this.#go(), leftMs);
      this.#cancel = () => clearTimeout(timer);
      return;
    }
    this.#waiting.delete(goOn);
    goOn();
    if (this.#waiting.size > 0) this.#cancel ??= this.loop.next(() => this.#go());
  }
}

/**
 * Schedules a network's costly frames. They are parsed one at a time, since parsed JSON takes many
 * times the memory of its text, and one piece per event loop turn. All links share one time budget.
 */
export class ParseScheduler {
  readonly #loop: LoopYielder;
  readonly #budget = new TimeBudget(COSTLY_SHARE, COSTLY_BURST_MS);
  /** Parsers with unfinished frames, the active one first, each with its pending callback. */
  readonly #queue = new Map<object, (() => void) | undefined>();
  #readyAt: Millis = 0;
  /** Cancels the wait for the next piece. */
  #cancel: (() => void) | undefined;

  constructor(loop: LoopYielder) {
    this.#loop = loop;
  }

  /** Removes a parser whose frame is finished or dropped. */
  leave(who: object): void {
    if (!this.#queue.delete(who)) return;
    this.#cancel?.();
    this.#cancel = undefined;
    this.#goOn();
  }

  /** Calls back when a parser may parse its next piece. It keeps its place until `leave`. */
  wait(who: object, goOn: () => void): void {
    this.#queue.set(who, goOn);
    this.#goOn();
  }

  /** Records the time spent on a piece. */
  spent(ms: Millis, now: Millis): void {
    this.#budget.spent(ms, now);
    this.#readyAt = now + this.#budget.pauseMs();
  }

  #goOn(): void {
    const [first] = this.#queue;
    const goOn = first?.[1];
    if (first === undefined || goOn === undefined || this.#cancel !== undefined) return;
    const turn = () => {
      this.#cancel = undefined;
      this.#queue.set(first[0], undefined);
      goOn();
    };
    const pauseMs = this.#readyAt === 0 ? 0 : this.#readyAt - performance.now();
    if (pauseMs > 0) {
      const timer = setTimeout(turn, pauseMs);
      this.#cancel = () => clearTimeout(timer);
    } else this.#cancel = this.#loop.next(turn);
  }
}

/** A leaky bucket of CPU time: a user that exceeds its share must pause. */
export class TimeBudget {
  readonly #share: number;
  readonly #burstMs: Millis;
  /** Time used beyond the share; never negative. */
  #debtMs: Millis = 0;
  #since: Millis = 0;

  /** `share` is a fraction in (0, 1]; `burstMs` may be used beyond it without a pause. */
  constructor(share: number, burstMs: Millis) {
    this.#share = share;
    this.#burstMs = burstMs;
  }

  /** Records `ms` of work that ended at `now`. */
  spent(ms: Millis, now: Millis): void {
    this.#debtMs = Math.max(0, this.#debtMs - (now - this.#since) * this.#share) + ms;
    this.#since = now;
  }

  /** The pause that is due, as of the last `spent`. */
  pauseMs(): Millis {
    return Math.max(0, (this.#debtMs - this.#burstMs) / this.#share);
  }
}

/**
 * Tracks how long one link has been reading without yielding.
 *
 * Quiet links skip the clock, which would cost a few percent per message. A busy link yields every
 * 2 ms even if no other waits, because more data then shares each read and write: a third more
 * throughput with 64 calls in flight.
 */
export class ReadingSlice {
  #since: Millis | undefined;
  #askedAt: Millis = 0;
  /** Consecutive slices used up without waiting for bytes. */
  spent = 0;

  /** Whether the last read was small and had to wait. */
  isQuiet = false;

  /** Records a read. `isWaiting`: it had to wait for bytes, and so will the next. */
  received(bytes: number, isWaiting: boolean): void {
    this.isQuiet = isWaiting && bytes < QUIET_BYTES;
    // The slice then starts at the next `isOver`.
    if (this.isQuiet) this.#since = undefined;
    else this.#goOn();
  }

  /** Starts a new slice after a yield. */
  begin(): void {
    this.#since = this.#askedAt = performance.now();
  }

  /** Whether the link must yield. */
  get isOver(): boolean {
    const now = this.#askedAt = performance.now();
    return now - (this.#since ??= now) > READ_SLICE_MS;
  }

  /** Whether a read that ends now has waited, judging by the time since `isOver`. */
  get isLongAgo(): boolean {
    return performance.now() - this.#askedAt > WAITED_MS;
  }

  /** Continues the slice, or starts a new one if the read had to wait. */
  #goOn(): void {
    if (this.#since !== undefined && !this.isLongAgo) return;
    this.begin();
    this.spent = 0;
  }
}
