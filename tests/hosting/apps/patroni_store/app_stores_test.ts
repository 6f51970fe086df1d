/**
 * Tests the master's side of the etcd-compatible store in which Patroni elects a database's
 * primary: leases, writes that time out, limits and access control. Time is virtual.
 */
import { assert, assertEquals, assertRejects } from "@std/assert";
import { APP_STORE_LEASES } from "../../../../lib/hosting/apps/patroni_store/limits.ts";
import {
  AppStoreTable,
  STORE_METHODS,
  type StoreCommand,
} from "../../../../lib/hosting/apps/patroni_store/mod.ts";
import { ClusterError, type Json, SeededRandom } from "../../../../lib/base/core/mod.ts";
import { StoreWorld } from "./store_world.ts";

const key = btoa("leader");

/**
 * A store with one key on a lease of 20 s. `renew` returns the TTL, unless the lease has expired.
 */
async function withLeasedKey() {
  const world = new StoreWorld();
  const { ID } = await world.ask("lease/grant", { TTL: 20 });
  await world.ask("kv/put", { key, lease: ID });
  return {
    world,
    renew: async () => (await world.ask("lease/keepalive", { ID })).result.TTL,
    exists: async () => (await world.ask("kv/range", { key })).count === "1",
  };
}

Deno.test("a lease lasts its whole TTL after a keep-alive, an election and a stall", async () => {
  const { world, renew, exists } = await withLeasedKey();
  await world.pass(19_999);
  assertEquals(await renew(), "20");
  await world.pass(19_999);
  world.elect();
  assert(await exists());
  // The master stalls: the clock jumps, and the lease's timer fires late.
  world.clock.advance(world.clock.time + 60_000);
  assertEquals(await renew(), "20");
  await world.pass(19_999);
  assert(await exists());
  await world.pass(1);
  assertEquals([await exists(), await renew(), world.clock.due], [false, undefined, []]);
});

Deno.test("a lease is not renewed while its expiry may still be committed", async () => {
  const { world, renew, exists } = await withLeasedKey();
  // From here, writes time out with an unknown outcome, and `inDoubt` collects them.
  world.inDoubt = [];
  await world.pass(19_000);
  assertEquals(await renew(), "20");
  await world.pass(20_000);
  assertEquals(world.inDoubt.length, 1);
  await assertRejects(renew, ClusterError, "is expiring");
  world.inDoubt = undefined;
  await world.pass(1_000);
  assertEquals([await exists(), await renew()], [false, undefined]);
});

Deno.test("a late or abandoned write does not overwrite a newer one", async () => {
  const world = new StoreWorld();
  const late: StoreCommand[] = [];
  world.inDoubt = late;
  await assertRejects(() => world.ask("kv/put", { key, value: btoa("late") }));
  world.inDoubt = undefined;
  await world.ask("kv/put", { key, value: btoa("new") });
  world.table.apply(late[0]!);
  await assertRejects(() => world.ask("kv/deleterange", { key }, AbortSignal.abort()));
  assertEquals(atob((await world.ask("kv/range", { key })).kvs[0].value), "new");
});

Deno.test("keys, leases and history are bounded, and survive a snapshot", async () => {
  const world = new StoreWorld();
  const put = (name: string) => world.ask("kv/put", { key: btoa(name), value: "A".repeat(1e5) });
  for (const name of ["a", "b", "b"]) assert((await put(name)).header);
  assertEquals((await put("c")).status, "ResourceExhausted");
  const grant = (TTL: number) => world.ask("lease/grant", { TTL });
  assertEquals((await grant(1e6)).status, "OutOfRange");
  for (let count = 0; count < APP_STORE_LEASES; count++) assert((await grant(20)).ID);
  assertEquals((await grant(20)).status, "ResourceExhausted");

  world.elect();
  const watch = (start_revision: number) =>
    world.ask("watch", { create_request: { key: btoa("b"), start_revision } });
  assertEquals((await watch(3)).compact_revision, "4");
  assertEquals((await watch(4)).events.length, 1);

  const items = [...world.table.snapshot()[0]!.items].map(({ item }) => item);
  const restored = new AppStoreTable();
  restored.restore({ of: () => JSON.parse(JSON.stringify(items)) } as never);
  assertEquals(restored.stores, world.table.stores);
});

// A volume's copies begin a new generation when they are rebuilt from a backup, or from a copy that
// an operator chooses with `muster volume adopt`. `needsAdoption` means that they await that
// choice.
Deno.test("each generation has its own store, which only its copies can use", async () => {
  const world = new StoreWorld();
  const placeOnlyCopy = (generation: number, id: string, more = {}) => {
    const placed = [{ number: 1, epoch: generation, member: { id, name: id } }];
    const copies = { wanted: 3, generation, hasBegun: true, placed, ...more };
    const data = { kind: "copies", path: "data", id: "id", epoch: 9, copies } as const;
    world.records.set("db", { ...world.records.get("db")!, volumes: { data } });
  };
  // Writes as the member "member", and returns the revision. A new store's first write gets 2.
  const put = async () => (await world.ask("kv/put", { key: btoa("key") })).header.revision;
  placeOnlyCopy(0, "member");
  assertEquals([await put(), await put()], ["2", "3"]);
  placeOnlyCopy(0, "member", { needsAdoption: true });
  await assertRejects(put, ClusterError, "no current copy");
  placeOnlyCopy(5, "other");
  await assertRejects(put, ClusterError, "no current copy");
  placeOnlyCopy(5, "member");
  assertEquals(await put(), "2");
  await world.stores.prune();
  assertEquals([...world.table.stores.keys()], ["db/id/5"]);
});

Deno.test("a store refuses unapproved members, and is deleted with the last volume", async () => {
  const { world, exists } = await withLeasedKey();
  const record = world.records.get("db")!;
  // A member that may not vote needs to be approved for the application, and this one is not.
  world.member.isTrusted = false;
  await assertRejects(exists, ClusterError, "runs no program");
  world.member.isTrusted = true;
  const cases = [
    { fields: { releases: [] }, isKept: true },
    { fields: { volumes: {} }, isKept: false },
  ];
  for (const { fields, isKept } of cases) {
    world.records.set("db", { ...record, ...fields });
    await assertRejects(exists, ClusterError, "runs no program");
    await world.stores.prune();
    world.records.set("db", record);
    assertEquals(await exists(), isKept);
  }
  assertEquals(world.clock.due, []);
});

Deno.test("a random request is served, or refused without a change", async () => {
  const world = new StoreWorld();
  const random = new SeededRandom(7);
  const pick = <T>(all: readonly T[]) => all[Math.floor(random.next() * all.length)]!;
  const fields = "key key value range_end lease TTL ID compare success request_put create_request";
  const leaves = [key, key, "AA==", "AB==", "é", "", "9".repeat(30), "5", -1, 1.5, null, true];
  const object = (depth: number): Json =>
    Object.fromEntries(pick([[0], [0, 1]]).map(() => [pick(fields.split(" ")), value(depth)]));
  const value = (depth: number): Json =>
    depth === 0 || random.next() < 0.7
      ? pick(leaves)
      : pick<Json>([object(depth - 1), [object(depth - 1)]]);
  for (let round = 0; round < 3_000; round++) {
    const before = world.table.of("db");
    const { status } = await world.ask(pick(STORE_METHODS), object(2));
    assert(status === undefined || world.table.of("db") === before);
  }
  assert(world.table.of("db").revision > 5);
});
