import {
  type Clock,
  ClusterError,
  type Millis,
  retry,
  Signal,
  sleep,
  type Timer,
} from "../../../base/core/mod.ts";
import type {
  QueueEngine,
  QueueReply,
  QueueRequest,
} from "../../../messaging/queues/protocol/mod.ts";
import { CRON_KILL_MS, CRON_RENEW_MS, CRON_TICK_MS } from "./limits.ts";

/** A consumer of a program's queue, which ends here before the cluster can expire it. */
export class Lease {
  readonly queue: string;
  readonly consumer: string;
  /** Fires after each renewal. */
  readonly onRenewed: Signal = new Signal();
  /** The deliveries that an operator has cancelled, as of the last renewal. */
  cancelled: readonly string[] = [];
  readonly #clock: Clock;
  readonly #queues: QueueEngine;
  readonly #over = new AbortController();
  /** Counts from when a renewal was sent, since the cluster's count starts no earlier. */
  #endsAt: Millis = 0;
  #expiry: Timer | undefined;

  /** Opens a consumer, and renews it until it is closed or lost. */
  static async open(
    clock: Clock,
    queues: QueueEngine,
    queue: string,
    signal: AbortSignal,
  ): Promise<Lease> {
    const sentAt = clock.now();
    const caller = { timeoutMs: CRON_RENEW_MS, signal };
    const { consumer } = await queues.execute({ op: "open", queue }, caller);
    return new Lease(clock, queues, queue, consumer, sentAt);
  }

  private constructor(
    clock: Clock,
    queues: QueueEngine,
    queue: string,
    consumer: string,
    sentAt: Millis,
  ) {
    this.#clock = clock;
    this.#queues = queues;
    this.queue = queue;
    this.consumer = consumer;
    this.#extend(sentAt);
    void this.#renew();
  }

  /** Aborted once the lease is lost or closed. */
  get signal(): AbortSignal {
    return this.#over.signal;
  }

  /** How long a run may go on. Unlike `signal`, it is right just after the process was frozen. */
  get leftMs(): Millis {
    return this.signal.aborted ? 0 : Math.max(0, this.#endsAt - this.#clock.now());
  }

  /** Executes a request, and repeats it after transient errors for as long as the lease lasts. */
  execute<Request extends QueueRequest>(
    request: Request,
    signal: AbortSignal = this.signal,
  ): Promise<QueueReply<Request["op"]>> {
    const waitMs = request.op === "take" ? request.waitMs ?? 0 : 0;
    const attempt = () => {
      signal.throwIfAborted();
      return this.#queues.execute(request, { timeoutMs: waitMs + CRON_RENEW_MS, signal });
    };
    return retry(this.#clock, attempt, {
      pauseMs: CRON_TICK_MS,
      signals: [signal, this.signal],
      shouldRetry: (error) =>
        error instanceof ClusterError &&
        (error.retryable || error.details?.["outcome"] === "unknown"),
    });
  }

  /** Stops renewing. */
  end(): void {
    this.#over.abort();
    this.#expiry?.cancel();
  }

  /** Ends the lease, and gives back its job, whose process must have ended. */
  async close(): Promise<void> {
    if (this.signal.aborted) return;
    this.end();
    const { queue, consumer } = this;
    // Otherwise it expires.
    await this.#queues.execute({ op: "close", queue, consumer }, { timeoutMs: CRON_TICK_MS })
      .catch(() => {});
  }

  #extend(sentAt: Millis): void {
    this.#endsAt = sentAt + CRON_KILL_MS;
    this.#expiry?.cancel();
    this.#expiry = this.#clock.setTimer(this.leftMs, () => this.end());
  }

  async #renew(): Promise<void> {
    const { queue, consumer, signal } = this;
    for (let pauseMs = CRON_RENEW_MS;;) {
      await sleep(this.#clock, pauseMs, signal);
      const sentAt = this.#clock.now();
      if (this.leftMs === 0) return this.end();
      try {
        const caller = { timeoutMs: CRON_RENEW_MS, signal };
        const reply = await this.#queues.execute({ op: "heartbeat", queue, consumer }, caller);
        if (this.leftMs === 0) return this.end();
        this.cancelled = reply.cancelled;
        this.#extend(sentAt);
        this.onRenewed.emit();
        pauseMs = CRON_RENEW_MS;
      } catch (error) {
        const { code } = ClusterError.from(error);
        if (code === "LEASE_NOT_FOUND" || code === "QUEUE_NOT_FOUND") return this.end();
        pauseMs = CRON_TICK_MS;
      }
    }
  }
}
