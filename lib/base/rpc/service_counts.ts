import { LatencyHistogram, type Millis, ROLLING_WINDOW_MS, RollingCounts } from "../core/mod.ts";
import type { DirectPathName } from "../wire/mod.ts";
import { ERROR_CODES_COUNTED, RECENT_ERROR_CHARACTERS, RECENT_ERRORS } from "./limits.ts";

/** Minimum milliseconds between latency samples: reading the clock costs a tenth of a call. */
const TIMED_EVERY_MS: Millis = 0.1;

/** Indexes into the rolling counts. */
const [CALLS, FAILURES] = [0, 1];

/**
 * A node's counters for one service. Latency is sampled at most once per 0.1 ms, which covers
 * nearly every call below thousands per second.
 */
export class ServiceCounts {
  /** Successful calls. */
  replies = 0;
  /** Those of them that a worker answered without the node, by path. */
  readonly direct: Record<DirectPathName, number> = { socket: 0, mailbox: 0 };
  /** Running or queued calls. */
  underWay = 0;
  /** The time from arrival to response. */
  readonly latency: LatencyHistogram = new LatencyHistogram();
  /** The latest failures, oldest first. */
  readonly errors: { cameAt: Millis; code: string; message: string }[] = [];
  readonly #failures = new Map<string, number>();
  readonly #recent = new RollingCounts(2);
  /** The earliest arrival time of the next latency sample. */
  #timedFrom: Millis = -Infinity;

  /** Failed calls, by error code. */
  get failures(): Readonly<Record<string, number>> {
    return Object.fromEntries(this.#failures);
  }

  /** Decides whether to sample the latency of a call that arrived at `at`. */
  isTimed(at: Millis): boolean {
    if (at < this.#timedFrom) return false;
    this.#timedFrom = at + TIMED_EVERY_MS;
    return true;
  }

  /** Counts successful calls. */
  replied(cameAt: Millis, count = 1): void {
    this.replies += count;
    this.#recent.add(CALLS, cameAt, count);
  }

  /** Counts a failed call. */
  failed(cameAt: Millis, code: string, message = ""): void {
    if (message.length > RECENT_ERROR_CHARACTERS) {
      // A slice alone would keep the whole string in memory.
      message = [...message.slice(0, RECENT_ERROR_CHARACTERS), "…"].join("").toWellFormed();
    }
    if (this.errors.push({ cameAt, code, message }) > RECENT_ERRORS) this.errors.shift();
    this.#recent.add(CALLS, cameAt);
    this.#recent.add(FAILURES, cameAt);
    const isKnown = this.#failures.has(code) || this.#failures.size < ERROR_CODES_COUNTED;
    const counted = isKnown ? code : "OTHER";
    this.#failures.set(counted, (this.#failures.get(counted) ?? 0) + 1);
  }

  /** Calls and failures per second, over the last ten seconds. */
  rates(now: Millis): { calls: number; failures: number } {
    const perSecond = (kind: number) => this.#recent.total(kind, now) * 1_000 / ROLLING_WINDOW_MS;
    return { calls: perSecond(CALLS), failures: perSecond(FAILURES) };
  }
}
