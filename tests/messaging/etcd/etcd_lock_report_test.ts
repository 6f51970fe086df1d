import { assertEquals } from "@std/assert";
import { ETCD_CODES, EtcdError } from "../../../lib/base/etcd_protocol/mod.ts";
import { type Json, sleep } from "../../../lib/base/core/mod.ts";
import type { LeaseWithKeys } from "../../../lib/base/wire/mod.ts";
import { ServedCall } from "../../../lib/base/rpc/mod.ts";
import { acquireLock, kvClientOf, resultOf } from "../../../lib/cluster/state/mod.ts";
import { EtcdLockReport } from "../../../lib/messaging/etcd/etcd_lock_report.ts";
import { FalseEngines } from "./engine/false_engines.ts";
import { LeapingClock } from "./engine/leaping_clock.ts";

/** More keys than two pages have. */
const KEYS = 2_100;
const KEYS_AT_ONCE = 100;

/** Asks for locks or leases as a program does. */
async function reported(engines: FalseEngines, op: "locks" | "leases"): Promise<Json> {
  const serve = new EtcdLockReport(engines.first).services["muster.locks"]?.serve;
  return await serve?.({ op }, new ServedCall("muster.locks", "n", 1_000, null)) as Json;
}

Deno.test("locks are listed even while etcd elects a leader", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() });
  const lock = await acquireLock(engines.first, "job", { ttlMs: 10_000 });
  let refusals = 2;
  engines.etcd.refuse = (name) =>
    name === "leaseTimeToLive" && refusals-- > 0
      ? new EtcdError(ETCD_CODES.UNAVAILABLE, "etcdserver: leader changed")
      : undefined;
  const { locks } = await reported(engines, "locks") as {
    locks: { name: string; token: number }[];
  };
  assertEquals(locks.map(({ name, token }) => [name, token]), [["job", lock.token]]);
  await lock.release();
});

Deno.test("locks are listed with their queues, and leases with their keys, in pages", async () => {
  const clock = new LeapingClock();
  using engines = new FalseEngines({ clock });
  const { first } = engines;
  const kv = kvClientOf(first);
  assertEquals([await reported(engines, "locks"), await reported(engines, "leases")], [
    { locks: [] },
    { leases: [] },
  ]);
  const owner = "client:c1";
  const grant = async (principal?: string) => {
    const about = { type: "lease-grant", ttlMs: 60_000 } as const;
    return resultOf(await first.apply(principal === undefined ? about : { ...about, principal }));
  };
  const leases = [await grant(), await grant(owner), await grant()].map(({ lease }) => lease);
  const [holder = 0, waiter = 0, other = 0] = leases;
  const acquire = { type: "lock-acquire", wait: true } as const;
  const { token } = resultOf(await first.apply({ ...acquire, name: "b", lease: holder }));
  await first.apply({ ...acquire, name: "b", lease: waiter });
  await first.apply({ ...acquire, name: "b", lease: other });
  await first.apply({ ...acquire, name: "a", lease: other });
  for (let at = 0; at < 17; at++) await kv.put(`k/${at + 10}`, 1, { lease: waiter });
  await kv.put("none", 1);
  await sleep(clock, 10_000);

  const time = { ttlMs: 60_000, leftMs: 50_000 };
  const view = (lease: number) => ({ lease, owner: lease === waiter ? owner : null, ...time });
  const serve = new EtcdLockReport(first).services["muster.locks"]?.serve;
  const ask = async (body: Json) =>
    await serve?.(body, new ServedCall("muster.locks", "n", 1_000, null)) as Json;
  const b = { name: "b", token, holder: view(holder), waiters: [view(waiter), view(other)] };
  const { locks } = await ask({ op: "locks" }) as { locks: { name: string }[] };
  assertEquals([locks.map(({ name }) => name), locks[1]], [["a", "b"], b as never]);
  assertEquals(await ask({ op: "locks", prefix: "b" }), { locks: [b] } as never);
  assertEquals(await ask({ op: "locks", after: `$lock/a/${other}` }), { locks: [b] } as never);

  const sorted = leases.toSorted((a, b) => a - b);
  const leasesOf = async (body: Json) =>
    (await ask(body) as unknown as { leases: LeaseWithKeys[] }).leases;
  const all = await leasesOf({ op: "leases" });
  assertEquals(all.map(({ lease }) => lease), sorted);
  const keys = [`$lock/b/${waiter}`, ...Array.from({ length: 15 }, (_, at) => `k/${at + 10}`)];
  const found = all.find(({ lease }) => lease === waiter);
  assertEquals(found, { ...view(waiter), keyCount: 18, keys });
  const rest = await leasesOf({ op: "leases", after: sorted[0] as number });
  assertEquals(rest.map(({ lease }) => lease), sorted.slice(1));
});

Deno.test("the keys of leases are those of one revision, on however many pages", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() });
  const { first, second, etcd } = engines;
  const { lease } = resultOf(await first.apply({ type: "lease-grant", ttlMs: 60_000 }));
  const kv = kvClientOf(first);
  for (let from = 0; from < KEYS; from += KEYS_AT_ONCE) {
    const keys = Array.from(
      { length: KEYS_AT_ONCE },
      (_, at) => String(from + at).padStart(6, "0"),
    );
    await kv.transaction({ then: keys.map((key) => ({ type: "put", key, value: 1, lease })) });
  }
  let ranges = 0;
  const deleted: Promise<number>[] = [];
  etcd.refuse = (name) => {
    // Somebody deletes what is on the last page, while the first one is read.
    if (name === "range" && ++ranges === 2) deleted.push(kvClientOf(second).delete("002050"));
    return undefined;
  };
  const { leases } = await reported(engines, "leases") as { leases: { keyCount: number }[] };
  assertEquals(leases.map(({ keyCount }) => keyCount), [KEYS]);
  assertEquals(await Promise.all(deleted), [1]);
});

Deno.test("a page of leases limits its lookups in etcd", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() });
  const { etcd, first } = engines;
  const client = etcd.client();
  const count = 2_500;
  for (let id = 1; id <= count; id++) {
    await client.call("leaseGrant", { id, ttl: 60 });
    await client.call("put", { key: new TextEncoder().encode(`k/${id}`), lease: id });
  }
  const seen: number[] = [];
  let asked = 0;
  etcd.refuse = (name) => void (name === "leaseTimeToLive" && asked++);
  const serve = new EtcdLockReport(first).services["muster.locks"]?.serve;
  for (let after: number | undefined = 0; after !== undefined;) {
    const about = after === 0 ? { op: "leases" } : { op: "leases", after };
    const page = await serve?.(
      about,
      new ServedCall("muster.locks", "n", 1_000, null),
    ) as unknown as {
      leases: { lease: number }[];
      next?: number;
    };
    seen.push(...page.leases.map(({ lease }) => lease));
    after = page.next;
  }
  assertEquals(seen, Array.from({ length: count }, (_, at) => at + 1));
  assertEquals(asked, count);
});
