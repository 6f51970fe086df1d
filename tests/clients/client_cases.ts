import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { FRAME_BYTES } from "../../lib/base/core/mod.ts";
import { type ClusterError, join, type Json, type JsonObject, type Node } from "../../lib/mod.ts";
import { eventually } from "../support/eventually.ts";
import { deadAddress, failureOf, LocalCluster } from "../support/local_cluster.ts";
import { ClientProgram } from "../support/clients/client_program.ts";
import { HungMember } from "./hung_member.ts";
import type { Language } from "../support/clients/language.ts";
import { checkClientVersions } from "./version_cases.ts";
import { WatchedMember, WELCOME } from "./watched_member.ts";
import { SlowService } from "../support/slow_service.ts";

/** What a client has to do with one member that stays. */
export const CLIENT_CASES: Readonly<
  Record<string, (client: ClientProgram, node: Node) => Promise<void>>
> = {
  "a call gets its answer, whatever text is in it": async (client) => {
    const body = [null, 1.5, "h\u00e9llo \u{1f3bb}\n\u2028\u0000 \ud83c", { a: [{}] }];
    assertEquals(await client.call("echo", body), body);
    assertEquals(await client.call("echo"), null);
  },

  "a body of most of a frame passes, and of a longer one the caller hears": async (client) => {
    const body = "\u00e9".repeat(FRAME_BYTES / 2 - 100);
    assertEquals(await client.call("echo", body) === body, true);
    const error = await failureOf(client.call("echo", "x".repeat(FRAME_BYTES)));
    assertEquals(error.code, "TOO_LARGE");
    assertEquals(await client.call("echo", 1), 1);
  },

  "an error arrives as the handler made it, and nobody knows whether that ran": async (
    client,
    node,
  ) => {
    const details = { item: "cake" };
    using _sold = offer(node, "sold", () => {
      throw Object.assign(new Error("no cake"), { code: "SOLD_OUT", retryable: true, details });
    });
    const error = await failureOf(client.call("sold"));
    assertEquals([error.code, isUnstarted(error)], ["HANDLER_FAILED", false]);
    assertStringIncludes(error.message, "no cake");
  },

  "of what was refused it says that nothing has run": async (client) => {
    const error = await failureOf(client.call("nothing"));
    assertEquals([error.code, isUnstarted(error)], ["UNKNOWN_SERVICE", true]);
    const unknown = await failureOf(client.call("echo", null, { node: "nobody" }));
    assertEquals(unknown.code, "UNKNOWN_MEMBER");
  },

  "many calls at once each get their own answer": async (client) => {
    const bodies = Array.from({ length: 300 }, (_, number) => ({ number }));
    const options = { timeoutMs: 20_000 };
    assertEquals(
      await Promise.all(bodies.map((body) => client.call("echo", body, options))),
      bodies,
    );
  },

  "a call ends at its deadline, with an unknown outcome, and its handler is told": async (
    client,
    node,
  ) => {
    using slow = new SlowService(node, "slow");
    const error = await failureOf(client.call("slow", null, { timeoutMs: 1_000 }));
    assertEquals([error.code, error.details], ["TIMEOUT", { outcome: "unknown" }]);
    await slow.isTold;
  },

  "a call that its caller interrupts is given up": async (client, node) => {
    using slow = new SlowService(node, "slow");
    const error = failureOf(client.callInterrupted("slow"));
    await slow.isCalled;
    client.interrupt();
    assertEquals((await error).code, "CANCELLED");
    await slow.isTold;
  },

  "it offers services, and withdraws them once their calls are answered": async (client, node) => {
    const serving = client.do("serve", [["same", "ask", "wait"], 3]);
    const offers = (service: string) => node.members[0]?.services.includes(service) === true;
    await eventually("it offers them", () => offers("wait"), [node]);
    const bodies = Array.from({ length: 50 }, (_, number) => ({ number }));
    assertEquals(await Promise.all(bodies.map((body) => node.call("same", body))), bodies);
    assertEquals(await node.call("ask", { service: "echo", body: [1] }), [1]);
    using _traced = offer(node, "traced", (_body, context) => context.traceparent ?? null);
    const traceparent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
    assertEquals(await node.call("ask", { service: "traced" }, { traceparent }), traceparent);
    assertEquals(await node.call("ask", { service: "traced" }), null);
    // It is told that nobody waits, and goes on to serve.
    const heard = await node.call("wait", null, { timeoutMs: 50 }).catch(({ code }) => code);
    // The handler answers at its own deadline, and a busy node may read that before its timer runs.
    assert(heard === true || heard === "TIMEOUT", String(heard));
    using slow = new SlowService(node, "slow");
    const asked = node.call("ask", { service: "slow" });
    await slow.isCalled;
    // A call of its own ends, too.
    const own = failureOf(client.callCancelled("slow"));
    await eventually("both are there", () => slow.calls === 2, [node]);
    await client.cancel();
    assertEquals((await own).code, "CANCELLED");
    await eventually("it is withdrawn", () => !offers("wait"), [node]);
    slow.answer("in the end");
    assertEquals(await asked, "in the end");
    assertEquals(await serving, null);
  },

  "it reads and writes the shared state": async (client) => {
    const put = { type: "put", key: "clients/a", value: { n: 1 } };
    const { revision } = await client.do("kv", ["apply"], { command: put }) as JsonObject;
    const found = await client.do("kv", ["get"], { key: "clients/a" }) as JsonObject;
    const { entry } = found["result"] as { entry: JsonObject };
    assertEquals([entry["value"], entry["modRevision"]], [{ n: 1 }, revision]);
    const command = { type: "put" };
    assertEquals((await failureOf(client.do("kv", ["apply"], { command }))).code, "BAD_REQUEST");
  },

  "a command that it has numbered is done once, however often it sends it": async (client) => {
    const apply = (command: JsonObject) =>
      client.do("kv", ["apply"], { command: command as Json }) as Promise<JsonObject>;
    const { result } = await apply({ type: "session-open", ttlMs: 60_000 });
    const { session = 0 } = result as JsonObject;
    const put = { type: "put", key: "clients/once", value: 1, session, acknowledged: 1 };
    const done = await apply({ ...put, sequence: 1 });
    assertEquals(await apply({ ...put, sequence: 1 }), done);
    await apply({ ...put, sequence: 2, acknowledged: 2 });
    assertEquals((await failureOf(apply({ ...put, sequence: 1 }))).code, "STALE_SEQUENCE");
  },

  "it hears of changes in the shared state": async (client, node) => {
    const since = (await node.kv.put("clients/b", 0)).revision + 1;
    const watched = { prefix: "clients/", fromRevision: since, waitMs: 10_000 };
    const watch = client.do("kv", ["watch"], watched);
    await node.kv.put("clients/b", 1);
    const { events } = await watch as { events: JsonObject[] };
    assertEquals(events.map(({ key, value }) => [key, value]), [["clients/b", 1]]);
  },

  "it knows the members, and hears what happens": async (client, node) => {
    const members = await client.do("members") as JsonObject[];
    assertEquals(members.map(({ id }) => id), [node.id]);
    let isHeard = false;
    const heard = client.do("watch", [2]).finally(() => isHeard = true);
    while (!isHeard) {
      await using _visitor = await join({ port: 0, clusterip: [node.address] });
    }
    const [first, event] = await heard as JsonObject[];
    assertEquals([first?.["type"], event?.["type"], event?.["event"]], [
      "watch",
      "event",
      "member",
    ]);
  },
};

/** What a client has to do when members come and go. */
export const FAILOVER_CASES: Readonly<Record<string, (language: Language) => Promise<void>>> = {
  "it goes through the first address that answers": async (language) => {
    await using cluster = new LocalCluster();
    const { address } = await cluster.found({ name: "ada" });
    await using client = new ClientProgram(language, [deadAddress(), address]);
    assertEquals((await client.call("info") as JsonObject)["name"], "ada");
  },

  "it uses only nodes that are at most one release behind": checkClientVersions,

  "of a member that hangs one call has no answer, and the next goes through another": async (
    language,
  ) => {
    await using cluster = new LocalCluster();
    const { address, cluster: id } = await cluster.found();
    await using hangs = new HungMember({ ...WELCOME, cluster: id });
    await using client = new ClientProgram(language, [hangs.address, address]);
    const error = await failureOf(client.call("echo", 1, { timeoutMs: 2_100 }));
    assertEquals([error.code, error.details], ["TIMEOUT", { outcome: "unknown" }]);
    assertEquals(await client.call("echo", 2), 2);
  },

  "when nobody answers it says whom it asked, and that nothing has run": async (language) => {
    const addresses = [deadAddress(), deadAddress()];
    await using client = new ClientProgram(language, addresses);
    const error = await failureOf(client.call("echo"));
    assertEquals([error.code, error.retryable, isUnstarted(error)], ["NO_CLUSTER", true, true]);
    for (const address of addresses) assertStringIncludes(error.message, address);
  },

  "a call under way when its member is lost is not made again; the next goes to another": async (
    language,
  ) => {
    await using cluster = new LocalCluster();
    const stays = await cluster.found({ name: "stays" });
    const goes = await cluster.joinKillable(stays, { name: "goes" });
    await cluster.settled();
    using slow = new SlowService(stays, "slow");
    await using client = new ClientProgram(language, [goes.address, stays.address]);
    const lost = failureOf(client.call("slow", null, { timeoutMs: 20_000 }));
    await slow.isCalled;
    await cluster.crash(goes);
    const { code, details } = await lost;
    assertEquals([code, details], ["UNREACHABLE", { outcome: "unknown" }]);
    assertEquals((await client.call("info") as JsonObject)["name"], "stays");
    assertEquals(slow.calls, 1);
  },

  "a secured cluster is used with a token, which nobody but its members is shown": async (
    language,
  ) => {
    const tokens = Promise.withResolvers<{ readonly admin: string }>();
    const founding = { secure: true, makeMasterOnError: true, onTokens: tokens.resolve };
    await using node = await join({ port: 0, clusterip: [], profile: "local", ...founding });
    await using other = await join({ port: 0, clusterip: [], profile: "local", ...founding });
    const authority = await Deno.makeTempFile({ suffix: ".pem" });
    const { authorities } = await node.call("muster.security", { op: "ca-status" }) as {
      authorities: { certificate: string }[];
    };
    await Deno.writeTextFile(authority, authorities.map((each) => each.certificate).join("\n"));
    const env = { ...language.env, TOKEN: (await tokens.promise).admin, AUTHORITY: authority };
    await using client = new ClientProgram({ ...language, env }, [other.address, node.address]);
    const bodies = Array.from({ length: 50 }, (_, number) => ({ number }));
    assertEquals(await Promise.all(bodies.map((body) => client.call("echo", body))), bodies);
    assertEquals((await client.call("info") as JsonObject)["id"], node.id);
    await Deno.remove(authority);
  },

  "who watches a member that is lost hears of it": async (language) => {
    await using member = new WatchedMember(1);
    await using client = new ClientProgram(language, [member.address]);
    const lost = failureOf(client.do("watch", [100]));
    await member.hasToldAll;
    member.hangUp();
    assertEquals((await lost).code, "UNREACHABLE");
  },

  "what it offers it offers through another member when its own leaves, or is killed": async (
    language,
  ) => {
    await using cluster = new LocalCluster();
    const stays = await cluster.found({ name: "stays" });
    const leaves = await cluster.join(stays, { name: "leaves" });
    const dies = await cluster.joinKillable(stays, { name: "dies" });
    await cluster.settled();
    const addresses = [leaves.address, dies.address, stays.address];
    await using client = new ClientProgram(language, addresses);
    const serving = client.do("serve", [["same", "ask"], 4]);
    const offers = (name: string) =>
      stays.members.some((member) => member.name === name && member.services.includes("same"));
    await eventually("it is offered", () => offers("leaves"), [stays]);
    using slow = new SlowService(stays, "slow");
    const asked = stays.call("ask", { service: "slow" }, { timeoutMs: 20_000 });
    await slow.isCalled;
    const left = leaves.leave();
    await eventually("it is offered through the next", () => offers("dies"), [stays], 10_000);
    assertEquals(await stays.call("same", 1), 1);
    slow.answer("in the end");
    assertEquals(await asked, "in the end");
    await left;
    await cluster.crash(dies);
    await eventually("it is offered through the last", () => offers("stays"), [stays], 10_000);
    assertEquals(await stays.call("same", 2), 2);
    await client.cancel();
    assertEquals(await serving, null);
    const gone = await failureOf(stays.call("same", null, { timeoutMs: 1 }));
    assertEquals([gone.code, gone.retryable], ["UNAVAILABLE", true]);
  },

  "of a member that leaves it gets its answers, and goes on through another": async (language) => {
    await using cluster = new LocalCluster();
    const stays = await cluster.found({ name: "stays" });
    const leaves = await cluster.join(stays, { name: "leaves" });
    await cluster.settled();
    using _where = offer(stays, "where", () => "stays");
    using slow = new SlowService(stays, "slow");
    await using client = new ClientProgram(language, [leaves.address, stays.address]);
    const answer = client.call("slow", null, { timeoutMs: 20_000 });
    await slow.isCalled;
    let hasLeft = false;
    const left = leaves.leave().then(() => hasLeft = true);
    for (let call = 0; call < 50; call++) assertEquals(await client.call("where"), "stays");
    slow.answer("in the end");
    assertEquals(await answer, "in the end");
    while (!hasLeft) assertEquals(await client.call("where"), "stays");
    await left;
  },
};

function offer(node: Node, service: string, handler: Parameters<Node["handle"]>[1]): Disposable {
  const withdraw = node.handle(service, handler);
  return { [Symbol.dispose]: withdraw };
}

/** Whether the client says that none of the handler has run. */
function isUnstarted(error: ClusterError): boolean {
  return (error.details as JsonObject | undefined)?.["started"] === false;
}
