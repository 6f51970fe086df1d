import type { Millis } from "../../../base/core/mod.ts";
import type { SupervisionOptions } from "./interface.ts";
import {
  CHECK_INTERVAL_MS,
  DEVELOPMENT_CHECK_MS,
  FAILED_CHECKS,
  START_CHECK_MS,
  START_COMMAND_MS,
} from "./limits.ts";

/** The schedule and results of one worker's health checks. One is in flight at a time. */
export class HealthChecks {
  /** When the next check is due; `Infinity` while one is in flight. */
  dueAt: Millis;
  /** Why the latest check failed; `undefined` if it passed. */
  failure: string | undefined;
  /** Consecutive failures since it became ready. */
  #failures = 0;
  /** When the first of them was recorded. */
  #failedAt: Millis = Infinity;
  readonly #startCheckMs: Millis;
  readonly #restartMs: Millis | undefined;

  constructor(now: Millis, { isDevelopment, hasCheckCommand, checkRestartMs }: SupervisionOptions) {
    const firstMs = isDevelopment ? DEVELOPMENT_CHECK_MS : START_CHECK_MS;
    this.#startCheckMs = hasCheckCommand ? START_COMMAND_MS : firstMs;
    this.#restartMs = checkRestartMs;
    this.dueAt = now + firstMs;
  }

  /** Since when a daemon has been failing, if it is. */
  get failingSince(): Millis | undefined {
    return this.#restartMs !== undefined && this.#failures > 0 ? this.#failedAt : undefined;
  }

  /** Why the worker must be replaced, if it must. */
  verdict(now: Millis): string | undefined {
    if (this.#restartMs === undefined) {
      if (this.#failures < FAILED_CHECKS) return undefined;
      return `it failed ${FAILED_CHECKS} health checks in a row: ${this.failure}`;
    }
    if (now < (this.failingSince ?? Infinity) + this.#restartMs) return undefined;
    return `it was failing for ${this.#restartMs / 1_000} s: ${this.failure}`;
  }

  /** See `Program.excuse`. */
  excuse(stalledMs: Millis): void {
    this.#failedAt += stalledMs;
  }

  /** Records a result. A starting worker is expected to fail, and is asked again sooner. */
  record(now: Millis, failure: string | undefined, isStarting: boolean): void {
    this.failure = failure;
    this.#failures = failure === undefined || isStarting ? 0 : this.#failures + 1;
    if (this.#failures === 1) this.#failedAt = now;
    const isAwaited = isStarting && failure !== undefined;
    this.dueAt = now + (isAwaited ? this.#startCheckMs : CHECK_INTERVAL_MS);
  }
}
