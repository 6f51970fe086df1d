import type { Millis } from "../../../base/core/mod.ts";

/** The worst score: timeouts and periods are nine times as long. */
export const HEALTH_SCORE_MAX = 8;

/**
 * Lifeguard's local health multiplier (§IV-A). A slow node would wrongly suspect others, so the
 * worse its score, the more time it gives them.
 */
export class LocalHealth {
  /** 0 <= score <= HEALTH_SCORE_MAX. */
  #score = 0;
  readonly #isEnabled: boolean;

  /** @param isEnabled false for plain SWIM, whose score stays 0. */
  constructor(isEnabled = true) {
    this.#isEnabled = isEnabled;
  }

  get score(): number {
    return this.#score;
  }

  /** Adjusts the score: up when our probe fails or we are suspected, down when one succeeds. */
  add(delta: number): void {
    if (!this.#isEnabled) return;
    this.#score = Math.min(HEALTH_SCORE_MAX, Math.max(0, this.#score + delta));
  }

  scale(time: Millis): Millis {
    return time * (this.#score + 1);
  }
}
