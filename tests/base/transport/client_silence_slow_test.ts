import { assertEquals } from "@std/assert";
import { parseAddress } from "../../../lib/base/core/mod.ts";
import type { Node } from "../../../lib/mod.ts";
import { LocalCluster } from "../../support/local_cluster.ts";
import { frame } from "../../support/feed.ts";
import { poll } from "../../support/polling.ts";
import { WireClient } from "../wire/wire_client.ts";

const WAIT = { timeoutMs: 20_000, pollMs: 50 };

const greet = (node: Node) =>
  WireClient.greet(parseAddress(node.address).port, { capabilities: ["streams"] });

Deno.test("a group passes over a silent subscriber, which loses nothing by that", async () => {
  await using cluster = new LocalCluster();
  const [a, b] = await cluster.start("a", "b") as [Node, Node];
  using silent = await greet(a);
  const body = { pattern: "news", group: "readers" };
  const request = { service: "muster.subscribe", stream: true, timeoutMs: 120_000, idleMs: 0 };
  assertEquals((await silent.ask({ type: "call", id: 1, ...request, body }))?.["type"], "chunk");
  const seen = new Set<unknown>();
  await b.subscribe("news", (event) => void seen.add(event), { group: "readers" });
  let published = 0;
  /** Whether the other subscriber gets two events in a row from that publisher. */
  const getsBoth = async (publisher: Node) => {
    const pair = [published++, published++];
    for (const event of pair) await publisher.publishAndWait("news", event);
    await a.call("sync", null, { node: b.id });
    return pair.every((event) => seen.has(event));
  };
  b.handle("sync", () => null);
  for (const node of [a, b]) await poll("it is passed over", () => getsBoth(node), WAIT);
  for (const node of [a, b]) {
    await poll("it is back", async () => {
      await silent.send({ type: "pong" });
      return !await getsBoth(node);
    }, WAIT);
  }
  while (seen.size < published) {
    const chunk = (await silent.receive())?.["body"] as { bodies: number[] }[];
    for (const event of chunk.flatMap(({ bodies }) => bodies)) seen.add(event);
  }
  assertEquals(seen, new Set(Array(published).keys()));
});

Deno.test("a node shows that it is alive while a client's frame arrives slowly", async () => {
  await using cluster = new LocalCluster();
  using client = await greet(await cluster.found());
  const bytes = frame(JSON.stringify({ type: "status", padding: "x".repeat(100_000) }));
  let type: unknown;
  void client.next().then((message) => type = message?.["type"]);
  let sent = 0;
  await poll("the node sends something", async () => {
    await client.write(bytes.subarray(sent, ++sent));
    return type !== undefined;
  }, WAIT);
  assertEquals(type, "pong");
});
