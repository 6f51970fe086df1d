import { assertEquals, assertRejects } from "@std/assert";
import {
  ClusterError,
  type Json,
  type JsonObject,
  type Millis,
} from "../../../lib/base/core/mod.ts";
import type { Client } from "../../../lib/messaging/client/mod.ts";
import { SecuredWorld } from "../../sim/secured_world.ts";

const ASK_MS: Millis = 1_000;

/** A cluster with a key, a policy and two locks, and programs that ask for them. */
class Keeper {
  readonly cluster: SecuredWorld;

  private constructor(cluster: SecuredWorld) {
    this.cluster = cluster;
  }

  static async started(): Promise<Keeper> {
    const cluster = await SecuredWorld.of(1, 0, 7);
    const { node } = cluster.member(1);
    const policy = { op: "set", service: "greet", policy: { retries: 1 } };
    const work = [
      node.kv.put("colour", "blue"),
      node.call("muster.policy", policy, { node: node.id }),
      node.lock("day"),
      node.lock("night"),
    ];
    await cluster.world.complete(Promise.all(work), ASK_MS, "what there is");
    return new Keeper(cluster);
  }

  async program(rules: string[]): Promise<Client> {
    const { cluster } = this;
    const name = `r${rules.join("").replaceAll(/[^a-z]/g, "")}`;
    await cluster.operate({ op: "role-put", name, rules });
    const token = await cluster.token("client", [name]);
    return await cluster.world.complete(
      cluster.connect(token, 1, cluster.outside()),
      ASK_MS,
      "a link",
    );
  }

  async ask(client: Client, body: Json): Promise<JsonObject> {
    const asking = client.call({ service: "muster.kv", body });
    return await this.cluster.world.complete(asking, ASK_MS, "an answer") as JsonObject;
  }

  /** The beginnings of the keys that a program is shown, by each way to ask for them. */
  async shown(client: Client, prefix: string): Promise<string[][]> {
    const list = await this.ask(client, { op: "list", prefix });
    const then = [{ type: "list", prefix }];
    const transaction = await this.ask(client, {
      op: "apply",
      command: { type: "transaction", then },
    });
    const watch = await this.ask(client, { op: "watch", prefix, fromRevision: 1, waitMs: 0 });
    const { results } = transaction["result"] as { results: JsonObject[] };
    const keysOf = (entries: unknown) => (entries as { key: string }[]).map(({ key }) => key);
    return [
      keysOf((list["result"] as JsonObject)["entries"]),
      keysOf(results[0]?.["entries"]),
      keysOf(watch["events"]).sort(),
    ].map((keys) => keys.map((key) => key.replace(/\/\d+$/, "")));
  }
}

/** Rules, a prefix, and the keys that whoever has them is shown. */
const ROWS: readonly [rules: string[], prefix: string, keys: string[]][] = [
  [["read:*"], "", ["colour"]],
  [["see", "read:*", "lock:*"], "", ["colour"]],
  [["read:*", "read:$lock/*"], "", ["$lock/day", "$lock/night", "colour"]],
  [["see"], "$policy/", ["$policy/greet"]],
  [["see", "lock:day"], "$", ["$lock/day", "$policy/greet"]],
  [["lock:day"], "$lock/day/", ["$lock/day"]],
];

Deno.test("internal keys are shown only to clients that may read them", async () => {
  const keeper = await Keeper.started();
  for (const [rules, prefix, keys] of ROWS) {
    const client = await keeper.program(rules);
    assertEquals(await keeper.shown(client, prefix), [keys, keys, keys], `${rules} ${prefix}`);
  }
  // Pages that have only such keys are passed over.
  const reader = await keeper.program(["read:*", "see"]);
  const { result } = await keeper.ask(reader, { op: "list", prefix: "", limit: 1 });
  assertEquals((result as { entries: JsonObject[] }).entries.map(({ key }) => key), ["colour"]);
  const { cluster } = keeper;
  const admin = await cluster.token("admin", ["admin"]);
  const connecting = cluster.connect(admin, 1, cluster.outside());
  const operator = await cluster.world.complete(connecting, ASK_MS, "a link");
  const all = ["$lock/day", "$lock/night", "$policy/greet", "colour"];
  assertEquals(await keeper.shown(operator, ""), [all, all, all]);
});

Deno.test("a client can wait for a permitted lock, and sees no other lock's waiters", async () => {
  const keeper = await Keeper.started();
  const client = await keeper.program(["lock:day"]);
  const refused = await assertRejects(
    () => keeper.ask(client, { op: "watch", key: "$lock/night/1", waitMs: 0 }),
    ClusterError,
  );
  assertEquals(refused.code, "FORBIDDEN");
  const watched = await keeper.ask(client, { op: "watch", key: "$lock/day/1", waitMs: 0 });
  assertEquals(watched["ok"], true);
});
