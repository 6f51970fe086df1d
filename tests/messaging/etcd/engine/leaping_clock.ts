import { setImmediate } from "node:timers";
import type { Clock, Timer } from "../../../../lib/base/core/mod.ts";

interface SetTimer {
  readonly at: number;
  readonly callback: () => void;
}

/**
 * A clock whose time leaps to the next timer as soon as nothing else is left to do. So minutes of
 * waiting take no time, and real nodes and engines run by it as they are.
 */
export class LeapingClock implements Clock {
  #time = 0;
  readonly #timers = new Set<SetTimer>();
  #isGoing = false;

  /** Whether nobody waits for anything. */
  get isIdle(): boolean {
    return this.#timers.size === 0;
  }

  now(): number {
    return this.#time;
  }

  wallTime(): number {
    return this.#time;
  }

  setTimer(delay: number, callback: () => void): Timer {
    const timer = { at: this.#time + Math.max(0, delay), callback };
    this.#timers.add(timer);
    this.#go();
    return { cancel: () => void this.#timers.delete(timer) };
  }

  /** Every turn of the event loop, when all promises have had theirs, one timer fires. */
  #go(): void {
    if (this.#isGoing) return;
    this.#isGoing = true;
    setImmediate(() => {
      this.#isGoing = false;
      let next: SetTimer | undefined;
      for (const timer of this.#timers) if (next === undefined || timer.at < next.at) next = timer;
      if (next === undefined) return;
      this.#timers.delete(next);
      this.#time = next.at;
      next.callback();
      if (this.#timers.size > 0) this.#go();
    });
  }
}
