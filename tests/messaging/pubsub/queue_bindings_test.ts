import { assertEquals, assertLess, assertMatch } from "@std/assert";
import { parseAddress } from "../../../lib/base/core/mod.ts";
import { connectTo } from "../../../lib/messaging/client/cluster_client.ts";
import { SimulatedCluster } from "../../cli/simulated_cluster.ts";
import { portsOf } from "../../support/simulation/mod.ts";
import { SimCluster } from "../../sim/sim_cluster.ts";
import { failureOf } from "../../support/local_cluster.ts";

Deno.test("bound queues store an event together or not at all, also after a restart", async () => {
  const cluster = await SimulatedCluster.of("secured");
  const publish = (topic: string) => cluster.json(2, "publish", topic, "7", "--wait");
  const ready = async (queue: string) =>
    (await cluster.json(3, "queue", "show", queue)).counts.ready;
  await cluster.ok(2, "publish", "orders.early");
  assertEquals((await publish("orders.new")).jobs, 0);
  await cluster.ok(1, "queue", "create", "all", "--topics", "orders.>,orders.*");
  await cluster.ok(1, "queue", "create", "small", "--topics", "*.new", "--max-jobs", "1");
  await cluster.ok(2, "publish", "orders.paid");
  assertEquals((await publish("orders.new")).jobs, 2);
  assertMatch(
    (await cluster.ask(2, "publish", "orders.new", "--wait")).err,
    /"small" would exceed/,
  );
  assertEquals([await ready("all"), await ready("small")], [2, 1]);
  assertMatch((await cluster.ask(1, "queue", "alter", "all", "--topics", "a..b")).err, /"a..b"/);

  await cluster.stop(1, 2, 3);
  await Promise.all([1, 2, 3].map((machine) => cluster.boot(machine)));
  await cluster.ok(1, "health", "--wait");
  await cluster.ok(1, "queue", "alter", "small", "--topics", "none");
  assertEquals((await publish("orders.new")).jobs, 1);
});

Deno.test("a publisher with a stale view never reports success without storing", async () => {
  const cluster = await SimCluster.of(3, 1, { isDurable: true });
  const { world } = cluster;
  const run = <T>(promise: Promise<T>) => world.complete(promise, 30_000, "a step");
  const { node } = cluster.member(3);
  const { node: other } = cluster.member(2);
  node.publish("t", "unbound");
  await world.run(3_000);
  world.cuts.partition([[1, 2], [3]]);
  await run(other.queue("q").create({ topics: ["t"] }));
  await run(other.queue("full").create({ topics: ["u"], maxJobs: 1 }));
  assertMatch((await run(failureOf(node.publishAndWait("t")))).code, /NO_QUORUM|TIMEOUT/);
  world.cuts.heal();
  await cluster.expectWhole(30_000);
  await world.run(3_000);
  await run(other.queue("q").purge({ state: "ready" }));

  await run(node.publishAndWait("u"));
  for (let number = 0; number < 40; number++) {
    if (number === 20) cluster.member(1).process.kill();
    node.publish("u");
    node.publish("t", number);
    await world.run(2);
  }
  await world.run(5_000);
  const { jobs } = await run(
    other.call<{ jobs: { body: unknown }[] }>("muster.queue", {
      op: "peek",
      queue: "q",
      limit: 100,
    }),
  );
  assertEquals(
    jobs.map(({ body }) => body),
    Array.from({ length: 40 }, (_, body) => ({ topic: "t", body })),
  );
  const metrics = JSON.stringify(await run(node.call("muster.metrics")));
  assertMatch(metrics, /"muster_events_lost_total",40,\{"reason":"queue"/);
});

/** Three voters with a queue that is bound to "bound". */
async function boundCluster() {
  const cluster = await SimCluster.of(3, 1, { isDurable: true });
  const { world } = cluster;
  const run = <T>(promise: Promise<T>) => world.complete(promise, 60_000, "a step");
  await run(cluster.member(1).node.queue("q").create({ topics: ["bound"] }));
  await world.run(1_000);
  const publish = (number: number, topic: string) =>
    cluster.member(number).node.call("muster.publish", { events: [{ topic, body: 1 }] });
  return { cluster, world, run, publish };
}

Deno.test("without a quorum only bound topics fail, also on a member that has just started", async () => {
  const { cluster, world, run, publish } = await boundCluster();
  const check = async (number: number) => {
    await run(publish(number, "free"));
    const { code, details } = await run(failureOf(publish(number, "bound")));
    assertEquals([code, details?.["outcome"]], ["NO_QUORUM", undefined]);
    const startedAt = world.now;
    for (let count = 0; count < 20; count++) await run(publish(number, "free"));
    assertLess(world.now - startedAt, 50);
  };
  await cluster.start(4);
  for (const number of [1, 2]) cluster.member(number).process.kill();
  await world.run(25_000);
  await check(4);
  await check(3);
  cluster.member(3).process.kill();
  await cluster.start(3);
  await check(3);
});

Deno.test("a binding that was added just before an outage counts", async () => {
  const { cluster, world, run, publish } = await boundCluster();
  await run(publish(3, "late"));
  await run(cluster.member(1).node.queue("late").create({ topics: ["late"] }));
  for (const number of [1, 2]) cluster.member(number).process.kill();
  assertMatch((await run(failureOf(publish(3, "late")))).code, /NO_QUORUM|TIMEOUT|UNREACHABLE/);
  await world.run(10_000);
  await run(publish(3, "free"));
});

Deno.test("a member that leaves has stored each event that it confirmed", async () => {
  const { cluster, run, publish } = await boundCluster();
  await run(publish(3, "bound"));
  const published = Promise.allSettled(Array.from({ length: 50 }, () => publish(3, "bound")));
  await cluster.leave(3);
  const confirmed = (await run(published)).filter(({ status }) => status === "fulfilled");
  const { counts } = await run(cluster.member(1).node.queue("q").show());
  assertEquals(counts.ready, 1 + confirmed.length);
});

Deno.test("each event of a request has its own outcome, and only ignored ones fail a flush", async () => {
  const { cluster, run } = await boundCluster();
  const { node } = cluster.member(2);
  await run(node.queue("small").create({ topics: ["small"], maxJobs: 1 }));
  const outcomes = ["small", "free", "small", "bound"].map((topic) =>
    node.publish(topic).then(() => "ok", ({ code, details }) => `${code} ${details.outcome}`)
  );
  assertEquals(await run(Promise.all(outcomes)), ["ok", "ok", "QUEUE_FULL undefined", "ok"]);
  await run(node.flush());
  for (const topic of ["small", "free", "small"]) node.publish(topic);
  const { code, details } = await run(failureOf(node.flush()));
  assertEquals([code, details?.["lost"]], ["QUEUE_FULL", 2]);
});

Deno.test("an event that waits for a quorum does not hold up other topics", async () => {
  const { cluster, world, run } = await boundCluster();
  const { node } = cluster.member(3);
  for (const number of [1, 2]) cluster.member(number).process.kill();
  await world.run(25_000);
  const refused = failureOf(node.publish("bound"));
  await world.run(10);
  await world.complete(node.publish("free"), 200, "a free topic");
  assertEquals((await run(refused)).code, "NO_QUORUM");
});

Deno.test("a client's events keep their order while it reconnects", async () => {
  const cluster = await SimCluster.of(1, 1, { isDurable: true });
  const { world } = cluster;
  const run = <T>(promise: Promise<T>) => world.complete(promise, 60_000, "a step");
  const { node, process } = cluster.member(1);
  await run(node.queue("q").create({ topics: ["bound"] }));
  const ports = portsOf(world.boot(9));
  const connect = () => connectTo(ports, [parseAddress(node.address)], 10_000);
  const clients = [];
  for (let count = 0; count < 12; count++) clients.push(await run(connect()));
  process.kill();
  await world.run(10);
  for (const body of [1, 2]) {
    for (const [at, client] of clients.entries()) client.publish("bound", [at, body]);
    await world.run(80);
  }
  const restarted = await cluster.start(1);
  await run(Promise.all(clients.map((client) => client.flush())));
  const { jobs } = await run(
    restarted.node.call<{ jobs: { body: { body: number[] } }[] }>("muster.queue", {
      op: "peek",
      queue: "q",
      limit: 100,
    }),
  );
  const seen = clients.map((): unknown[] => []);
  for (const { body: { body: [at, body] } } of jobs) seen[at!]!.push(body);
  assertEquals(seen, clients.map(() => [1, 2]));
});

Deno.test("an awaited publish survives the exit of the node that made it", async () => {
  const { cluster, world, run } = await boundCluster();
  const heard: unknown[] = [];
  await run(cluster.member(1).node.subscribe("parting", (body) => heard.push(body)));
  const { node, process } = cluster.member(3);
  const published = Array.from({ length: 50 }, () => node.publish("parting", "x".repeat(50_000)));
  await run(Promise.all(published).then(() => process.kill()));
  await world.run(1_000);
  assertEquals(heard.length, 50);
});

Deno.test("the command says whether a failed publish is safe to repeat", async () => {
  const cluster = await SimulatedCluster.of("secured");
  await cluster.ok(1, "queue", "create", "q", "--topics", "bound");
  await cluster.stop(1, 2, 3);
  await cluster.boot(3);
  await cluster.ok(3, "publish", "free");
  assertMatch((await cluster.ask(3, "publish", "bound")).err, /no master.*safe to publish again/);
});
