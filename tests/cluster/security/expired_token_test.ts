import { assert, assertEquals, assertRejects } from "@std/assert";
import { ClusterError, type JsonObject, type Millis } from "../../../lib/base/core/mod.ts";
import { parseToken, type Token } from "../../../lib/cluster/security/mod.ts";
import { SecuredWorld } from "../../sim/secured_world.ts";

const LIFE_MS: Millis = 5_000;

Deno.test("running operations end when their token expires, through any member", async () => {
  const cluster = await SecuredWorld.of(1, 1, 21);
  const { world } = cluster;
  const wish = { op: "token-create", kind: "client", roles: ["client"], lifeMs: LIFE_MS };
  const made = await cluster.operate(wish) as JsonObject;
  const token = parseToken(String(made["token"])) as Token;
  const endsAt = world.now + LIFE_MS;
  const ends: Promise<string>[] = [];
  for (const through of [1, 2]) {
    const connecting = cluster.connect(token, through, cluster.outside());
    const client = await world.complete(connecting, 2_000, "a link");
    const watch = { op: "watch", key: "colour", waitMs: 20_000 };
    const asking = client.call({ service: "muster.kv", body: watch, timeoutMs: 30_000 });
    ends.push(asking.then(() => "answered", (error) => (error as ClusterError).code));
  }
  const codes = await world.complete(Promise.all(ends), LIFE_MS + 2_000, "their ends");
  assertEquals(codes, ["TOKEN_EXPIRED", "TOKEN_EXPIRED"]);
  assert(world.now >= endsAt && world.now < endsAt + 1_000, `${world.now - endsAt} ms later`);
  const again = cluster.connect(token, 2, cluster.outside());
  const error = await assertRejects(() => world.complete(again, 2_000, "a link"), ClusterError);
  assertEquals(error.code, "TOKEN_EXPIRED");
});

Deno.test("a replica accepts a known token while there is no leader", async () => {
  const cluster = await SecuredWorld.of(3, 0, 4);
  const { world } = cluster;
  const token = await cluster.token("client", ["client"]);
  await world.run(1_000);
  for (const number of [2, 3]) cluster.member(number).process.kill();
  const { node } = cluster.member(1);
  await world.runUntil(() => node.master === undefined, 30_000);
  const connecting = cluster.connect(token, 1, cluster.outside());
  await world.complete(connecting, 2_000, "a link");
});
