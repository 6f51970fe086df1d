import { assertEquals, assertRejects } from "@std/assert";
import { ClusterError, type Json, type JsonObject } from "../../../../lib/base/core/mod.ts";
import {
  clusterLeases,
  clusterLocks,
  type SurveyAccess,
} from "../../../../lib/messaging/client/surveys/mod.ts";
import { LOCK_PAGES } from "../../../../lib/messaging/client/surveys/limits.ts";
import { SecuredWorld } from "../../../sim/secured_world.ts";
import { LocalCluster } from "../../../support/local_cluster.ts";

function accessOf(client: SurveyAccess["client"]): SurveyAccess {
  return { client, timeoutMs: 5_000, ask: () => Promise.reject(new Error("nobody asks that")) };
}

Deno.test("locks and leases are told alike by every member, also by one without a copy", async () => {
  await using cluster = new LocalCluster();
  const ada = await cluster.found({ name: "ada" });
  const eve = await cluster.join(ada, { name: "eve", voter: false });
  await cluster.settled();
  await using held = await ada.lock("door");
  const waiting = eve.lock("door");
  const seen = [];
  for (const node of [ada, eve]) {
    const access = accessOf(await cluster.client(node));
    while ((await clusterLocks(access)).locks[0]?.waiters.length !== 1);
    const { locks } = await clusterLocks(access, "do");
    const [door] = locks;
    assertEquals([locks.length, door?.name, door?.token], [1, "door", held.token]);
    assertEquals(door?.holder.owner, null);
    const { ttlMs = 0, leftMs } = door?.holder ?? {};
    assertEquals(leftMs !== null && Number(leftMs) > 0 && Number(leftMs) <= ttlMs, true);
    assertEquals((await clusterLocks(access, "x")).locks, []);
    const { leases } = await clusterLeases(access);
    assertEquals(leases.flatMap(({ keys }) => keys).length, 2);
    seen.push([door?.holder.lease, door?.waiters.map(({ lease }) => lease)]);
  }
  assertEquals(seen[0], seen[1]);
  await held.release();
  await (await waiting).release();
});

Deno.test("lock pages are merged, and endless pagination is cut off", async () => {
  const asked: unknown[] = [];
  const lock = (name: string) => ({ name, token: 1, holder: { lease: 1 }, waiters: [] });
  const pages: Record<string, Json> = {
    first: { locks: [lock("b"), lock("a")], next: "k1" },
    k1: { locks: [lock("b"), lock("c")] },
  };
  const { locks } = await clusterLocks(accessOf({
    call: ({ body }) => {
      asked.push(body);
      return Promise.resolve(pages[String((body as JsonObject)["after"] ?? "first")] as Json);
    },
  }));
  assertEquals(locks.map(({ name }) => name), ["a", "b", "c"]);
  assertEquals(asked, [{ op: "locks", prefix: "" }, { op: "locks", prefix: "", after: "k1" }]);
  let calls = 0;
  const endless = accessOf({ call: () => Promise.resolve({ leases: [], next: ++calls }) });
  const error = await assertRejects(() => clusterLeases(endless), ClusterError);
  assertEquals([error.code, calls], ["BAD_MESSAGE", LOCK_PAGES]);
});

Deno.test("a client sees lock owners, and only the key names that it may read", async () => {
  const cluster = await SecuredWorld.of(1, 0, 7);
  const { world } = cluster;
  await cluster.operate({ op: "role-put", name: "shop", rules: ["see", "read:shop/*", "lock:*"] });
  const connect = async (roles: string[]) => {
    const token = await cluster.token("client", roles);
    return await world.complete(cluster.connect(token, 1, cluster.outside()), 1_000, "a link");
  };
  const client = await connect(["client"]);
  const apply = async (command: Json) => {
    const body = { op: "apply", command };
    const answer = await world.complete(client.call({ service: "muster.kv", body }), 1_000, "it");
    return (answer as { result: JsonObject }).result;
  };
  const { lease } = await apply({ type: "lease-grant", ttlMs: 60_000 });
  for (const key of ["shop/a", "safe/b"]) {
    await apply({ type: "put", key, value: 1, lease: lease as number });
  }
  await apply({ type: "lock-acquire", name: "door", lease: lease as number });
  const shown = async (roles: string[]) => {
    const access = accessOf(await connect(roles));
    const { leases } = await world.complete(clusterLeases(access), 1_000, "leases");
    return leases.find((each) => each.lease === lease);
  };
  assertEquals((await shown(["client"]))?.keys, ["$lock/door/" + lease, "safe/b", "shop/a"]);
  const some = await shown(["shop"]);
  assertEquals([some?.keys, some?.keyCount], [["$lock/door/" + lease, "shop/a"], 3]);
  assertEquals(some?.owner?.startsWith("client:"), true);
  const operate = clusterLocks(accessOf(await connect(["operator"])));
  const { locks } = await world.complete(operate, 1_000, "locks");
  assertEquals(locks[0]?.holder.owner, some?.owner);
});
