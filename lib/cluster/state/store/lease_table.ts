import { compareKeys } from "./ordered_keys.ts";

/** A lease. Its keys are deleted when it is no longer renewed. */
export interface Lease {
  /** Its id. */
  readonly id: number;
  /** Milliseconds that it lasts without a keep-alive. */
  readonly ttlMs: number;
  /** Counts the grant and each keep-alive. An expiry with a lower count is ignored. */
  counter: number;
  /** The client that owns it (see `Owned`); `undefined` for a member. */
  readonly owner: string | undefined;
  /** The keys whose latest version names this lease. */
  readonly keys: Set<string>;
}

/** The live leases. */
export class LeaseTable {
  readonly #leases = new Map<number, Lease>();

  /** The number of leases. */
  get size(): number {
    return this.#leases.size;
  }

  /** All leases, in the order granted. */
  values(): Iterable<Lease> {
    return this.#leases.values();
  }

  /** Looks up a lease. */
  get(id: number): Lease | undefined {
    return this.#leases.get(id);
  }

  /** Adds a lease without keys. */
  add(id: number, ttlMs: number, counter = 1, owner?: string): Lease {
    const lease: Lease = { id, ttlMs, counter, owner, keys: new Set() };
    this.#leases.set(id, lease);
    return lease;
  }

  /** Removes a lease. Its keys must have been deleted. */
  remove(id: number): void {
    this.#leases.delete(id);
  }

  /** Moves a key from the lease of its last version to that of its new one. */
  move(key: string, from: number | undefined, to: number | undefined): void {
    if (from === to) return;
    if (from !== undefined) this.#leases.get(from)?.keys.delete(key);
    if (to !== undefined) this.#leases.get(to)?.keys.add(key);
  }
}

/** A lease's keys, sorted. The set's own order differs between replicas after a restore. */
export function orderedKeysOf(lease: Lease): string[] {
  return [...lease.keys].sort(compareKeys);
}
