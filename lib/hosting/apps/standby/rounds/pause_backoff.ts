/** Programs pause while their files are copied for a standby. This spaces out failing pauses. */
import type { Clock, Millis } from "../../../../base/core/mod.ts";
import { PAUSE_RETRY_FACTOR, PAUSE_RETRY_MAX_MS, PAUSE_RETRY_MS } from "./limits.ts";

/**
 * After a pause has failed, the next needs a *rehearsal*: the same work, while the programs run.
 * That can take longer than it would in a pause, so a pause without a rehearsal is still tried at
 * growing intervals.
 */
export class PauseBackoff {
  readonly #clock: Clock;
  /** The pauses that have failed in a row. */
  #failures = 0;
  #retryAt: Millis = -Infinity;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Whether a rehearsal must succeed before the next pause. */
  get needsRehearsal(): boolean {
    return this.#failures > 0 && this.#clock.now() < this.#retryAt;
  }

  /** Awaits the work of a pause, and records how it went. */
  async record<Value>(paused: Promise<Value>): Promise<Value> {
    try {
      const value = await paused;
      this.#failures = 0;
      return value;
    } catch (error) {
      const waitMs = PAUSE_RETRY_MS * PAUSE_RETRY_FACTOR ** this.#failures++;
      this.#retryAt = this.#clock.now() + Math.min(waitMs, PAUSE_RETRY_MAX_MS);
      throw error;
    }
  }
}
