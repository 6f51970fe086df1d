import { assertEquals } from "@std/assert";
import type { ClusterError } from "../../../../lib/base/core/mod.ts";
import { acquireLock, kvClientOf } from "../../../../lib/cluster/state/mod.ts";
import { failureOf } from "../../../support/local_cluster.ts";
import { letInOnly } from "../../../support/etcd_users.ts";
import { eventually } from "../../../support/eventually.ts";
import { ETCD_VERSION, WHY_NO_ETCD } from "../../../support/etcd_server.ts";
import { engineConformance } from "../../../cluster/state/engine_conformance.ts";
import { RealEngines } from "./real_engines.ts";

const ignore = ETCD_VERSION === undefined;

for (const [members, name] of [[1, "one member"], [3, "three members"]] as const) {
  engineConformance(
    `a real etcd of ${name}${WHY_NO_ETCD}`,
    () => RealEngines.start(members),
    ignore,
  );
}

Deno.test(`an etcd that is full takes deletions, and says what to do${WHY_NO_ETCD}`, {
  ignore,
}, async () => {
  await using engines = await RealEngines.start(1, { "quota-backend-bytes": "3000000" });
  const kv = kvClientOf(engines.first);
  const lock = await acquireLock(engines.first, "job");
  let count = 0;
  let full: ClusterError | undefined;
  while (full === undefined) {
    const put = kv.put(`large/${count}`, "x".repeat(500_000));
    full = await put.then(() => void count++, (error) => error as ClusterError);
  }
  assertEquals([full.code, full.message.includes("etcdctl alarm disarm")], ["NO_SPACE", true]);
  assertEquals((await kv.get("large/0"))?.version, 1);
  // Another node has no session yet, and gets none now.
  const other = kvClientOf(engines.second);
  const released = await engines.second.apply({
    type: "lock-release",
    name: "job",
    lease: lock.lease.id,
  });
  assertEquals(released.ok && released.result, { type: "done", changed: true });
  assertEquals(await lock.release(), true);
  assertEquals(await other.delete("large/0"), 1);
  assertEquals(await other.delete({ prefix: "large/" }), count - 1);
  assertEquals(await kv.delete({ prefix: "large/" }), 0);
  assertEquals((await failureOf(other.put("a", 1))).code, "NO_SPACE");
});

Deno.test(`a user needs no more than the rights to its prefix${WHY_NO_ETCD}`, {
  ignore,
}, async () => {
  await using engines = await RealEngines.start(1);
  const user = { name: "ada", password: "countess" };
  await letInOnly(engines.etcd.addresses[0] ?? "", user, "/muster/");
  const engine = engines.another(3, "/muster/", user);
  const kv = kvClientOf(engine);
  assertEquals(await engine.start(), undefined);
  await engine.claim("one");
  const { revision } = await kv.put("a", 1);
  const watch = kv.watch({ prefix: "" }, { fromRevision: revision });
  assertEquals((await watch.next()).value?.events.length, 1);
  await watch.return();
  const lock = await acquireLock(engine, "job");
  assertEquals(await lock.release(), true);
  const self = { id: "a", name: "a", address: "127.0.0.1:8001" };
  const leaderKey = engine.leaderKey({ self, ttlMs: 2_000 });
  leaderKey.start();
  await eventually("it leads", () => leaderKey.isLeading);
  await leaderKey.resign();
  leaderKey.stop();
  assertEquals(await kv.delete({ prefix: "a" }), 1);

  const elsewhere = kvClientOf(engines.another(4, "/other/", user));
  const refused = await failureOf(elsewhere.put("a", 1));
  assertEquals([refused.code, refused.message.includes('"/other/"')], ["NOT_PERMITTED", true]);
  const unseen = await failureOf(elsewhere.watch("a", { fromRevision: 1 }).next());
  assertEquals(unseen.code, "NOT_PERMITTED");
});
