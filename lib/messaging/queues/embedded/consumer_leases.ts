import { LEASE_STEP_MS, type Millis } from "../../../base/core/mod.ts";
import type { Consumer } from "../table/mod.ts";

/**
 * Times the consumers' leases on one master. Heartbeats stay out of the log: a new master gives
 * each consumer its full time again, so a lease may last longer than its holder thinks, never less.
 */
export class ConsumerLeases {
  /** `-Infinity` once the expiry may have been proposed: no heartbeat is confirmed after that. */
  readonly #deadlines = new WeakMap<Consumer, Millis>();
  #elapsed: Millis = 0;
  #readAt: Millis | undefined;

  /** Renews a lease, unless it has expired. */
  renew(consumer: Consumer, now: Millis): boolean {
    if (this.#deadlines.get(consumer) === -Infinity) return false;
    this.#deadlines.set(consumer, this.#advance(now) + consumer.leaseMs);
    return true;
  }

  /** Whether a lease has run out; from then on it stays so. Ask twice per `LEASE_STEP_MS`. */
  hasExpired(consumer: Consumer, now: Millis): boolean {
    const deadline = this.#deadlines.get(consumer);
    if (deadline === undefined) return !this.renew(consumer, now);
    if (deadline > this.#advance(now)) return false;
    this.#deadlines.set(consumer, -Infinity);
    return true;
  }

  /** A stall of the master, during which it received no heartbeats, counts as one step at most. */
  #advance(now: Millis): Millis {
    this.#elapsed += Math.min(now - (this.#readAt ?? now), LEASE_STEP_MS);
    this.#readAt = now;
    return this.#elapsed;
  }
}
