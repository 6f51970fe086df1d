/**
 * What the client library of every language must do. Each language has a driver in `library/`. It
 * takes addresses as arguments, reads lines `{id, do, arguments}`, runs them concurrently, and
 * prints `{id, result}` or `{id, error}`.
 *
 * | do | arguments | result |
 * | --- | --- | --- |
 * | call | service, body | the reply |
 * | call-with | service, options | the reply |
 * | get | key | `{value, modRevision}` or null |
 * | put | key, value, lease? | the revision |
 * | delete | key | the count |
 * | delete-prefix | prefix | the count |
 * | list | prefix | all keys |
 * | cas | key, modRevision, value | whether it wrote |
 * | transaction | key, expected value, value | whether it wrote |
 * | changes | prefix, fromRevision, count | `[type, key, value]` for each |
 * | lease | ttlMs | the id |
 * | revoke | id | |
 * | lock | name, ttlMs, waitMs? (0: do not wait) | `{token, lease}` |
 * | lost | name | once the library reports the loss |
 * | freeze | name | stops its process; once resumed, whether the lock's signal says "lost" |
 * | unlock | name | |
 * | unsendable | "nan" or "huge" | puts such a value at the key "unsendable" |
 * | close | | |
 *
 * @module
 */
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { createServer } from "node:tls";
import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import type { Json, JsonObject, Node } from "../../lib/mod.ts";
import { eventually } from "../support/eventually.ts";
import { inFolder } from "../support/in_folder.ts";
import { deadAddress, failureOf, LocalCluster } from "../support/local_cluster.ts";
import { until } from "../support/polling.ts";
import { memberCredentials, testAuthority } from "../support/secured_members.ts";
import type { ClientProgram } from "../support/clients/client_program.ts";
import { lossyProxy } from "./lossy_proxy.ts";
import { foundSecured, tokenFor } from "./secured_node.ts";

/** What a case works with. */
export interface LibraryFixture {
  /** A one-node cluster and a driver connected to it, shared by the cases. */
  readonly node: Node;
  readonly client: ClientProgram;
  /** Starts another driver. */
  start(addresses: string[], env?: Record<string, string>): ClientProgram;
}

/** Longer than any case, so that expiry cannot pass for a release. */
const LONG_TTL_MS = 600_000;
const FAILOVER_TTL_MS = 8_000;
const SHORT_TTL_MS = 3_000;

/** The cases, by name. */
export const LIBRARY_CASES: Record<string, (fixture: LibraryFixture) => Promise<void>> = {
  async "calls return replies and error codes"({ client }) {
    assertEquals(await client.call("echo", { a: [1.5, "é"] }), { a: [1.5, "é"] });
    assertEquals((await failureOf(client.call("nothing"))).code, "UNKNOWN_SERVICE");
  },

  async "keys are written, read and deleted"({ client }) {
    for (const value of [null, false, 0, "", { a: ["é"] }]) {
      const revision = await client.do("put", ["key", value]);
      const entry = await client.do("get", ["key"]) as JsonObject;
      assertEquals([entry["value"], entry["modRevision"]], [value, revision]);
    }
    assertEquals([await client.do("delete", ["key"]), await client.do("delete", ["key"])], [1, 0]);
    assertEquals(await client.do("get", ["key"]), null);
  },

  async "a list and a watch span several pages"({ client, node }) {
    const keys = Array.from({ length: 1_100 }, (_, index) => `many/${1_000 + index}`);
    const { revision } = await node.kv.put("mark", 0);
    await Promise.all(keys.map((key) => node.kv.put(key, "x".repeat(1_000))));
    assertEquals(await client.do("list", ["many/"]), keys);
    const changes = await client.do("changes", ["many/", revision, keys.length]) as Json[][];
    assertEquals(changes.map(([, key]) => key).sort(), keys);
  },

  async "one of several concurrent conditional writes wins"({ client }) {
    const winners = async (operation: string, expected: Json, value: Json) => {
      const tries = Array.from(
        { length: 20 },
        () => client.do(operation, ["one", expected, value]),
      );
      return (await Promise.all(tries)).filter(Boolean).length;
    };
    assertEquals(await winners("cas", 0, "a"), 1);
    assertEquals(await winners("transaction", "a", "b"), 1);
  },

  async "NaN and a huge integer are errors"({ client }) {
    for (const kind of ["nan", "huge"]) await failureOf(client.do("unsendable", [kind]));
    assertEquals(await client.do("get", ["unsendable"]), null);
  },

  async "an unknown option, an empty key and deleting every key are errors"({ client, node }) {
    await node.kv.put("spared", 1);
    await client.do("call-with", ["echo", { key: "a" }]);
    const mistakes: [string, Json[], string][] = [
      ["call-with", ["echo", { idempotant: true }], "idempotant"],
      ["put", ["", 1], "must not be empty"],
      ["delete-prefix", [""], "every key"],
    ];
    for (const [operation, given, part] of mistakes) {
      assertStringIncludes((await failureOf(client.do(operation, given))).message, part);
    }
    assertEquals(await client.do("delete-prefix", ["spared"]), 1);
  },

  async "a write whose answer is lost applies once"({ node, start }) {
    await using proxy = await lossyProxy(node.address);
    await using client = start([proxy.address]);
    let isDropped = false;
    proxy.dropNext('"succeeded"').then(() => isDropped = true);
    assertEquals(await client.do("cas", ["once", 0, 1]), true);
    assertEquals([isDropped, (await node.kv.get("once"))?.version], [true, 1]);
  },

  async "a silent member is given up, and one with a slow handler is not"({ node, start }) {
    await using proxy = await lossyProxy(node.address);
    const patient = { MUSTER_TIMEOUT: "25s" };
    await using cutOff = start([proxy.address], patient);
    await using connected = start([node.address], patient);
    const [started, answer] = [Promise.withResolvers<void>(), Promise.withResolvers<Json>()];
    node.handle("unhurried", () => {
      started.resolve();
      return answer.promise;
    });
    const slow = connected.call("unhurried");
    await started.promise;
    await cutOff.call("echo", 1);
    proxy.silence();
    assertEquals((await failureOf(cutOff.call("echo", 2))).code, "UNREACHABLE");
    assertEquals(await cutOff.call("echo", 3), 3);
    answer.resolve("late");
    assertEquals(await slow, "late");
  },

  async "a lease outlives its TTL, and its keys end with it"({ client, node }) {
    const lease = await client.do("lease", [SHORT_TTL_MS]);
    const revision = await client.do("put", ["leased/kept", 1, lease]);
    await outlive(node, SHORT_TTL_MS);
    assertEquals(await client.do("list", ["leased/"]), ["leased/kept"]);
    await client.do("revoke", [lease]);
    const changes = await client.do("changes", ["leased/", revision, 2]) as Json[];
    assertEquals(changes[1], ["delete", "leased/kept", null]);
  },

  async "a lock excludes others, and passes on with a greater token"({ client, node }) {
    await using first = await node.lock("turn");
    assertEquals((await failureOf(lock(client, "turn", LONG_TTL_MS, 0))).code, "LOCKED");
    assertEquals((await failureOf(lock(client, "turn", LONG_TTL_MS, 300))).code, "TIMEOUT");
    const second = lock(client, "turn", LONG_TTL_MS, 30_000);
    await hasWaiter(node, "turn");
    await first.release();
    assert((await second).token > first.token);
    await client.do("unlock", ["turn"]);
    await using _third = await node.lock("turn", { wait: false });
  },

  async "the holder is told when its lock is revoked"({ client, node }) {
    const { lease } = await lock(client, "revoked", SHORT_TTL_MS);
    await apply(node, { type: "lease-revoke", lease });
    await client.do("lost", ["revoked"]);
  },

  async "the holder is told when it cannot reach the cluster"({ start }) {
    await using cluster = new LocalCluster();
    const node = await cluster.found();
    await using client = start([node.address]);
    await lock(client, "cut-off", SHORT_TTL_MS);
    await node.leave();
    await client.do("lost", ["cut-off"]);
  },

  async "closing releases locks"({ node, start }) {
    await using client = start([node.address]);
    await lock(client, "closed", LONG_TTL_MS);
    await client.do("close");
    await using _next = await node.lock("closed", { wait: false });
  },

  async "a watch, a lock, its waiter and writes survive a killed master"({ start }) {
    await using cluster = new LocalCluster();
    const survivor = await cluster.found();
    await cluster.join(survivor);
    const master = await cluster.joinKillable(survivor);
    const hasVoters = (node: Node) =>
      node.members.filter(({ role }) => role === "voter").length === 2;
    await eventually("three nodes vote", () => cluster.nodes.every(hasVoters));
    await survivor.call("muster.transfer", { to: master.id }, { node: survivor.id });
    await eventually("the master has changed", () => survivor.master === master.id);

    // The holder has to discover the other members.
    await using holder = start([master.address]);
    await using waiter = start([master.address, survivor.address]);
    const held = await lock(holder, "job", FAILOVER_TTL_MS);
    const next = lock(waiter, "job", LONG_TTL_MS);
    await hasWaiter(survivor, "job");
    const values = Array.from({ length: 40 }, (_, index) => index);
    const revision = await holder.do("put", ["count", 0]);
    const changes = waiter.do("changes", ["count", revision, values.length]);
    for (const value of values.slice(1)) {
      const written = holder.do("transaction", ["count", value - 1, value]);
      if (value === values.length / 2) await cluster.crash(master);
      assertEquals(await written, true);
    }
    assertEquals(await changes, values.map((value) => ["put", "count", value]));
    await outlive(survivor, FAILOVER_TTL_MS);
    assertEquals((await lockReport(survivor, "job"))?.token, held.token);
    await holder.do("unlock", ["job"]);
    assert((await next).token > held.token);
  },

  async "a token reaches neither an impostor nor, if it is an admin's, a non-voter"({ start }) {
    const real = await testAuthority();
    const fake = await testAuthority(real.cluster);
    const isShown = async (letter: string, signer: typeof real, kind: string) => {
      const options = { kind: kind as "node" };
      const { chain, key } = await memberCredentials(signer, real.cluster, options);
      let heard = "";
      const cert = signer === real ? chain : chain + real.certificate;
      const server = createServer({ cert, key }, (socket) => {
        socket.on("error", () => {}).on("data", (data) => {
          heard += data;
          const refusal =
            '{"type":"refuse","code":"TOKEN_INVALID","message":"no","retryable":false}';
          socket.end(String.fromCharCode(0, 0, 0, refusal.length) + refusal);
        });
      });
      await once(server.listen(0, "127.0.0.1"), "listening");
      const secret = "5".repeat(40);
      {
        const MUSTER_TOKEN = `muster-1-${real.pin}-${letter}0123456789-${secret}`;
        const { port } = server.address() as AddressInfo;
        await using client = start([`127.0.0.1:${port}`], { MUSTER_TOKEN });
        await assertRejects(() => client.call("echo"));
      }
      await once(server.close(), "close");
      return heard.includes(secret);
    };
    assertEquals(await isShown("c", real, "node"), true);
    assertEquals(await isShown("c", fake, "voter"), false);
    assertEquals(await isShown("a", real, "node"), false);
    assertEquals(await isShown("c", real, "no-member"), false);
  },

  async "MUSTER_TIMEOUT is the default timeout, and MUSTER_CONTEXT=none uses no token"(
    { node, start },
  ) {
    node.handle("remaining", (_body, { deadline }) => deadline - performance.now());
    const env = { MUSTER_TIMEOUT: "9m60s", MUSTER_CONTEXT: "none", MUSTER_TOKEN: "unused" };
    await using client = start([node.address], env);
    assertEquals(Math.round(await client.call("remaining") as number / 60_000), 10);
  },

  "a token alone is enough, from the environment, a file or a login": ({ start }) =>
    inFolder(async (directory) => {
      await using cluster = new LocalCluster();
      const [node, other] = [await foundSecured(cluster), await foundSecured(cluster)];
      const token = await tokenFor(node);
      const addresses = [deadAddress(), other.address, node.address];
      await Deno.writeTextFile(`${directory}/token`, `${token}\n`);
      const stale = { addresses, token: "replaced by a given one" };
      const logins = JSON.stringify({ contexts: { prod: { addresses, token }, stale } });
      await Deno.writeTextFile(`${directory}/muster.contexts.json`, logins);
      const use = async (env: Record<string, string>) => {
        await using client = start([], env);
        await lock(client, "secured", LONG_TTL_MS);
        await client.do("unlock", ["secured"]);
      };
      await use({ MUSTER_CLUSTERIP: addresses.join(), MUSTER_TOKEN: `@${directory}/token` });
      await use({ MUSTER_CONTEXT: "prod", XDG_CONFIG_HOME: directory });
      await use({ MUSTER_CONTEXT: "stale", XDG_CONFIG_HOME: directory, MUSTER_TOKEN: token });

      // The node would accept this secret: only the client's check of the pin can refuse it.
      const MUSTER_CLUSTERIP = node.address;
      const wrongPin = token.replace(/[0-9a-f]{64}/, "0".repeat(64));
      await assertRejects(() => use({ MUSTER_CLUSTERIP, MUSTER_TOKEN: wrongPin }));

      await node.call("muster.security", { op: "ca-rotate", overMs: 0, isStolen: false });
      await until(async () => {
        const status = await node.call("muster.security", { op: "ca-status" }) as JsonObject;
        return (status["authorities"] as Json[]).length === 1;
      });
      for (const MUSTER_TOKEN of [token, await tokenFor(node)]) {
        await use({ MUSTER_CLUSTERIP, MUSTER_TOKEN });
      }
    }),
};

async function lock(client: ClientProgram, name: string, ...ttlAndWaitMs: number[]) {
  return await client.do("lock", [name, ...ttlAndWaitMs]) as { token: number; lease: number };
}

async function apply(node: Node, command: JsonObject) {
  const answer = await node.call("muster.kv", { op: "apply", command } as Json);
  return (answer as { result: JsonObject }).result;
}

/** Waits until the cluster would have ended a lease with this TTL that nobody renewed. */
async function outlive(node: Node, ttlMs: number) {
  const { lease } = await apply(node, { type: "lease-grant", ttlMs: ttlMs + 200 });
  await node.kv.put("unrenewed", null, { lease: lease as number });
  for await (const _deleted of node.kv.watch("unrenewed")) return;
}

async function lockReport(node: Node, prefix: string) {
  const report = await node.call("muster.locks", { op: "locks", prefix });
  return (report as { locks: { token: number; waiters: Json[] }[] }).locks[0];
}

function hasWaiter(node: Node, name: string) {
  return until(async () => (await lockReport(node, name))?.waiters.length === 1);
}
