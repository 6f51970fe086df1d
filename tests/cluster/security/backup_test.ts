import { assert, assertEquals, assertRejects } from "@std/assert";
import {
  ClusterError,
  type Json,
  type JsonObject,
  type Millis,
} from "../../../lib/base/core/mod.ts";
import type { Client } from "../../../lib/messaging/client/mod.ts";
import type { BackedUpState } from "../../../lib/node/mod.ts";
import type { Token } from "../../../lib/cluster/security/mod.ts";
import { SecuredWorld } from "../../sim/secured_world.ts";

const ASK_MS: Millis = 2_000;
const RULES = ["see", "read:billing/*"];

async function connect(cluster: SecuredWorld, token: Token): Promise<Client> {
  const connecting = cluster.connect(token, 1, cluster.outside());
  return await cluster.world.complete(connecting, ASK_MS, "a link");
}

/** Reads the whole state, as `muster backup` does. */
async function backUp(cluster: SecuredWorld, client: Client): Promise<BackedUpState> {
  const ask = async (body: Json) => {
    const asking = client.call({ service: "muster.backup", body });
    return await cluster.world.complete(asking, ASK_MS, "a part") as JsonObject;
  };
  const { backup, term, secured, roles } = await ask({ op: "begin" });
  const chunks: Json[] = [];
  for (let part = 0;; part++) {
    const { chunk, last } = await ask({ op: "chunk", backup: backup as Json, part });
    if (last === true) return { term, isSecured: secured === true, roles, chunks };
    chunks.push(chunk as Json);
  }
}

Deno.test("a backup has the roles of a secured cluster and no secret, and a new one begins with them", async () => {
  const first = await SecuredWorld.of(1, 0, 3);
  const { world } = first;
  const { node, identity } = first.member(1);
  await first.operate({ op: "role-put", name: "billing", rules: RULES });
  const policy = { op: "set", service: "greet", policy: { retries: 1 } };
  const calling = node.call("muster.policy", policy, { node: node.id });
  await world.complete(calling, ASK_MS, "a policy");
  await world.complete(node.kv.put("billing/a", 1), ASK_MS, "a write");

  const admin = await first.token("admin", ["admin"]);
  const reader = await connect(first, await first.token("client", ["read-only"]));
  const error = await assertRejects(() => backUp(first, reader), ClusterError);
  assertEquals(error.code, "FORBIDDEN");
  const backup = await backUp(first, await connect(first, admin));
  const text = JSON.stringify(backup);
  const secrets = [
    first.certificates.digest(admin.secret),
    ...identity.keys.all,
    ...identity.current.trust.map((certificate) => JSON.stringify(certificate).slice(1, -1)),
  ];
  for (const secret of secrets) assert(!text.includes(secret), secret);

  const second = await SecuredWorld.restored(JSON.parse(text), 4);
  const roles = (await second.operate({ op: "role-list" }) as JsonObject)["roles"] as JsonObject;
  assertEquals(roles["billing"], RULES);
  const program = await connect(second, await second.token("client", ["billing"]));
  const get = { service: "muster.kv", body: { op: "get", key: "billing/a" } };
  const read = await second.world.complete(program.call(get), ASK_MS, "a read") as JsonObject;
  assertEquals(((read["result"] as JsonObject)["entry"] as JsonObject)["value"], 1);
  // Tokens of the cluster before are worth nothing there.
  const old = await assertRejects(() => connect(second, admin), ClusterError);
  assertEquals(old.code, "WRONG_AUTHORITY");
});
