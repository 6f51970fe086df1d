import { ClusterError } from "../errors.ts";
import type { Millis } from "../machine.ts";

/**
 * Milliseconds reserved for the last attempt, at most: even a busy machine answers in that time.
 */
const LAST_ATTEMPT_MS: Millis = 500;
/** Percent of a short timeout that is reserved instead, so that most of it is left for retries. */
const LAST_ATTEMPT_PERCENT = 10;
/** An attempt with this many times the reserve had a fair chance, so its timeout is reported. */
const FAIR_CHANCE_FACTOR = 4;

/**
 * A deadline that all attempts of a request share. An attempt that starts just before it can only
 * time out, which would hide why the others failed, and leave the request's outcome unknown.
 */
export class RetryDeadline {
  /** When every attempt times out. */
  readonly at: Millis;
  readonly #reserveMs: Millis;

  /** `at` may be `Infinity`. */
  constructor(now: Millis, at: Millis) {
    this.at = at;
    this.#reserveMs = Math.min(LAST_ATTEMPT_MS, Math.max(0, at - now) * LAST_ATTEMPT_PERCENT / 100);
  }

  /** The latest time for which to plan another attempt. */
  get lastAttemptAt(): Millis {
    return this.at - this.#reserveMs;
  }

  /** Whether a planned attempt must be dropped, because a late timer has taken half its time. */
  isTooLate(now: Millis): boolean {
    return now >= this.at - this.#reserveMs / 2;
  }

  /**
   * The error to throw for the last attempt. If that began late and timed out, the `previous`
   * attempt's message says more, and is used. The code stays `TIMEOUT`, since the attempt may have
   * taken effect, and some callers, such as XATMI's `tpenqueue`, see only the code.
   */
  explain(error: unknown, startedAt: Millis, previous: unknown): unknown {
    const isTimeout = error instanceof ClusterError && error.code === "TIMEOUT";
    const wasShort = this.at - startedAt < FAIR_CHANCE_FACTOR * this.#reserveMs;
    if (!isTimeout || !wasShort || !(previous instanceof ClusterError)) return error;
    const { retryable, details } = error;
    const options = { cause: error, retryable, ...details && { details } };
    return new ClusterError("TIMEOUT", previous.message, options);
  }
}
