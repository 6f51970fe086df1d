import { type Clock, ClusterError, type Millis } from "../core/mod.ts";
import { LONGEST_TRY_MS } from "./limits.ts";

/** How long a request may take. */
export interface AskTimeouts {
  /** After which it fails with what failed last. */
  readonly timeoutMs: Millis;
  /**
   * After which a member that is silent is given up for another, if answers do not take longer of
   * late. Default a little over 3 s.
   */
  readonly tryMs?: Millis;
  /** Whether each try waits for room in the client's request window. */
  readonly isPaced?: boolean | undefined;
  /** Gives it up. */
  readonly signal?: AbortSignal | undefined;
  /** Told of each try that failed and is made again. */
  readonly onFailure?: (error: ClusterError) => void;
  /** The trace that it belongs to. */
  readonly traceparent?: string | undefined;
  /** The W3C `tracestate` that accompanies `traceparent`. */
  readonly tracestate?: string | undefined;
}

/** The part by which the patience for slow answers goes back with each that is faster. */
const FORGOTTEN_PART = 1 / 16;

/**
 * For how long a client waits for one answer of the leader, before it asks through another member.
 *
 * Where a disk or a machine is slow all that is asked is answered late. Asking again then adds to
 * the work, which makes the answers later still: in the end everything is asked again and again,
 * and nothing is answered in time. So the wait is reckoned as TCP reckons when to send anew (RFC
 * 6298): twice what answers take, and twice as long after none came.
 */
export class AnswerTimes {
  readonly #clock: Pick<Clock, "now">;
  #bearableMs: Millis = 0;

  /** Knows of no answer yet. */
  constructor(clock: Pick<Clock, "now">) {
    this.#clock = clock;
  }

  /**
   * Asks once.
   *
   * @param leastMs how long to wait at least.
   * @param leftMs what the caller has left.
   * @param ask is told how long to wait, and fails with `TIMEOUT` after that.
   */
  async ask<T>(
    leastMs: Millis,
    leftMs: Millis,
    ask: (withinMs: Millis) => Promise<T>,
  ): Promise<T> {
    const withinMs = Math.min(leftMs, Math.ceil(Math.max(leastMs, this.#bearableMs)));
    const askedAt = this.#clock.now();
    try {
      const answer = await ask(withinMs);
      this.#learn(2 * (this.#clock.now() - askedAt));
      return answer;
    } catch (error) {
      // All that were asked together say the same, which counts once.
      const isLate = error instanceof ClusterError && error.code === "TIMEOUT";
      if (isLate) this.#learn(Math.max(this.#bearableMs, 2 * withinMs));
      throw error;
    }
  }

  #learn(neededMs: Millis): void {
    const ms = Math.min(neededMs, LONGEST_TRY_MS);
    if (ms >= this.#bearableMs) this.#bearableMs = ms;
    else this.#bearableMs -= (this.#bearableMs - ms) * FORGOTTEN_PART;
  }
}
