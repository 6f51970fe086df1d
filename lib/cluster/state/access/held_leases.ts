import {
  checkOptions,
  checkSignal,
  ClusterError,
  LEADER_WAIT_MS,
  LEASE_TTL_MS,
  type Millis,
  RequestYielder,
} from "../../../base/core/mod.ts";
import type { StateEngine } from "./engine.ts";
import { HeldLease, type Lease } from "./lease.ts";
import { acquireLock, type EvictClaims, type Lock, type LockOptions } from "./lock.ts";

/** The leases and locks that a node or client holds for its application. They end with it. */
export class HeldLeases {
  readonly #engine: StateEngine;
  readonly #held = new Set<HeldLease>();
  /** The ids of leases that wait for a lock. */
  readonly #waiting = new Set<number>();
  readonly #whyEnded: string;
  readonly #yielder: RequestYielder;
  #ending = new AbortController();

  /** `whyEnded` is the error message for leases that end because their holder stops. */
  constructor(engine: StateEngine, whyEnded = "This node is leaving the cluster") {
    this.#engine = engine;
    this.#whyEnded = whyEnded;
    this.#yielder = new RequestYielder(engine.clock);
  }

  /** The ids of the leases that are held, or wait for a lock. */
  get ids(): number[] {
    return [...this.#waiting, ...Array.from(this.#held, ({ id }) => id)];
  }

  /** See `Node.lease`. */
  async lease(ttlMs: Millis = LEASE_TTL_MS, signal?: AbortSignal): Promise<Lease> {
    const grant = (until: AbortSignal) => HeldLease.grant(this.#engine, ttlMs, until, this.#forget);
    return this.#hold(await this.#ask(signal, grant));
  }

  /** See `Node.lock`. */
  async lock(name: string, options: LockOptions = {}, evict?: EvictClaims): Promise<Lock> {
    checkOptions("lock", options, {
      ttlMs: true,
      marginMs: true,
      wait: true,
      timeoutMs: true,
      signal: true,
    });
    let waiting = 0;
    const onGranted = ({ id }: HeldLease) => void this.#waiting.add(waiting = id);
    const acquire = (signal: AbortSignal) =>
      acquireLock(this.#engine, name, { ...options, signal }, this.#forget, onGranted, evict)
        .finally(() => this.#waiting.delete(waiting));
    const lock = await this.#ask(options.signal, acquire);
    this.#hold(lock.lease);
    return lock;
  }

  /**
   * Ends all leases and locks locally, then revokes them, so that waiters get the locks as soon as
   * this node leaves. Leases that cannot be revoked are left to expire.
   */
  async releaseAll(): Promise<void> {
    const held = [...this.#held];
    this.stop();
    const revoked = held.map(({ id, ttlMs }) =>
      this.#engine.apply({ type: "lease-revoke", lease: id }, {
        timeoutMs: Math.min(ttlMs, LEADER_WAIT_MS),
      })
    );
    await Promise.allSettled(revoked);
  }

  /** Ends all leases and locks locally, and refuses new ones. */
  stop(): void {
    const error = new ClusterError("SHUTTING_DOWN", this.#whyEnded);
    this.#ending.abort(error);
    for (const lease of [...this.#held]) lease.lose(error);
  }

  /** Accepts requests again after a failed leave. Leases that were ended stay ended. */
  resume(): void {
    if (this.#ending.signal.aborted) this.#ending = new AbortController();
  }

  /**
   * Runs `ask` until the caller aborts or `stop` is called. After `stop` it fails at once, so it
   * must yield to the event loop: otherwise a retry loop would keep the node from leaving.
   */
  #ask<T>(signal: AbortSignal | undefined, ask: (until: AbortSignal) => Promise<T>): Promise<T> {
    return this.#yielder.take(async () => {
      checkSignal(signal);
      const { signal: ending } = this.#ending;
      try {
        return await ask(signal === undefined ? ending : AbortSignal.any([signal, ending]));
      } catch (error) {
        throw ending.aborted && signal?.aborted !== true ? ending.reason : error;
      }
    });
  }

  readonly #forget = (lease: HeldLease): void => {
    this.#held.delete(lease);
  };

  #hold(lease: HeldLease): HeldLease {
    if (!lease.isHeld) return lease;
    this.#held.add(lease);
    const { signal } = this.#ending;
    if (signal.aborted) lease.lose(signal.reason);
    return lease;
  }
}
