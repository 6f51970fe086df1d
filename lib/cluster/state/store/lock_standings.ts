import type { Millis } from "../../../base/core/mod.ts";
import { compareKeys } from "./ordered_keys.ts";
import type { Lease } from "./lease_table.ts";
import { LOCK_PREFIX, lockKey, lockOf } from "./lock_table.ts";
import type { Tables } from "./command_executor.ts";

/** A lease in a listing. */
export interface LeaseStanding {
  /** Its id. */
  readonly lease: number;
  /** The owner, as `client:TOKEN-ID`; `null` for a member, or in an unsecured cluster. */
  readonly owner: string | null;
  /** Milliseconds that it lasts without a keep-alive. */
  readonly ttlMs: Millis;
}

/** A lease with some of its keys. */
export interface LeaseKeysStanding extends LeaseStanding {
  /** The number of its keys. */
  readonly keyCount: number;
  /** Up to the requested number of keys, sorted. */
  readonly keys: readonly string[];
}

/** A lock that is held. */
export interface LockStanding {
  /** The lock's name. */
  readonly name: string;
  /** The fencing token of its holder. */
  readonly token: number;
  /** The holder, then the waiters in queue order. */
  readonly leases: readonly LeaseStanding[];
}

/** The locks with a name prefix, ordered by their holders' keys, starting after `afterKey`. */
export function* lockStandings(
  { keys, leases, locks }: Tables,
  prefix: string,
  afterKey?: string,
): Generator<LockStanding> {
  for (const { event } of keys.scan(LOCK_PREFIX + prefix, undefined, afterKey)) {
    const name = lockOf(event.key);
    if (name === undefined || !name.startsWith(prefix)) continue;
    const queue = locks.leases(name);
    // Every claim has a key. List the lock only at its holder's.
    if (queue[0] !== event.lease) continue;
    const known = queue.map((id) => leases.get(id)).filter((lease) => lease !== undefined);
    yield { name, token: event.revision, leases: known.map(leaseStanding) };
  }
}

/** The key of a lock's holder: where the next page of `lockStandings` begins. */
export function holderKey({ name, leases: [holder] }: LockStanding): string {
  return lockKey(name, holder?.lease ?? 0);
}

/** The leases with ids above `after`, in id order, each with up to `most` keys. */
export function* leaseStandings(
  { leases }: Tables,
  after: number,
  most: number,
): Generator<LeaseKeysStanding> {
  const later = Array.from(leases.values()).filter(({ id }) => id > after);
  for (const lease of later.toSorted((a, b) => a.id - b.id)) {
    const { keys } = lease;
    const named = keys.values().take(most).toArray().toSorted(compareKeys);
    yield { ...leaseStanding(lease), keyCount: keys.size, keys: named };
  }
}

function leaseStanding({ id, owner, ttlMs }: Lease): LeaseStanding {
  return { lease: id, owner: owner ?? null, ttlMs };
}
