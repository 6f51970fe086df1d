import { assertEquals } from "@std/assert";
import { connect, type Json } from "../../../lib/mod.ts";
import { eventually } from "../../support/eventually.ts";
import { LocalCluster } from "../../support/local_cluster.ts";

Deno.test("calls from another member wait for an offering client by priority", async () => {
  await using cluster = new LocalCluster();
  const serving = await cluster.found();
  const calling = await cluster.join(serving);
  await using client = await connect({ clusterip: [serving.address] });
  const gate = Promise.withResolvers<void>();
  const ran: Json[] = [];
  const work = (body: Json) => gate.promise.then(() => void ran.push(body));
  await client.offer({ work }, { concurrency: 1 });
  await eventually(
    "it is offered",
    () => calling.members.some(({ services }) => services.includes("work")),
  );
  const priorities = { running: 1, low: 49, usual: undefined, high: 51, later: 51, top: 100 };
  const calls = Object.entries(priorities).map(([name, priority]) =>
    calling.call("work", name, { timeoutMs: 30_000, ...{ meta: { priority } } })
  );
  // It travels behind them on the same connection.
  await calling.call("echo", null, { node: serving.id, timeoutMs: 30_000 });
  gate.resolve();
  await Promise.all(calls);
  assertEquals(ran, ["running", "top", "high", "later", "usual", "low"]);
});

Deno.test("a meta.priority of any type reaches the handler unchanged", async () => {
  await using cluster = new LocalCluster();
  const node = await cluster.found();
  const gate = Promise.withResolvers<void>();
  const seen: unknown[] = [];
  node.handle("work", async (_, context) => {
    await gate.promise;
    seen.push((context as { meta?: { priority?: Json } }).meta?.priority);
  }, { concurrency: 1 });
  await using client = await connect({ clusterip: [node.address] });
  const values = [0, "high", "90", 101, -1, 99.5, null, true, [100], { level: 100 }];
  const calls = values.map((priority) =>
    client.call("work", null, { timeoutMs: 30_000, ...{ meta: { priority } } })
  );
  await client.call("echo", null, { timeoutMs: 30_000 });
  gate.resolve();
  await Promise.all(calls);
  assertEquals(seen, values);
});
