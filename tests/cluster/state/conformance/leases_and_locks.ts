import { assert, assertEquals } from "@std/assert";
import { acquireLock, HeldLease, kvClientOf, resultOf } from "../../../../lib/cluster/state/mod.ts";
import { failureOf } from "../../../support/local_cluster.ts";
import type { Checks } from "../engines_under_test.ts";

/** What every engine promises of leases, and of the locks that live by them. */
export const LEASE_CHECKS: Checks = {
  async "a lease takes its keys with it, at one revision"({ first, second }, prefix) {
    const [kv, other] = [kvClientOf(first), kvClientOf(second)];
    const lease = await HeldLease.grant(first, 60_000);
    for (const name of ["a", "b", "c"]) await kv.put(prefix + name, 1, { lease: lease.id });
    // A put without a lease detaches the key.
    await kv.put(`${prefix}c`, 2);
    const { revision } = await kv.put(`${prefix}d`, 1);
    assertEquals(await lease.revoke(), true);
    assertEquals((await other.list(prefix)).entries.map(({ key }) => key), [
      `${prefix}c`,
      `${prefix}d`,
    ]);
    const news = await second.watch({ op: "watch", prefix, fromRevision: revision + 1 });
    assert(news.ok);
    assertEquals(news.events.map(({ type, key }) => [type, key]), [
      ["delete", `${prefix}a`],
      ["delete", `${prefix}b`],
    ]);
    assertEquals(new Set(news.events.map((event) => event.revision)).size, 1);
    const error = await failureOf(kv.put(`${prefix}e`, 1, { lease: lease.id }));
    assertEquals(error.code, "LEASE_NOT_FOUND");
  },

  async "a lease that is kept alive outlives its time, and another does not"(engines, prefix) {
    const { first, second, limits: { leaseMinMs: ttlMs } } = engines;
    const [kv, key] = [kvClientOf(first), `${prefix}a`];
    /** On a busy machine a keep-alive may be too late. */
    const outlives = async () => {
      const held = await HeldLease.grant(first, ttlMs);
      const { revision } = await kv.put(key, "kept", { lease: held.id });
      const question = { op: "watch", key, fromRevision: revision + 1 } as const;
      const silent = await second.watch({ ...question, waitMs: 2 * ttlMs });
      const isKept = held.isHeld;
      assert(silent.ok && (!isKept || silent.events.length === 0));
      await held.revoke();
      return isKept;
    };
    let tries = 1;
    while (!await outlives().catch(() => false)) assert(tries++ < 5, "it was never kept alive");
    const { lease } = resultOf(await first.apply({ type: "lease-grant", ttlMs }));
    const put = await kv.put(key, "left", { lease });
    const watch = kvClientOf(second).watch(key, { fromRevision: put.revision + 1 });
    const { value: news } = await watch.next();
    assertEquals(news?.events.map((event) => event.type), ["delete"]);
  },

  async "keep-alives tell which leases are lost"({ first }) {
    const { lease } = resultOf(await first.apply({ type: "lease-grant", ttlMs: 60_000 }));
    const gone = Number.MAX_SAFE_INTEGER;
    const kept = await first.apply({ type: "keep-alive", leases: [lease, gone] });
    assertEquals(resultOf(kept).lost.leases, [gone]);
    assertEquals(resultOf(await first.apply({ type: "lease-revoke", lease })).changed, true);
  },

  async "locks go in the order in which they were asked for, with growing tokens"(engines, prefix) {
    const { first, second } = engines;
    const held = await acquireLock(first, prefix, { ttlMs: 60_000 });
    const refused = await failureOf(acquireLock(second, prefix, { wait: false }));
    assertEquals(refused.code, "LOCKED");
    const waiting = acquireLock(second, prefix, { ttlMs: 60_000 });
    await kvClientOf(second).watch({ prefix: `$lock/${prefix}` }, { fromRevision: held.token })
      .next();
    assertEquals(await held.release(), true);
    const next = await waiting;
    assert(next.token > held.token);
    assertEquals(await held.release(), false);
    await next.release();
  },

  async "who waits for a lock has it when those before have died or left"(engines, prefix) {
    const { first, second, limits: { leaseMinMs } } = engines;
    // Until the others wait, too, it has to live.
    const ttlMs = Math.max(leaseMinMs, 2_000);
    const { lease } = resultOf(await first.apply({ type: "lease-grant", ttlMs }));
    const acquire = { type: "lock-acquire", name: prefix, lease, wait: true } as const;
    const dying = resultOf(await first.apply(acquire));
    assertEquals([dying.state, dying.ahead, dying.holder], ["held", 0, lease]);
    const leaving = await HeldLease.grant(second, 60_000);
    const queued = resultOf(await second.apply({ ...acquire, lease: leaving.id }));
    assertEquals([queued.state, queued.ahead, queued.holder], ["waiting", 1, lease]);
    const waiting = acquireLock(second, prefix, { ttlMs: 60_000 });
    // A lock whose name begins as this one's is another.
    const inner = await acquireLock(first, `${prefix}inner`, { wait: false });
    await inner.release();
    const claims = kvClientOf(first)
      .watch({ prefix: `$lock/${prefix}/` }, { fromRevision: 1 + (dying.token ?? 0) });
    await claims.next();
    assertEquals(await leaving.revoke(), true);
    const lock = await waiting;
    assert(lock.token > (dying.token ?? Infinity));
    assertEquals(await lock.release(), true);
  },

  async "a waiter that gives up hands nothing on"({ first, second }, prefix) {
    const grant = async () => resultOf(await first.apply({ type: "lease-grant", ttlMs: 60_000 }));
    const [holder, leaving, last] = [await grant(), await grant(), await grant()];
    const stand = async ({ lease }: { lease: number }) => {
      const acquire = { type: "lock-acquire", name: prefix, lease, wait: true } as const;
      return await second.apply(acquire);
    };
    await stand(holder);
    await stand(leaving);
    const queued = await stand(last);
    const { key, ahead } = resultOf(queued);
    assertEquals(ahead, 2);
    const claim = kvClientOf(second).watch(key, { fromRevision: queued.revision + 1 });
    const turn = claim.next();
    await first.apply({ type: "lease-revoke", lease: leaving.lease });
    assertEquals(resultOf(await stand(last)).state, "waiting");
    const released = await first.apply({ type: "lease-revoke", lease: holder.lease });
    const [event] = (await turn).value?.events ?? [];
    assert(event?.type === "put" && event.revision >= released.revision);
    assertEquals(event.value, { state: "held" });
    await claim.return();
    await first.apply({ type: "lease-revoke", lease: last.lease });
  },
};
