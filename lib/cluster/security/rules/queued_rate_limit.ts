import type { Millis } from "../../../base/core/mod.ts";

/** A token bucket rate limiter with a bounded queue, and a burst of one second's worth. */
export class QueuedRateLimit {
  readonly #everyMs: Millis;
  readonly #burst: number;
  readonly #waiting: number;
  /** The time of the next free slot. */
  #nextAt: Millis = -Infinity;

  /** Allows `perSecond` requests a second, with at most `waiting` queued. */
  constructor(perSecond: number, waiting: number) {
    this.#everyMs = 1_000 / perSecond;
    this.#burst = perSecond;
    this.#waiting = waiting;
  }

  /** Reserves a slot, and returns the delay until it; `undefined` if the queue is full. */
  take(now: Millis): Millis | undefined {
    const at = Math.max(this.#nextAt, now - (this.#burst - 1) * this.#everyMs);
    if (at - now > this.#waiting * this.#everyMs) return undefined;
    this.#nextAt = at + this.#everyMs;
    return Math.max(0, at - now);
  }
}
