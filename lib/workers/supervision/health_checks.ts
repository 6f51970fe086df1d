import type { Millis } from "../../core/mod.ts";
import {
  CHECK_INTERVAL_MS,
  DEVELOPMENT_CHECK_MS,
  FAILED_CHECKS,
  START_CHECK_MS,
} from "./limits.ts";

/** The schedule and results of one web worker's health checks. One is in flight at a time. */
export class HealthChecks {
  /** When the next check is due; `Infinity` while one is in flight. */
  dueAt: Millis;
  /** Why the latest check failed; `undefined` if it passed. */
  failure: string | undefined;
  /** Consecutive failures since it became ready. */
  #failures = 0;
  readonly #startCheckMs: Millis;

  constructor(now: Millis, isDevelopment = false) {
    this.#startCheckMs = isDevelopment ? DEVELOPMENT_CHECK_MS : START_CHECK_MS;
    this.dueAt = now + this.#startCheckMs;
  }

  get isUnhealthy(): boolean {
    return this.#failures >= FAILED_CHECKS;
  }

  /** Records a result. A starting worker is expected to fail, and is asked again sooner. */
  record(now: Millis, failure: string | undefined, isStarting: boolean): void {
    this.failure = failure;
    this.#failures = failure === undefined || isStarting ? 0 : this.#failures + 1;
    const isAwaited = isStarting && failure !== undefined;
    this.dueAt = now + (isAwaited ? this.#startCheckMs : CHECK_INTERVAL_MS);
  }
}
