import { assertEquals, assertStringIncludes } from "@std/assert";
import { type JsonObject, parseAddress } from "../../../../lib/base/core/mod.ts";
import type { Node } from "../../../../lib/mod.ts";
import { eventually } from "../../../support/eventually.ts";
import { failureOf, LocalCluster } from "../../../support/local_cluster.ts";
import { SteadyClock } from "../../../support/steady_clock.ts";
import { WireClient } from "../../../base/wire/wire_client.ts";

/** A client of a node that offers services. */
async function offering(node: Node, ...services: string[]): Promise<WireClient> {
  const client = await WireClient.greet(parseAddress(node.address).port);
  assertEquals(await client.ask({ type: "offer", id: 1, services }), { type: "offer", id: 1 });
  return client;
}

/** Answers the next call that comes with that, and gives it. */
async function answerNext(client: WireClient, body: unknown): Promise<JsonObject | undefined> {
  const call = await client.receive();
  await client.send({ type: "reply", id: call?.["id"], body });
  return call;
}

Deno.test("a client serves calls of the whole cluster over its connection, until it closes that", async () => {
  await using cluster = new LocalCluster();
  const [a, b] = await cluster.start("a", "b") as [Node, Node];
  const client = await offering(a, "sum", "double");
  const isOffered = () => b.members.some(({ services }) => services.includes("sum"));
  await eventually("b knows of it", isOffered, [b]);
  const sum = b.call("sum", [1, 2]);
  const call = await answerNext(client, 3);
  assertEquals([call?.["type"], call?.["service"], call?.["body"]], ["call", "sum", [1, 2]]);
  assertEquals(await sum, 3);
  const lost = failureOf(a.call("double", 2));
  await client.receive();
  client.conn.close();
  const { code, details } = await lost;
  assertEquals([code, details?.["outcome"]], ["WORKER_LOST", "unknown"]);
  await eventually("b knows that it is gone", () => !isOffered(), [b]);
});

Deno.test("clients that offer one service share its calls and one queue; who is busy gets no more", async () => {
  await using cluster = new LocalCluster();
  const a = await cluster.found();
  using first = await offering(a, "work");
  const calls = ["one", "two", "three"].map((body) => a.call("work", body));
  const one = await first.receive();
  assertEquals(one?.["body"], "one");
  // The next waits until somebody has time: another client, here.
  using second = await offering(a, "work");
  const two = await answerNext(second, "by the second");
  const three = await answerNext(second, "again");
  assertEquals([two?.["body"], three?.["body"]], ["two", "three"]);
  await first.send({ type: "reply", id: one?.["id"], body: "by the first" });
  assertEquals(await Promise.all(calls), ["by the first", "by the second", "again"]);
  const late = await failureOf(a.call("work", "four", { timeoutMs: 50 }));
  assertEquals(late.code, "TIMEOUT");
});

Deno.test("withdraw is answered after the client's last pending reply", async () => {
  await using cluster = new LocalCluster();
  const a = await cluster.found();
  using client = await offering(a, "work");
  const call = a.call("work", 1);
  const { id } = await client.receive() ?? {};
  await client.send({ type: "withdraw", id: 2 });
  await eventually("nobody offers it", () => a.members[0]?.services.length === 0, [a]);
  await client.send({ type: "reply", id, body: "done" });
  assertEquals(await call, "done");
  assertEquals(await client.receive(), { type: "withdraw", id: 2 });
  assertEquals((await failureOf(a.call("work", null, { timeoutMs: 1 }))).code, "UNAVAILABLE");
});

Deno.test("an offer that makes no sense is refused whole", async () => {
  await using cluster = new LocalCluster();
  const a = await cluster.found();
  a.handle("taken", () => 1);
  using client = await offering(a, "mine");
  const table: [offer: JsonObject, words: string][] = [
    [{}, "services"],
    [{ services: [] }, "services"],
    [{ services: ["free", "taken"] }, "taken"],
    [{ services: ["muster.kv"] }, "muster.kv"],
    [{ services: ["x"], concurrency: 8 }, "concurrency"],
  ];
  for (const [offer, words] of table) {
    const refused = await client.ask({ type: "offer", id: 7, ...offer });
    assertEquals([refused?.["id"], refused?.["code"]], [7, "BAD_REQUEST"]);
    assertStringIncludes(String(refused?.["message"]), words);
  }
  assertEquals(a.members[0]?.services.toSorted(), ["mine", "taken"]);
});

Deno.test("a silent client gets no calls while another offers its service", async () => {
  const clock = new SteadyClock();
  await using cluster = new LocalCluster(clock);
  const [a, b] = await cluster.start("a", "b") as [Node, Node];
  using moving = await WireClient.greet(parseAddress(a.address).port, {
    capabilities: ["streams"],
  });
  await moving.ask({ type: "offer", id: 1, services: ["moved"] });
  using silent = await offering(a, "both");
  using alone = await offering(a, "only");
  b.handle("both", () => "from b");
  const offers = (service: string) =>
    b.members.some(({ id, services }) => id === a.id && services.includes(service));
  await eventually("b knows of the offers", () => offers("both") && offers("only"), [b]);
  await clock.fastForward(
    eventually("the silent client is passed over", () => !offers("both"), [b]),
  );
  assertEquals(await a.call("both"), "from b");
  // A library that lost its connection offers again elsewhere, and the call waits for that.
  const moved = a.call("moved", null, { timeoutMs: 15_000 });
  b.handle("moved", () => "moved to b");
  assertEquals(await moved, "moved to b");
  const only = a.call("only");
  await answerNext(alone, "it may only have been busy");
  assertEquals(await only, "it may only have been busy");
  await silent.send({ type: "pong" });
  await eventually("it is back", () => offers("both"), [b]);
});
