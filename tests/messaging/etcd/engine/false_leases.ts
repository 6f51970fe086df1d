import type { Clock, Timer } from "../../../../lib/base/core/mod.ts";
import type {
  EtcdLeaseGrantRequest,
  EtcdLeaseId,
  EtcdLeaseTimeToLiveResponse,
} from "../../../../lib/base/etcd_protocol/mod.ts";
import { refusal } from "./false_checks.ts";
import type { LeaseBook } from "./false_keys.ts";
import { bytesOf } from "./key_text.ts";

/** Seconds that a lease has at the least, with etcd's default timing, and at the most. */
const [LEAST_TTL, MOST_TTL] = [2, 9_000_000_000];
/** Milliseconds by which etcd ends a lease late, as measured. */
const LATE_MS = 200;

interface Lease {
  readonly id: EtcdLeaseId;
  readonly ttl: number;
  readonly keys: Set<string>;
  endsAt: number;
  timer: Timer;
}

/** Leases by the clock that they are given. */
export class FalseLeases implements LeaseBook {
  /** Called with the keys of a lease that is over. */
  onEnd: (keys: readonly string[]) => void = () => {};
  readonly #clock: Clock;
  readonly #arrive: (work: () => void) => void;
  readonly #leases = new Map<string, Lease>();
  #drawn = 7_587_880_000_000_000_000n;

  /** @param arrive does something as soon as etcd runs. */
  constructor(clock: Clock, arrive: (work: () => void) => void) {
    this.#clock = clock;
    this.#arrive = arrive;
  }

  has(lease: EtcdLeaseId): boolean {
    return this.#leases.has(String(lease));
  }

  move(key: string, from: EtcdLeaseId, to: EtcdLeaseId): void {
    this.#leases.get(String(from))?.keys.delete(key);
    this.#leases.get(String(to))?.keys.add(key);
  }

  grant({ id = 0, ttl }: EtcdLeaseGrantRequest): { id: EtcdLeaseId; ttl: number } {
    if (ttl > MOST_TTL) throw refusal("ttlTooLarge");
    const chosen = String(id) === "0" ? String(this.#drawn++) : id;
    if (this.has(chosen)) throw refusal("leaseExists");
    const granted = Math.max(ttl, LEAST_TTL);
    const lease = { id: chosen, ttl: granted, keys: new Set<string>(), endsAt: 0 };
    this.#leases.set(String(chosen), { ...lease, ...this.#renewed(chosen, granted) });
    return { id: chosen, ttl: granted };
  }

  /** Seconds that the lease lives from now on; 0 when there is none. */
  keepAlive(id: EtcdLeaseId): number {
    const lease = this.#leases.get(String(id));
    if (lease === undefined) return 0;
    lease.timer.cancel();
    Object.assign(lease, this.#renewed(id, lease.ttl));
    return lease.ttl;
  }

  revoke(id: EtcdLeaseId): void {
    const lease = this.#leases.get(String(id));
    if (lease === undefined) throw refusal("leaseNotFound");
    lease.timer.cancel();
    this.onEnd([...lease.keys].sort());
    this.#leases.delete(String(id));
  }

  timeToLive(id: EtcdLeaseId, keys = false): Omit<EtcdLeaseTimeToLiveResponse, "header"> {
    const lease = this.#leases.get(String(id));
    if (lease === undefined) return { id, ttl: -1, grantedTtl: 0, keys: [] };
    return {
      id,
      ttl: Math.max(0, Math.floor((lease.endsAt - this.#clock.now()) / 1_000)),
      grantedTtl: lease.ttl,
      keys: keys ? [...lease.keys].sort().map(bytesOf) : [],
    };
  }

  /** All leases get their full time again: a new leader of etcd cannot know how old they are. */
  renewAll(): void {
    for (const { id } of this.#leases.values()) this.keepAlive(id);
  }

  /** No lease ends any more. */
  close(): void {
    for (const { timer } of this.#leases.values()) timer.cancel();
  }

  /** Ends a lease whose time is over; it may have been kept alive meanwhile. */
  #expire(id: EtcdLeaseId): void {
    const { endsAt = Infinity } = this.#leases.get(String(id)) ?? {};
    if (endsAt <= this.#clock.now()) this.revoke(id);
  }

  #renewed(id: EtcdLeaseId, ttl: number): { endsAt: number; timer: Timer } {
    return {
      endsAt: this.#clock.now() + 1_000 * ttl,
      timer: this.#clock.setTimer(
        1_000 * ttl + LATE_MS,
        () => this.#arrive(() => this.#expire(id)),
      ),
    };
  }
}
