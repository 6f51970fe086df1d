import { assert, assertEquals } from "@std/assert";
import {
  ClusterError,
  type Json,
  type JsonObject,
  type Message,
  type Millis,
} from "../../../lib/base/core/mod.ts";
import type { Client } from "../../../lib/messaging/client/mod.ts";
import type { RunningNode } from "../../../lib/node/running_node.ts";
import { SecuredWorld } from "../../sim/secured_world.ts";
// A node loads them when they are first needed, which takes real time.
import "../../../lib/hosting/workers/offers/mod.ts";
import "../../../lib/hosting/workers/programs/mod.ts";

/** Within what a program hears that it may do something no more. */
const HEARD_MS: Millis = 1_000;
/** A member that keeps no copy of the roles, and has to ask for them. */
const WITHOUT_COPY = 2;

/** What came of something that goes on, and how long that took. */
interface Ended {
  code: string | undefined;
  afterMs: Millis;
}

/** A program that does several things at once under a role of its own. */
class Program {
  readonly cluster: SecuredWorld;
  readonly client: Client;
  readonly ended = new Map<string, Ended>();
  changedAt: Millis = Infinity;

  private constructor(cluster: SecuredWorld, client: Client) {
    this.cluster = cluster;
    this.client = client;
  }

  static async with(
    rules: string[],
    through = 1,
    kind = "client",
  ): Promise<{ program: Program; token: string }> {
    const cluster = await SecuredWorld.of(1, 1, 7);
    await cluster.operate({ op: "role-put", name: "worker", rules });
    const token = await cluster.token(kind, ["worker"]);
    const connecting = cluster.connect(token, through, cluster.outside());
    const client = await cluster.world.complete(connecting, HEARD_MS, "connecting");
    return { program: new Program(cluster, client), token: token.id };
  }

  /** Does something that goes on until it is ended. */
  begin(what: string, going: Promise<unknown>): void {
    const { world } = this.cluster;
    const end = (error?: unknown) => {
      const code = error instanceof ClusterError ? error.code : undefined;
      this.ended.set(what, { code, afterMs: world.now - this.changedAt });
    };
    going.then(() => end(), end);
  }

  /** Waits for the first change of a key. */
  watch(key: string): void {
    const body = { op: "watch", key, waitMs: 20_000 };
    this.begin(`watch ${key}`, this.client.call({ service: "muster.kv", body, timeoutMs: 25_000 }));
  }

  async ask(body: Json, service = "muster.kv"): Promise<JsonObject> {
    const asking = this.client.call({ service, body });
    return await this.cluster.world.complete(asking, HEARD_MS, "an answer") as JsonObject;
  }

  /** Does what an operator does, and gives what has ended a second later. */
  async after(body: Record<string, Json>): Promise<Record<string, string | undefined>> {
    await this.cluster.world.run(500);
    assertEquals([...this.ended], [], "nothing ends before");
    await this.cluster.operate(body);
    this.changedAt = this.cluster.world.now;
    await this.cluster.world.run(HEARD_MS);
    for (const [what, { afterMs }] of this.ended) assert(afterMs < HEARD_MS, `${what}: ${afterMs}`);
    return Object.fromEntries([...this.ended].map(([what, { code }]) => [what, code]));
  }
}

for (const through of [1, WITHOUT_COPY]) {
  Deno.test(`what a role allows no more ends, and the rest goes on, at member ${through}`, async () => {
    const { program } = await Program.with(["see", "read:*", "call:*"], through);
    const { cluster, client } = program;
    for (const { node } of cluster.running) {
      for (const service of ["slow", "other"]) node.handle(service, () => new Promise(() => {}));
    }
    await cluster.world.run(500);
    for (const key of ["a", "b"]) program.watch(key);
    for (const service of ["slow", "other"]) {
      program.begin(`call ${service}`, client.call({ service, body: null, timeoutMs: 25_000 }));
    }
    const events = client.stream({ type: "watch" });
    await cluster.world.complete(events.next(), HEARD_MS, "who is here");
    program.begin("members", events.next());
    const rules = ["read:b", "call:other"];
    assertEquals(await program.after({ op: "role-put", name: "worker", rules }), {
      "watch a": "FORBIDDEN",
      "call slow": "FORBIDDEN",
      "members": "FORBIDDEN",
    });
    // What is left is as it was.
    await cluster.world.complete(cluster.member(1).node.kv.put("b", 1), HEARD_MS, "a write");
    await cluster.world.run(100);
    assertEquals(program.ended.get("watch b")?.code, undefined);
  });

  Deno.test(`what goes on under a token ends with it, at member ${through}`, async () => {
    const { program, token } = await Program.with(["see", "read:*"], through);
    program.watch("a");
    const events = program.client.stream({ type: "watch" });
    await program.cluster.world.complete(events.next(), HEARD_MS, "who is here");
    program.begin("members", events.next());
    program.begin("link", program.client.closed);
    assertEquals(await program.after({ op: "token-revoke", id: token }), {
      "watch a": "TOKEN_INVALID",
      "members": "TOKEN_INVALID",
      "link": undefined,
    });
  });
}

Deno.test("what a program may offer no more is withdrawn, and it is told why", async () => {
  const { program } = await Program.with(["offer:*"]);
  const { cluster, client } = program;
  const { world } = cluster;
  const told: Message[] = [];
  const { onMessage } = world;
  world.onMessage = (from, message) => {
    onMessage(from, message);
    if (message.type === "withdraw") told.push(message);
  };
  const offering = client.request({ type: "offer", services: ["a", "b"] }, HEARD_MS);
  await world.complete(offering, HEARD_MS, "an offer");
  const { node } = cluster.member(1);
  const offered = () => node.members.find(({ id }) => id === node.id)?.services;
  assertEquals(offered(), ["a", "b"]);
  await program.after({ op: "role-put", name: "worker", rules: ["offer:b"] });
  assertEquals(offered(), ["b"]);
  assertEquals(told.map(({ services, code }) => [services, code]), [[["a"], "FORBIDDEN"]]);
});

Deno.test("a client that lost the right to operate gets no further line of logs", async () => {
  const { program } = await Program.with(["operate"], 1, "admin");
  const body = { op: "logs", waitMs: 10_000 };
  program.begin("logs", program.client.call({ service: "muster.serving", body }));
  const rules = ["see", "read:*"];
  const ended = await program.after({ op: "role-put", name: "worker", rules });
  assertEquals(ended, { logs: "FORBIDDEN" });
});

Deno.test("a watch carries workers' log lines only to a client that may operate", async () => {
  const { program } = await Program.with(["see", "operate"], 1, "admin");
  const { cluster, client } = program;
  const { events } = (cluster.member(1).node as RunningNode).life;
  const watch = client.stream({ type: "watch" });
  const next = async () => (await cluster.world.complete(watch.next(), HEARD_MS, "an event")).value;
  const line = { event: "line", program: "mail", worker: 1, text: "private" } as const;
  await next();
  events.emit(line);
  assertEquals((await next())?.["event"], "line");
  await program.after({ op: "role-put", name: "worker", rules: ["see"] });
  events.emit(line);
  events.emit({ event: "warning", code: "TIMEOUT", message: "public" });
  assertEquals((await next())?.["event"], "warning");
});

Deno.test("a lock goes to the next when its holder may hold it no more", async () => {
  const { program, token } = await Program.with(["lock:*"], WITHOUT_COPY);
  const { cluster } = program;
  const { node } = cluster.member(1);
  const leaseFor = async (name: string) => {
    const granted = await program.ask({
      op: "apply",
      command: { type: "lease-grant", ttlMs: 60_000 },
    });
    const { lease } = granted["result"] as { lease: number };
    const command = { type: "lock-acquire", name, lease };
    const { result } = await program.ask({ op: "apply", command });
    assertEquals((result as JsonObject)["state"], "held");
  };
  await leaseFor("a");
  await leaseFor("b");
  for (const name of ["a", "b"]) program.begin(name, node.lock(name));
  const rules = ["lock:b"];
  assertEquals(await program.after({ op: "role-put", name: "worker", rules }), { a: undefined });
  program.ended.clear();
  // With the token all that it held ends.
  assertEquals(await program.after({ op: "token-revoke", id: token }), { b: undefined });
});

Deno.test("only clients that may see the members learn where the master is", async () => {
  const { program } = await Program.with(["see", "read:*"], WITHOUT_COPY);
  const { cluster } = program;
  const { address } = cluster.member(1).node;
  const get = { op: "get", key: "a" };
  assertEquals((await program.ask(get))["master"], address);
  await cluster.operate({ op: "role-put", name: "worker", rules: ["read:*"] });
  await cluster.world.run(HEARD_MS);
  assertEquals("master" in await program.ask(get), false);
});
