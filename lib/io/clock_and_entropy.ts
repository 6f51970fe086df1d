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

/**
 * Timers of a program that starts which do without `setTimeout`: a founder sets nine before it is
 * ready.
 */
export const EARLY_TIMERS = 16;

/** The machine's own clocks. */
export class SystemClock implements Clock {
  #earlyTimers: number;
  #turn: Millis = 0;
  #isTurnOver = true;
  readonly #endTurn = () => {
    this.#isTurnOver = true;
  };

  /**
   * Shows the time of this process.
   *
   * @param earlyTimers how many timers do without `setTimeout`. With the first of those Deno loads
   * its timers of Node, which takes 6 to 10 ms: a program that starts has better things to do.
   */
  constructor(earlyTimers = 0) {
    this.#earlyTimers = earlyTimers;
  }

  now(): Millis {
    return performance.now();
  }

  turn(): Millis {
    if (this.#isTurnOver) {
      this.#turn = performance.now();
      this.#isTurnOver = false;
      // Behind all that is to go on in this turn already: a hundred answers, and the next calls.
      queueMicrotask(this.#endTurn);
    }
    return this.#turn;
  }

  wallTime(): number {
    return Date.now();
  }

  setTimer(delay: Millis, callback: () => void): Timer {
    // A timeout of 1.9 ms fires after one: never early is the promise.
    const wholeMs = Math.max(0, Math.ceil(delay));
    if (wholeMs > LONGEST_TIMER_MS) return this.#setLongTimer(wholeMs, callback);
    if (this.#earlyTimers > 0) {
      this.#earlyTimers--;
      const signal = AbortSignal.timeout(wholeMs);
      return { cancel: onAbort(signal, callback) };
    }
    const id = setTimeout(callback, wholeMs);
    return { cancel: () => clearTimeout(id) };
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

/** Draws that are taken of the machine at once: one at a time costs a hundred times as much. */
const DRAWS = 1_024;

/** Draws ids of version 7 from the machine's clock and entropy. */
export class SystemIds implements IdSource {
  next(): NodeId {
    return generate();
  }
}

/**
 * Draws from the machine's entropy: 32 random bits each, which no other process has drawn. A
 * generator with a seed of its own would repeat, wholly, what another of the same seed drew.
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
