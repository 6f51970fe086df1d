import { type Clock, ClusterError, type Millis } from "../../base/core/mod.ts";
import { LONGEST_TRY_MS } from "./limits.ts";

/** Timeouts and options of a request that is retried across members. */
export interface AskTimeouts {
  /** The total timeout, after which the request fails with the last error. */
  readonly timeoutMs: Millis;
  /**
   * The timeout of one attempt, after which another member is tried. It grows while replies are
   * slow. Default: just over 3 s.
   */
  readonly tryMs?: Millis;
  /** Whether each attempt waits for room in the client's request window. */
  readonly isPaced?: boolean | undefined;
  /** Cancels the request. */
  readonly signal?: AbortSignal | undefined;
  /** Called with each retryable failure. */
  readonly onFailure?: (error: ClusterError) => void;
  /** The request's W3C `traceparent`. */
  readonly traceparent?: string | undefined;
  /** The W3C `tracestate` that accompanies `traceparent`. */
  readonly tracestate?: string | undefined;
}

/** The fraction by which the timeout shrinks toward its target with each faster reply. */
const FORGOTTEN_PART = 1 / 16;

/**
 * An adaptive timeout for one attempt at a request to the leader.
 *
 * When a disk or machine is slow, retries add load and delay replies further, until none arrives in
 * time. So, like TCP's retransmission timeout (RFC 6298), this one is twice the observed latency,
 * and doubles after a timeout.
 */
export class AdaptiveTimeout {
  readonly #clock: Pick<Clock, "now">;
  #bearableMs: Millis = 0;

  constructor(clock: Pick<Clock, "now">) {
    this.#clock = clock;
  }

  /** The timeout of an attempt that its caller's deadline does not cut short. */
  wholeMs(leastMs: Millis): Millis {
    return Math.ceil(Math.max(leastMs, this.#bearableMs));
  }

  /**
   * Makes one attempt, with a timeout of at least `leastMs` but at most the caller's `leftMs`.
   * `ask` must fail with `TIMEOUT` after `withinMs`.
   */
  async ask<T>(
    leastMs: Millis,
    leftMs: Millis,
    ask: (withinMs: Millis) => Promise<T>,
  ): Promise<T> {
    const withinMs = Math.min(leftMs, this.wholeMs(leastMs));
    const askedAt = this.#clock.now();
    try {
      const answer = await ask(withinMs);
      this.#learn(2 * (this.#clock.now() - askedAt));
      return answer;
    } catch (error) {
      // Attempts that time out together double the timeout only once.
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
