import {
  type Clock,
  type IdSource,
  type Millis,
  type NodeId,
  onAbort,
  type Random,
  type Timer,
} from "../core/mod.ts";
import { generate } from "../std/uuid/v7.ts";

/** Pending timers that avoid `setTimeout`. A node that creates a cluster sets nine. */
export const EARLY_TIMERS = 16;

/** The machine's own clocks. */
export class SystemClock implements Clock {
  /** When each early timer is due; a cancelled one is pending until then. Empty after overflow. */
  #earlyTimers: Millis[];
  #turn: Millis = 0;
  #isTurnOver = true;
  readonly #endTurn = () => {
    this.#isTurnOver = true;
  };

  /**
   * Until more than `earlyTimers` timers are pending at once, they avoid `setTimeout`. It is the
   * faster way, but its first use makes Deno load Node's timers, which takes 6 to 10 ms and 2 MB.
   */
  constructor(earlyTimers = 0) {
    this.#earlyTimers = new Array<Millis>(earlyTimers).fill(0);
  }

  now(): Millis {
    return performance.now();
  }

  turn(): Millis {
    if (this.#isTurnOver) {
      this.#turn = performance.now();
      this.#isTurnOver = false;
      // Runs after the microtasks that are already queued, such as a batch of replies.
      queueMicrotask(this.#endTurn);
    }
    return this.#turn;
  }

  wallTime(): number {
    return Date.now();
  }

  setTimer(delay: Millis, callback: () => void): Timer {
    // Round up: a timeout of 1.9 ms would fire after 1, and timers must never be early.
    const wholeMs = Math.max(0, Math.ceil(delay));
    if (wholeMs > LONGEST_TIMER_MS) return this.#setLongTimer(wholeMs, callback);
    if (this.#earlyTimers.length > 0 && this.#reserveEarlyTimer(wholeMs)) {
      const signal = AbortSignal.timeout(wholeMs);
      return { cancel: onAbort(signal, callback) };
    }
    const id = setTimeout(callback, wholeMs);
    return { cancel: () => clearTimeout(id) };
  }

  #reserveEarlyTimer(delay: Millis): boolean {
    const now = this.now();
    const free = this.#earlyTimers.findIndex((dueAt) => dueAt < now);
    if (free === -1) this.#earlyTimers = [];
    else this.#earlyTimers[free] = now + delay;
    return free !== -1;
  }

  #setLongTimer(delay: Millis, callback: () => void): Timer {
    let timer = this.setTimer(LONGEST_TIMER_MS, () => {
      timer = this.setTimer(delay - LONGEST_TIMER_MS, callback);
    });
    return { cancel: () => timer.cancel() };
  }
}

/** Milliseconds beyond which `setTimeout` overflows and fires at once. */
const LONGEST_TIMER_MS = 2 ** 31 - 1;

/** Random values fetched at once: one at a time costs a hundred times as much. */
const DRAWS = 1_024;

/** Generates UUIDv7 ids from the system's clock and entropy. */
export class SystemIds implements IdSource {
  next(): NodeId {
    return generate();
  }
}

/**
 * Takes 32 bits of system entropy per draw. Seeded generators in two processes could share a seed,
 * and so their whole sequence.
 */
export class SystemRandom implements Random {
  readonly #draws = new Uint32Array(DRAWS);
  #next = DRAWS;

  next(): number {
    if (this.#next >= DRAWS) {
      crypto.getRandomValues(this.#draws);
      this.#next = 0;
    }
    return (this.#draws[this.#next++] as number) / 0x1_0000_0000;
  }
}
