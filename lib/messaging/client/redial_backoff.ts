import { type Millis, type Random, randomBetween } from "../../base/core/mod.ts";
import { REDIAL_FIRST_PAUSE_MS, REDIAL_GROWTH_PERCENT, REDIAL_LONGEST_PAUSE_MS } from "./limits.ts";

/** The pauses between a client's dials. They have jitter, since all clients lose a node at once. */
export class RedialBackoff {
  readonly #random: Random;
  #pauseMs: Millis = REDIAL_FIRST_PAUSE_MS;

  constructor(random: Random) {
    this.#random = random;
  }

  /** The pause after one more failure. */
  next(): Millis {
    const pauseMs = this.#pauseMs;
    this.#pauseMs = Math.min(pauseMs * (1 + REDIAL_GROWTH_PERCENT / 100), REDIAL_LONGEST_PAUSE_MS);
    return randomBetween(this.#random, pauseMs / 2, pauseMs);
  }

  reset(): void {
    this.#pauseMs = REDIAL_FIRST_PAUSE_MS;
  }
}
