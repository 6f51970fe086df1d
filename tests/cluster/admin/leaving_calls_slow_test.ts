import { assert, assertEquals } from "@std/assert";
import type { ClusterError, Node } from "../../../lib/mod.ts";
import { parseAddress } from "../../../lib/base/core/mod.ts";
import type { NodeEvent } from "../../../lib/base/wire/mod.ts";
import { BEFORE_DRAIN_TIMEOUT_MS } from "../../support/deadlines.ts";
import { eventually } from "../../support/eventually.ts";
import { failureOf, LocalCluster, stateOf } from "../../support/local_cluster.ts";
import { WireClient } from "../../base/wire/wire_client.ts";
import { SteadyClock } from "../../support/steady_clock.ts";
import { SlowService } from "../../support/slow_service.ts";

async function offered(service: string, by: string, ...nodes: Node[]): Promise<void> {
  await eventually(
    `${by} offers ${service}`,
    () =>
      nodes.every((node) =>
        node.members.some(({ name, services }) => name === by && services.includes(service))
      ),
    nodes,
  );
}

async function withdrawn(node: Node, from: string): Promise<void> {
  await eventually(
    `${from} offers nothing`,
    () => node.members.some(({ name, services }) => name === from && services.length === 0),
    [node],
  );
}

const portOf = (node: Node) => parseAddress(node.address).port;

Deno.test("twenty calls that are under way when a member leaves are all answered, and then it is gone", async () => {
  await using cluster = new LocalCluster();
  const [a, b] = await cluster.start("a", "b") as [Node, Node];
  const slow = new SlowService(b, "slow");
  const calls = Array.from({ length: 20 }, () => a.call("slow", null, { node: "b" }));
  await slow.has(20);
  const told: NodeEvent[] = [];
  b.on((event) => event.event === "leaving" && told.push(event));
  const left = b.leave("done");
  await withdrawn(a, "b");
  assertEquals([stateOf(a, "b"), b.statusView()["phase"]], ["alive", "leaving"]);
  assertEquals(told, [{ event: "leaving", reason: "done", calls: 20, withinMs: 9_000 }]);
  slow.answer("served");
  assertEquals(await Promise.all(calls), calls.map(() => "served"));
  await left;
  await eventually("it has left", () => stateOf(a, "b") === "left", [a]);
});

Deno.test("a call that comes while its member leaves is refused unstarted, and any other member serves it", async () => {
  await using cluster = new LocalCluster();
  const [a, b, c] = await cluster.start("a", "b", "c") as [Node, Node, Node];
  const slow = new SlowService(b, "slow");
  let served = 0;
  for (const node of [b, c]) node.handle("greet", () => ++served && node.name);
  await offered("greet", "b", a);
  await offered("greet", "c", a);
  const call = a.call("slow", null, { node: "b" });
  await slow.has(1);
  const left = b.leave();
  for (const service of ["greet", "echo", "slow"]) {
    const error = await failureOf(a.call(service, null, { node: "b" }));
    assertEquals([error.code, error.retryable, error.details], ["SHUTTING_DOWN", true, undefined]);
  }
  for (let i = 0; i < 20; i++) assertEquals(await a.call("greet"), "c");
  assertEquals([served, slow.calls], [20, 1]);
  slow.answer("served");
  assertEquals(await call, "served");
  await left;
});

Deno.test("after bye, a client's calls in flight are answered, and new ones go to another member or fail", async () => {
  await using cluster = new LocalCluster();
  const [a, b] = await cluster.start("a", "b") as [Node, Node];
  const [own, others] = [new SlowService(a, "own"), new SlowService(b, "others")];
  await offered("others", "b", a);
  using client = await WireClient.greet(portOf(a));
  await client.send({ type: "call", id: 1, service: "own" });
  // Passed on to another member: under way here too.
  await client.send({ type: "call", id: 2, service: "others" });
  await own.has(1);
  await others.has(1);
  const left = a.leave("done");
  assertEquals(await client.receive(), { type: "bye", reason: "done", leaving: true });
  // It may not have heard that when it called.
  await client.send({ type: "call", id: 4, service: "others" });
  await others.has(2);
  await client.send({ type: "call", id: 5, service: "echo" });
  assertEquals(await client.receive(), { type: "reply", id: 5, body: null });
  await client.send({ type: "call", id: 3, service: "own" });
  const { message: _, ...answer } = await client.receive() ?? {};
  assertEquals(answer, {
    type: "error",
    id: 3,
    code: "SHUTTING_DOWN",
    retryable: true,
    started: false,
  });
  own.answer("served");
  assertEquals(await client.receive(), { type: "reply", id: 1, body: "served" });
  others.answer("served");
  const last = [await client.receive(), await client.receive()];
  assertEquals(last.map((answer) => [answer?.["id"], answer?.["body"]]).toSorted(), [
    [2, "served"],
    [4, "served"],
  ]);
  assertEquals(await client.receive(), undefined);
  await left;
  assertEquals([own.calls, others.calls], [1, 2]);
});

Deno.test("a client of ours closes its link when its member leaves, and has its answers", async () => {
  await using cluster = new LocalCluster();
  const [a, b] = await cluster.start("a", "b") as [Node, Node];
  const slow = new SlowService(a, "slow");
  await offered("slow", "a", b);
  const client = await cluster.client(b);
  const call = client.call({ service: "slow", body: null });
  await slow.has(1);
  const left = b.leave();
  const late = () => failureOf(client.call({ service: "nothing", body: null }));
  let error = await late();
  for (let i = 0; i < 1_000 && error.code === "UNKNOWN_SERVICE"; i++) error = await late();
  assertEquals([error.code, error.details], ["SHUTTING_DOWN", undefined]);
  slow.answer("served");
  assertEquals(await call, "served");
  await left;
});

Deno.test("two members that serve each other leave at once, and no call fails", async () => {
  await using cluster = new LocalCluster();
  const [a, b] = await cluster.start("a", "b", "c") as [Node, Node, Node];
  const both = [new SlowService(a, "slow"), new SlowService(b, "slow")];
  const calls = [
    ...Array.from({ length: 10 }, () => a.call("slow", null, { node: "b" })),
    ...Array.from({ length: 10 }, () => b.call("slow", null, { node: "a" })),
  ];
  for (const slow of both) await slow.has(10);
  const left = Promise.all([a.leave(), b.leave()]);
  for (const slow of both) slow.answer("served");
  assertEquals(await Promise.all(calls), calls.map(() => "served"));
  await left;
});

Deno.test("a handler that has begun may call others, and this node, to its end", async () => {
  await using cluster = new LocalCluster();
  const [a, b] = await cluster.start("a", "b") as [Node, Node];
  const slow = new SlowService(b, "wait");
  b.handle("sibling", () => "sibling");
  a.handle("other", () => "other");
  b.handle("slow", async () => {
    await b.call("wait");
    await b.kv.put("k", 1);
    return [await b.call("sibling"), await b.call("other", null, { node: "a" })];
  });
  const call = a.call("slow", null, { node: "b" });
  await slow.has(1);
  const left = b.leave();
  await withdrawn(a, "b");
  slow.answer("served");
  assertEquals(await call, ["sibling", "other"]);
  await left;
  assertEquals((await a.kv.get("k"))?.value, 1);
});

Deno.test("a node's calls to itself are drained like any other", async () => {
  await using cluster = new LocalCluster();
  const [a] = await cluster.start("a") as [Node];
  const slow = new SlowService(a, "slow");
  const call = a.call("slow");
  await slow.has(1);
  const left = a.leave();
  slow.answer("served");
  assertEquals(await call, "served");
  await left;
});

Deno.test("while the master still answers calls, the shared state goes on through it", async () => {
  await using cluster = new LocalCluster();
  const [a, b] = await cluster.start("a", "b") as [Node, Node];
  assertEquals(b.master, a.id);
  const slow = new SlowService(a, "slow");
  const call = b.call("slow", null, { node: "a" });
  await slow.has(1);
  const left = a.leave();
  await withdrawn(b, "a");
  for (let i = 0; i < 5; i++) await b.kv.put("k", i);
  assertEquals([(await b.kv.get("k"))?.value, stateOf(b, "a")], [4, "alive"]);
  slow.answer("served");
  assertEquals(await call, "served");
  await left;
  await b.kv.put("k", "after");
});

Deno.test("a voter keeps its vote until the calls under way are answered, forced or not", async () => {
  for (const isForced of [false, true]) {
    await using cluster = new LocalCluster();
    const [a, b] = await cluster.start("a", "b", "c") as [Node, Node];
    const voters = () => [...a.statusView()["voters"] as string[]].sort().join();
    await eventually("all vote", () => voters() === "a,b,c", [a]);
    const slow = new SlowService(b, "slow");
    await using lock = await b.lock("job");
    const call = a.call("slow", null, { node: "b", timeoutMs: 30_000 });
    await slow.has(1);
    const left = b.leave("done", { isForced });
    await withdrawn(a, "b");
    for (let i = 0; i < 20; i++) await a.kv.put("k", i);
    assertEquals([voters(), lock.isHeld, b.statusView()["phase"]], ["a,b,c", true, "leaving"]);
    slow.answer("served");
    assertEquals(await call, "served");
    await left;
    assertEquals([voters().includes("b"), lock.isHeld], [false, false]);
  }
});

Deno.test("after the drain timeout, handlers are aborted and their callers get an unknown outcome", async () => {
  const clock = new SteadyClock();
  await using cluster = new LocalCluster(clock);
  const [a, b] = await cluster.start("a", "b") as [Node, Node];
  const slow = new SlowService(b, "never");
  const calls = [a, b].map((node) => failureOf(node.call("never", null, { node: "b" })));
  await slow.has(2);
  const begunAt = clock.now();
  await b.leave("done", { drainTimeoutMs: 300 });
  const tookMs = clock.now() - begunAt;
  assert(tookMs > 250 && tookMs < BEFORE_DRAIN_TIMEOUT_MS, `${tookMs} ms`);
  const [fromA, fromB] = await Promise.all(calls) as [ClusterError, ClusterError];
  assertEquals([fromA.code, fromA.details], ["UNREACHABLE", { outcome: "unknown" }]);
  assertEquals([fromB.code, fromB.details], ["SHUTTING_DOWN", { outcome: "unknown" }]);
  for (const { aborted, reason } of slow.signals) {
    assertEquals([aborted, (reason as ClusterError).code], [true, "SHUTTING_DOWN"]);
  }
});

Deno.test("a caller that is stopped, or reads nothing, does not hold a leave up", async () => {
  const clock = new SteadyClock();
  await using cluster = new LocalCluster(clock);
  const [a] = await cluster.start("a") as [Node];
  const large = "x".repeat(100_000);
  let begun = 0;
  a.handle("large", async () => {
    begun++;
    await Promise.resolve();
    return large;
  });
  using client = await WireClient.greet(portOf(a));
  for (let id = 1; id <= 100; id++) await client.send({ type: "call", id, service: "large" });
  await eventually("its answers fill the link", () => begun > 10);
  const slow = new SlowService(a, "slow");
  using other = await WireClient.greet(portOf(a));
  await other.send({ type: "call", id: 1, service: "slow" });
  await slow.has(1);
  const begunAt = clock.now();
  const left = a.leave();
  slow.answer("served");
  await left;
  // One second after the last answer, and half of one that a link may take to close.
  assert(
    clock.now() - begunAt < BEFORE_DRAIN_TIMEOUT_MS,
    `${clock.now() - begunAt} ms`,
  );
});

Deno.test("a watch of keys does not hold a leave up", async () => {
  const clock = new SteadyClock();
  await using cluster = new LocalCluster(clock);
  const [a, b] = await cluster.start("a", "b") as [Node, Node];
  using client = await WireClient.greet(portOf(a));
  const body = { op: "watch", prefix: "", waitMs: 20_000 };
  await client.send({ type: "call", id: 1, service: "muster.kv", body, timeoutMs: 30_000 });
  const stop = new AbortController();
  const watching = (async () => {
    for await (const _ of b.kv.watch({ prefix: "" }, { signal: stop.signal }));
  })().catch(() => {});
  assertEquals(await a.call("echo", 1, { node: "b" }), 1);
  const begunAt = clock.now();
  await a.leave();
  assert(
    clock.now() - begunAt < BEFORE_DRAIN_TIMEOUT_MS,
    `${clock.now() - begunAt} ms`,
  );
  stop.abort();
  await watching;
});

Deno.test("an invalid drain timeout is rejected", async () => {
  await using cluster = new LocalCluster();
  const a = await cluster.found({ name: "a" });
  for (const drainTimeoutMs of [-1, 0.5, NaN, 3_600_001]) {
    const refused = await a.leave("x", { drainTimeoutMs }).then(() => false, (error) => error);
    assert(refused instanceof TypeError, `${drainTimeoutMs}`);
  }
  assertEquals(a.statusView()["phase"], "member");
  await a.leave("x", { drainTimeoutMs: 0 });
});
