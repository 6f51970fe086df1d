/** Events in each language, checked on the workers of tests/base/streams/languages_slow_test.ts. */
import { assertEquals } from "@std/assert";
import type { Node } from "../../../lib/mod.ts";
import { failureOf, type LocalCluster } from "../../support/local_cluster.ts";

async function subscribe(node: Node, pattern: string) {
  const subscription = await node.subscribe(pattern, { signal: AbortSignal.timeout(30_000) });
  return subscription[Symbol.asyncIterator]();
}

/** `announce` is subscribed to `in.>`, and publishes what it gets on `out`. */
export async function checkEventWorker(node: Node): Promise<void> {
  const out = await subscribe(node, "out");
  for (const body of [1, "é"]) node.publish("in.a", body);
  for (const body of [1, "é"]) assertEquals((await out.next()).value.body, { topic: "in.a", body });
  assertEquals((await failureOf(node.call("announce", "x".repeat(62_000)))).code, "TOO_LARGE");
}

/** `overhear` returns what its client hears before and after its member leaves. */
export async function checkEventClient(cluster: LocalCluster, node: Node): Promise<void> {
  const member = await cluster.join(node, { voter: false });
  const listening = await subscribe(node, "listening");
  const heard = node.call("overhear", member.address, { timeoutMs: 30_000 });
  await Promise.race([listening.next(), heard]);
  await Promise.all([1, null].map((body) => node.publishAndWait("news.a", body)));
  await member.leave();
  assertEquals(await heard, [1, null, "reconnected", "private"]);
}
