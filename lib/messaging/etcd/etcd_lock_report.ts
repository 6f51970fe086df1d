import type { ServedCall, SystemServices } from "../../base/rpc/mod.ts";
import type { LeaseView, LockView } from "../../base/wire/mod.ts";
import { type KeyValue, resultOf } from "../../cluster/state/access/mod.ts";
import type { EtcdEngine } from "./engine/mod.ts";
import {
  LEASE_KEYS_SHOWN,
  LOCKS_SERVICE,
  type LocksPage,
  type LocksRequest,
  pageAnswer,
  pageOf,
  shownTo,
} from "../../cluster/state/mod.ts";
import { compareKeys, LOCK_PREFIX, lockKey, lockOf } from "../../cluster/state/store/mod.ts";

/** Concurrent TTL lookups: more would only queue in etcd. */
const LEASES_AT_ONCE = 32;
/** Leases per page: each needs a lookup, and together they take a second at most. */
const LEASES_ON_PAGE = 2_000;

/** A lock with its claims, oldest first. */
interface ClaimedLock {
  readonly name: string;
  readonly queue: readonly KeyValue[];
}

/** Serves `muster.locks` from etcd on any member. It lists only leases that have state keys. */
export class EtcdLockReport {
  readonly services: SystemServices = LOCKS_SERVICE.offer(async (request, context: ServedCall) =>
    shownTo(context, await this.#answer(request ?? {}))
  );
  readonly #engine: EtcdEngine;

  constructor(engine: EtcdEngine) {
    this.#engine = engine;
  }

  async #answer(request: LocksRequest): Promise<LocksPage> {
    if (request.op === "leases") return await this.#leases(request.after);
    return await this.#locks(request.prefix, request.after);
  }

  async #locks(prefix = "", after?: string): Promise<LocksPage> {
    const claims = new Map<string, KeyValue[]>();
    for await (const claim of this.#keys(LOCK_PREFIX + prefix)) {
      const name = lockOf(claim.key);
      if (name !== undefined) claims.set(name, [...claims.get(name) ?? [], claim]);
    }
    const queues = [...claims]
      .map(([name, claimed]): ClaimedLock => ({
        name,
        queue: claimed.toSorted((a, b) => a.createRevision - b.createRevision),
      }))
      .filter((lock) => after === undefined || compareKeys(holderOf(lock), after) > 0)
      .toSorted((a, b) => compareKeys(holderOf(a), holderOf(b)));
    const first = firstOf(queues, ({ queue }) => queue.length);
    const known = await this.#lives(first.flatMap(({ queue }) => queue.map(leaseOf)));
    const { items, last = lastOf(first, queues) } = pageOf(first, ({ name, queue }) => {
      const [holder, ...waiters] = queue.map((claim) => known.get(leaseOf(claim)));
      return { name, token: queue[0]?.modRevision ?? 0, holder, waiters } as LockView;
    });
    return pageAnswer({ locks: items }, last && holderOf(last));
  }

  async #leases(after = 0): Promise<LocksPage> {
    const keysOf = new Map<number, string[]>();
    for await (const { key, lease } of this.#keys("")) {
      if (lease === undefined) continue;
      const known = keysOf.get(lease);
      if (known === undefined) keysOf.set(lease, [key]);
      else known.push(key);
    }
    const leases = [...keysOf.keys()].filter((lease) => lease > after)
      .toSorted((a, b) => a - b);
    const first = firstOf(leases, () => 1);
    const known = await this.#lives(first);
    const { items, last = lastOf(first, leases) } = pageOf(first, (lease) => {
      const keys = keysOf.get(lease) ?? [];
      const shown = { keyCount: keys.length, keys: keys.slice(0, LEASE_KEYS_SHOWN) };
      return { ...known.get(lease) as LeaseView, ...shown };
    });
    return pageAnswer({ leases: items }, last);
  }

  /** All keys with a prefix, as of one revision. */
  async *#keys(prefix: string): AsyncGenerator<KeyValue> {
    let page: { revision?: number; after?: string } = {};
    while (true) {
      const answer = await this.#engine.list({ op: "list", prefix, ...page });
      const { entries, more } = resultOf(answer);
      yield* entries;
      const after = entries.at(-1)?.key;
      if (!more || after === undefined) return;
      // etcd reports its latest revision, whichever one was requested.
      page = { revision: page.revision ?? answer.revision, after };
    }
  }

  /** Looks up each lease's TTL and owner. */
  async #lives(leases: readonly number[]): Promise<Map<number, LeaseView>> {
    const known = new Map<number, LeaseView>();
    if (leases.length === 0) return known;
    const owned = await this.#engine.ownedLeases();
    const owners = new Map(owned.map(({ lease, owner }) => [lease, owner]));
    for (let from = 0; from < leases.length; from += LEASES_AT_ONCE) {
      const asked = leases.slice(from, from + LEASES_AT_ONCE);
      await Promise.all(asked.map(async (id) => {
        const time = await this.#engine.timeToLive(id);
        known.set(id, { lease: id, owner: owners.get(id) ?? null, ...time });
      }));
    }
    return known;
  }
}

/** The first items whose leases fit `LEASES_ON_PAGE`; at least one. */
function firstOf<Item>(all: readonly Item[], leasesOf: (item: Item) => number): readonly Item[] {
  let leases = 0;
  const end = all.findIndex((item) => (leases += leasesOf(item)) > LEASES_ON_PAGE);
  return end < 0 ? all : all.slice(0, Math.max(1, end));
}

/** The last item of the page, if more follow. */
function lastOf<Item>(first: readonly Item[], all: readonly Item[]): Item | undefined {
  return first.length < all.length ? first.at(-1) : undefined;
}

function leaseOf({ lease }: KeyValue): number {
  return lease ?? 0;
}

/** The key of a lock's holder: where the next page begins. */
function holderOf({ name, queue: [holder] }: ClaimedLock): string {
  return lockKey(name, holder?.lease ?? 0);
}
