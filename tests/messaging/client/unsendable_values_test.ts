import { assertEquals, assertRejects } from "@std/assert";
import { ClusterError, connect, type Json } from "../../../lib/mod.ts";
import { LocalCluster } from "../../support/local_cluster.ts";

Deno.test("what JSON cannot carry is an error for members and clients, and never null", async () => {
  await using cluster = new LocalCluster();
  const node = await cluster.found();
  await using client = await connect(node.address);
  let value: Json = null;
  node.handle("member", () => value);
  await client.offer({ offered: () => value });
  const values = { NaN, "-Infinity": { deep: [-Infinity] }, BigInt: 2n ** 64n };
  for (const [name, unsendable] of Object.entries(values)) {
    value = unsendable as Json;
    for (const sender of [node, client]) {
      const sends = [
        () => sender.call("echo", value),
        () => sender.call("member"),
        () => sender.call("offered"),
        () => sender.kv.put("key", value),
        () => sender.kv.compareAndSet("key", { absent: true }, value),
        () => sender.kv.transaction({ then: [{ type: "put", key: "key", value }] }),
      ];
      for (const send of sends) await assertRejects(send, ClusterError, name);
    }
  }
  assertEquals(await node.kv.get("key"), undefined);
});
