import { LatencyHistogram, type Millis, ROLLING_WINDOW_MS, RollingCounts } from "../core/mod.ts";
import { ERROR_CODES_COUNTED, RECENT_ERROR_CHARACTERS, RECENT_ERRORS } from "./limits.ts";

/** Milliseconds between two calls that are timed: a look at the clock costs a tenth of a call. */
const TIMED_EVERY_MS: Millis = 0.1;

/** What the rolling counts are of. */
const [CALLS, FAILURES] = [0, 1];

/**
 * What a node counts of the calls of one service that it serves. How long they took is that of one
 * in a tenth of a millisecond: of all, unless they come in thousands a second.
 */
export class ServiceCounts {
  /** Calls that were answered with a reply. */
  replies = 0;
  /** Calls that run, or wait to be started. */
  underWay = 0;
  /** How long calls took, from their coming to their answer. */
  readonly latency: LatencyHistogram = new LatencyHistogram();
  /** The latest failures, oldest first. */
  readonly errors: { cameAt: Millis; code: string; message: string }[] = [];
  readonly #failures = new Map<string, number>();
  readonly #recent = new RollingCounts(2);
  /** No call that came before this is timed. */
  #timedFrom: Millis = -Infinity;

  /** Calls that failed, by the code of the error. */
  get failures(): Readonly<Record<string, number>> {
    return Object.fromEntries(this.#failures);
  }

  /** Whether a call that comes now is one of those that are timed. */
  isTimed(at: Millis): boolean {
    if (at < this.#timedFrom) return false;
    this.#timedFrom = at + TIMED_EVERY_MS;
    return true;
  }

  /** A call that came then was answered with a reply. */
  replied(cameAt: Millis): void {
    this.replies++;
    this.#recent.add(CALLS, cameAt);
  }

  /** A call that came then failed. */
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

  /** Calls and failures a second, over the last ten. */
  rates(now: Millis): { calls: number; failures: number } {
    const perSecond = (kind: number) => this.#recent.total(kind, now) * 1_000 / ROLLING_WINDOW_MS;
    return { calls: perSecond(CALLS), failures: perSecond(FAILURES) };
  }
}
