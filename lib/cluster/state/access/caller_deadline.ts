import {
  checkSignal,
  type Clock,
  ClusterError,
  type Millis,
  onAbort,
} from "../../../base/core/mod.ts";
import type { AskOptions } from "./engine.ts";
import { ANSWER_MARGIN_MS } from "./limits.ts";

/** A caller's deadline (often shorter than an election), abort signal and trace context. */
export class CallerDeadline {
  /** Aborted when the caller gives up. */
  readonly signal: AbortSignal | undefined;
  /** The W3C trace context, if any. */
  readonly traceparent: string | undefined;
  /** When the request arrived. */
  readonly since: Millis;
  /** When the reply must be here to reach the caller in time; `Infinity` without a timeout. */
  readonly at: Millis;
  readonly #clock: Clock;

  /** Starts the timeout now. Throws a `TypeError` if `signal` is not an `AbortSignal`. */
  constructor(clock: Clock, { signal, timeoutMs, traceparent }: AskOptions) {
    checkSignal(signal);
    this.#clock = clock;
    this.signal = signal;
    this.traceparent = traceparent;
    this.since = clock.now();
    this.at = timeoutMs === undefined
      ? Infinity
      : this.since + timeoutMs - Math.min(ANSWER_MARGIN_MS, timeoutMs / 5);
  }

  /** Whether the deadline has passed. */
  get isOver(): boolean {
    return this.#clock.now() >= this.at;
  }

  /** Throws `CANCELLED` if the caller has aborted. */
  check(): void {
    if (this.signal?.aborted !== true) return;
    throw new ClusterError("CANCELLED", "The caller gave up", { cause: this.signal.reason });
  }

  /** Waits for `work` without cancelling it. Returns `undefined` on timeout or abort. */
  async wait<T>(work: Promise<T>): Promise<T | undefined> {
    const over = Promise.withResolvers<undefined>();
    const end = () => over.resolve(undefined);
    const timer = this.at === Infinity
      ? undefined
      : this.#clock.setTimer(Math.max(0, this.at - this.#clock.now()), end);
    if (this.signal?.aborted === true) end();
    const stopListening = onAbort(this.signal, end);
    try {
      return await Promise.race([work, over.promise]);
    } finally {
      timer?.cancel();
      stopListening();
    }
  }
}
