import { onAbort } from "../../core/mod.ts";
import { ETCD_CALLS, ETCD_CODES, ETCD_WAITING_BYTES, EtcdError } from "../../etcd_protocol/mod.ts";
import { givenUp } from "./single_call.ts";

interface Waiting {
  /** Whether it is still waiting. */
  isHere: boolean;
  /** Ends the wait with a slot, or with an error. */
  end(error?: EtcdError): void;
}

/** Limits the requests in flight. Further ones wait in order. */
export class RequestLimiter {
  readonly #waiting: Waiting[] = [];
  #running = 0;
  #waitingBytes = 0;

  /**
   * Acquires a slot. Returns `undefined` if one is free, and otherwise a promise.
   *
   * @throws {EtcdError} if the queue is full, or the wait times out or is cancelled.
   */
  acquire(
    bytes: number,
    timeoutMs: number,
    signal: AbortSignal | undefined,
  ): Promise<void> | undefined {
    if (this.#running < ETCD_CALLS) {
      this.#running++;
      return undefined;
    }
    const busy = `${ETCD_CALLS} requests are in flight`;
    if (this.#waitingBytes + bytes > ETCD_WAITING_BYTES) {
      const text = `${busy}, and ${this.#waitingBytes} more bytes are queued`;
      throw new EtcdError(ETCD_CODES.RESOURCE_EXHAUSTED, text);
    }
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const abort = () => waiting.end(givenUp());
    const timer = setTimeout(() => {
      const text = `${busy}, and none finished in ${timeoutMs} ms`;
      waiting.end(new EtcdError(ETCD_CODES.DEADLINE_EXCEEDED, text));
    }, timeoutMs);
    const waiting: Waiting = {
      isHere: true,
      end: (error) => {
        waiting.isHere = false;
        this.#waitingBytes -= bytes;
        clearTimeout(timer);
        stopListening();
        if (error === undefined) resolve();
        else reject(error);
      },
    };
    const stopListening = onAbort(signal, abort);
    this.#waiting.push(waiting);
    this.#waitingBytes += bytes;
    return promise;
  }

  /** Releases a slot to the next waiter. */
  release(): void {
    while (true) {
      const next = this.#waiting.shift();
      if (next === undefined) {
        this.#running--;
        return;
      }
      if (next.isHere) return next.end();
    }
  }

  /** Fails all waiters. */
  close(error: EtcdError): void {
    for (const waiting of this.#waiting.splice(0)) if (waiting.isHere) waiting.end(error);
  }
}
