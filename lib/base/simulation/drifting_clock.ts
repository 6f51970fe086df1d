import type { Millis } from "../core/mod.ts";

/** A monotonic clock with its own offset and rate. */
export class DriftingClock {
  #offset: Millis;
  readonly #rate: number;

  /** `offset` is its reading at simulated time 0, and `rate` its relative speed. */
  constructor(offset: Millis, rate: number) {
    this.#offset = offset;
    this.#rate = rate;
  }

  /** Converts simulated time to this clock's. */
  localTime(simulated: Millis): Millis {
    return this.#offset + simulated * this.#rate;
  }

  /** Converts this clock's time to simulated time. */
  simulatedTime(local: Millis): Millis {
    return (local - this.#offset) / this.#rate;
  }

  /** Jumps forward, as after a VM migration or a suspend. */
  jump(byMs: Millis): void {
    this.#offset += byMs;
  }
}
