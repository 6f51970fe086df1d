import type { Millis } from "../../../../base/core/mod.ts";
import {
  PAUSE_REST_FACTOR,
  ROUND_DELAY_MS,
  ROUND_INTERVAL_MS,
  ROUND_REST_FACTOR,
} from "../limits.ts";

/**
 * Tells `outgoing_rounds.ts` when to send the next *round* (a copy of the volumes' changes to their
 * standby): at a regular interval, or soon after a change, but with a rest after a costly round.
 */
export class RoundSchedule {
  /** When a round is due even if nothing has changed. */
  regularAt: Millis = 0;
  /** Before then, a change starts no round. */
  #restedAt: Millis = 0;
  #changedAt: Millis = Infinity;
  #lastDurationMs: Millis = 0;

  get dueAt(): Millis {
    return Math.min(this.regularAt, Math.max(this.#restedAt, this.#changedAt + ROUND_DELAY_MS));
  }

  /** Files have changed. */
  noteChange(now: Millis): void {
    this.#changedAt = Math.min(this.#changedAt, now);
  }

  /** The changes so far are being dealt with. */
  forgetChange(): void {
    this.#changedAt = Infinity;
  }

  /**
   * Spaces out slow rounds, but not so far that the standby falls behind `maxLossMs`. One long
   * round, like the first, delays nothing.
   *
   * @param pausedMs `undefined` if the round has failed.
   */
  noteRound(startedAt: Millis, now: Millis, pausedMs: Millis | undefined, maxLossMs: Millis): void {
    const usualMs = Math.min(now - startedAt, this.#lastDurationMs);
    this.#lastDurationMs = now - startedAt;
    const restMs = Math.min(ROUND_REST_FACTOR * usualMs, maxLossMs / 3);
    const unpausedMs = Math.min(PAUSE_REST_FACTOR * (pausedMs ?? Infinity), ROUND_INTERVAL_MS);
    this.#restedAt = startedAt + Math.max(unpausedMs, restMs);
    this.regularAt = startedAt + Math.max(ROUND_INTERVAL_MS, restMs);
  }

  /** An attempt has failed before it copied anything. */
  retryAt(at: Millis): void {
    this.regularAt = this.#restedAt = at;
  }
}
