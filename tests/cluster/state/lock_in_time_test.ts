import { assert, assertEquals, assertMatch } from "@std/assert";
import type { Node } from "../../../lib/node/mod.ts";
import { SimCluster } from "../../sim/sim_cluster.ts";
import { failureOf } from "../../support/local_cluster.ts";

/** Simulated milliseconds in which whatever is asked for has come. */
const SOON_MS = 5_000;

/** Nodes in a simulated world, of which the first is the master, and all that may vote do. */
async function cluster(nodes: number) {
  const cluster = await SimCluster.of(nodes, nodes, { profile: "local" });
  const { world } = cluster;
  const all = Array.from({ length: nodes }, (_, at) => cluster.member(at + 1).node);
  const voters = () => (all[0]?.statusView()["voters"] as string[]).length;
  assert(await world.runUntil(() => voters() === nodes, 20_000) !== undefined, "all vote");
  const soon = <T>(promise: Promise<T>) => world.complete(promise, SOON_MS, "what is asked for");
  const kill = (number: number) => cluster.member(number).process.kill();
  return { world, soon, kill, nodes: all as [Node, Node, Node] };
}

Deno.test("keys put with a lease live while it is kept alive, and go with it", async () => {
  const { world, soon, nodes: [node] } = await cluster(1);
  const lease = await soon(node.lease(600));
  await soon(node.kv.put("here", true, { lease: lease.id }));
  await world.run(5_000);
  assertEquals([(await soon(node.kv.get("here")))?.value, lease.isHeld], [true, true]);
  assertEquals(await soon(lease.revoke()), true);
  assertEquals(await soon(node.kv.get("here")), undefined);
});

Deno.test("a lock is lost at once when the cluster has ended its lease", async () => {
  const { soon, nodes: [node] } = await cluster(1);
  const lock = await soon(node.lock("door", { ttlMs: 600 }));
  await soon(node.kv.apply({ type: "lease-revoke", lease: lock.lease.id }));
  const error = await soon(lock.lost);
  assertEquals(error.code, "LEASE_NOT_FOUND");
  assertEquals([lock.isHeld, lock.signal.aborted, lock.signal.reason], [false, true, error]);
  assertEquals(await soon(lock.release()), false);
});

Deno.test("a lock survives a change of master", async () => {
  const { world, soon, kill, nodes: [first, , third] } = await cluster(3);
  const lock = await soon(third.lock("door", { ttlMs: 1_500 }));
  kill(1);
  await world.run(5_000);
  assert(third.master !== first.id);
  assert(lock.isHeld);
  assertEquals((await soon(third.kv.list("$lock/door/"))).entries.length, 1);
});

Deno.test("a lock is lost within its TTL without a majority, and writes name the missing voters", async () => {
  const { world, soon, kill, nodes: [, , third] } = await cluster(3);
  await soon(third.kv.put("color", "blue"));
  const lock = await soon(third.lock("door", { ttlMs: 1_000 }));
  const cutAt = world.now;
  for (const number of [1, 2]) kill(number);
  await soon(lock.lost);
  assert(world.now - cutAt <= 1_000, `lost after ${world.now - cutAt} ms`);
  assertEquals([lock.isHeld, lock.signal.aborted], [false, true]);

  const askedAt = world.now;
  const error = await soon(failureOf(third.kv.put("color", "red")));
  assertEquals(error.code, "NO_QUORUM");
  assertEquals((error.details?.["missing"] as string[]).toSorted(), ["n1", "n2"]);
  assert(world.now - askedAt < 3_500, `failed after ${world.now - askedAt} ms`);
  assertEquals((await soon(third.kv.get("color", { stale: true })))?.value, "blue");
  assertEquals(third.members.length, 3);
  assertEquals(await soon(third.call("echo", 1)), 1);
  assertMatch(String(third.statusView()["notes"]), /^There is no master: no answer from /);
});
