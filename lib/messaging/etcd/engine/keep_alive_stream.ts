import {
  ETCD_CODES,
  EtcdError,
  type EtcdLeaseRequest,
  type EtcdLeaseResponse,
  type EtcdStream,
} from "../../../base/etcd_protocol/mod.ts";
import { type Clock, invariant, type Timer } from "../../../base/core/mod.ts";
import type { CallerDeadline } from "../../../cluster/state/access/mod.ts";
import { TRY_MS } from "./limits.ts";
import type { EtcdRequests } from "./requests.ts";

/** A keep-alive in flight. */
interface Waiting {
  readonly timer: Timer;
  resolve(ttl: number): void;
  reject(error: EtcdError): void;
}

/** Renews leases over one stream, opened on first use. */
export class KeepAliveStream {
  readonly #requests: EtcdRequests;
  readonly #clock: Clock;
  #stream: EtcdStream<EtcdLeaseRequest> | undefined;
  /** In the order sent, which is the order of the replies. */
  #waiting: Waiting[] = [];

  constructor(requests: EtcdRequests, clock: Clock) {
    this.#requests = requests;
    this.#clock = clock;
  }

  /** Renews a lease. Returns its TTL in seconds, or 0 if it does not exist. */
  async keepAlive(lease: number, caller: CallerDeadline): Promise<number> {
    return await this.#requests.repeat(async () => {
      const ttl = await caller.wait(this.#send(lease));
      if (ttl !== undefined) return ttl;
      throw new EtcdError(ETCD_CODES.DEADLINE_EXCEEDED, "the caller's deadline passed");
    }, caller);
  }

  stop(): void {
    this.#break(new EtcdError(ETCD_CODES.CANCELLED, "this node is leaving the cluster"));
  }

  /** The stream is shared, so its timeout does not follow the caller's deadline. */
  #send(lease: number): Promise<number> {
    const { promise, resolve, reject } = Promise.withResolvers<number>();
    const silent = new EtcdError(ETCD_CODES.DEADLINE_EXCEEDED, "no answer to a keep-alive");
    const timer = this.#clock.setTimer(TRY_MS, () => this.#break(silent));
    this.#waiting.push({ timer, resolve, reject });
    this.#stream ??= this.#open();
    this.#stream.send({ id: lease });
    return promise;
  }

  #open(): EtcdStream<EtcdLeaseRequest> {
    const stream = this.#requests.client.open("leaseKeepAlive", {
      onMessage: (answer) => this.#answered(answer),
      onEnd: (error) => {
        if (this.#stream !== stream) return;
        this.#break(error ?? new EtcdError(ETCD_CODES.UNAVAILABLE, "etcd ended the stream"));
      },
    });
    return stream;
  }

  #answered({ header, ttl }: EtcdLeaseResponse): void {
    const first = this.#waiting.shift();
    invariant(first !== undefined, "each answer is to a keep-alive");
    first.timer.cancel();
    try {
      this.#requests.checkHeader(header, 0);
      first.resolve(ttl);
    } catch (error) {
      first.reject(error as EtcdError);
    }
  }

  /** Fails the pending keep-alives, which are retried on a new stream. */
  #break(error: EtcdError): void {
    this.#stream?.close();
    this.#stream = undefined;
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const { timer, reject } of waiting) {
      timer.cancel();
      reject(error);
    }
  }
}
