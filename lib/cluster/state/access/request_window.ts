import { type Clock, ClusterError, type Millis, onAbort, sleep } from "../../../base/core/mod.ts";
import { MAX_WINDOW, MIN_WINDOW, WINDOW_DELAY_MS } from "./limits.ts";

/** The system service that answers a client's probe, after the requests that came before it. */
export const PROBE_SERVICE = "muster.barrier";

interface WaitingRequest {
  start(): void;
  fail(error: ClusterError): void;
}

/**
 * Congestion control for requests to the master.
 *
 * Requests share event loops with Raft. Sent all at once, a failover's backlog would keep the
 * voters from answering heartbeats until the new master stepped down, and then hit its
 * successor. So only a window of requests is unacknowledged, and the others wait here in order.
 *
 * A reply acknowledges its request. Long polls get none for a while, so when the window is full a
 * probe follows them, and acknowledges everything before it. Its delay sets the window's size.
 */
export class RequestWindow {
  readonly #clock: Clock;
  readonly #probe: () => Promise<unknown>;
  readonly #waiting = new Set<WaitingRequest>();
  /** What is known about the current master. */
  #path = { size: MIN_WINDOW, fastestMs: Infinity };
  /** Unacknowledged requests sent before the probe in flight. */
  #probed = { weight: 0 };
  /** The other unacknowledged requests. */
  #recent = { weight: 0 };
  #isProbing = false;

  /** `probe` makes a round trip outside the window. Its `NO_QUORUM` fails all waiting requests. */
  constructor(clock: Clock, probe: () => Promise<unknown>) {
    this.#clock = clock;
    this.#probe = probe;
  }

  /** Whether a request would be sent at once. */
  get isOpen(): boolean {
    return this.#waiting.size === 0 && this.#hasRoom;
  }

  /** Returns to the smallest size, for a master that may be slower. */
  reset(): void {
    this.#path = { size: MIN_WINDOW, fastestMs: Infinity };
  }

  /**
   * Calls `send` as soon as there is room, with the time that is left.
   *
   * @param weight how many requests it counts as.
   * @throws {ClusterError} `TIMEOUT`, `CANCELLED` or `NO_QUORUM` while it waits.
   */
  run<T>(
    send: (timeoutMs: Millis) => Promise<T>,
    timeoutMs: Millis,
    signal?: AbortSignal,
    weight = 1,
  ): Promise<T> {
    if (this.isOpen) return this.#track(send(timeoutMs), weight);
    if (signal?.aborted) return Promise.reject(cancelled(signal));
    const giveUpAt = this.#clock.now() + timeoutMs;
    return new Promise((resolve, reject) => {
      const leave = (): void => {
        this.#waiting.delete(request);
        timer.cancel();
        stopListening();
      };
      const request: WaitingRequest = {
        start: () => {
          leave();
          try {
            const leftMs = Math.max(1, Math.ceil(giveUpAt - this.#clock.now()));
            resolve(this.#track(send(leftMs), weight));
          } catch (error) {
            reject(error);
          }
        },
        fail: (error) => {
          leave();
          reject(error);
        },
      };
      const timer = this.#clock.setTimer(timeoutMs, () => {
        request.fail(new ClusterError("TIMEOUT", "The master has not answered earlier requests"));
      });
      const stopListening = onAbort(signal, () => request.fail(cancelled(signal)));
      this.#waiting.add(request);
      if (!this.#isProbing) void this.#probeWhileFull();
    });
  }

  get #hasRoom(): boolean {
    return this.#probed.weight + this.#recent.weight < this.#path.size;
  }

  #track<T>(reply: Promise<T>, weight: number): Promise<T> {
    const group = this.#recent;
    group.weight += weight;
    const acknowledge = (): void => {
      group.weight -= weight;
      if (this.#waiting.size > 0) this.#startWaiting();
    };
    // If quick failures made room, the whole backlog would be tried on an unreachable master.
    reply.then(acknowledge, (error) => error?.retryable || acknowledge());
    return reply;
  }

  #startWaiting(): void {
    for (const request of this.#waiting) {
      if (!this.#hasRoom) return;
      request.start();
    }
  }

  async #probeWhileFull(): Promise<void> {
    this.#isProbing = true;
    while (this.#waiting.size > 0) {
      const [path, startedAt] = [this.#path, this.#clock.now()];
      // Let the requests of this event loop turn go first.
      await sleep(this.#clock, 0);
      [this.#probed, this.#recent] = [this.#recent, { weight: 0 }];
      try {
        await this.#probe();
        const tookMs = this.#clock.now() - startedAt;
        const isCongested = tookMs > path.fastestMs + WINDOW_DELAY_MS;
        path.fastestMs = Math.min(path.fastestMs, tookMs);
        path.size = Math.min(MAX_WINDOW, Math.max(MIN_WINDOW, path.size * (isCongested ? 0.5 : 2)));
      } catch (error) {
        this.reset();
        if (error instanceof ClusterError && error.code === "NO_QUORUM") {
          for (const request of this.#waiting) request.fail(error);
        }
      }
      this.#probed = { weight: 0 };
      this.#startWaiting();
    }
    this.#isProbing = false;
  }
}

function cancelled(signal: AbortSignal | undefined): ClusterError {
  return new ClusterError("CANCELLED", "The request was cancelled", { cause: signal?.reason });
}
