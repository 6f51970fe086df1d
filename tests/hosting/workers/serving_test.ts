import { assert, assertEquals, assertRejects } from "@std/assert";
import type { Node, NodeEvent, ProgramOptions, ServedProgram } from "../../../lib/mod.ts";
import { eventually } from "../../support/eventually.ts";
import { failureOf, LocalCluster } from "../../support/local_cluster.ts";

const WORKER = new URL("odd_worker.ts", import.meta.url).pathname;
/** The worker that does what a call says. */
const ODD: ProgramOptions = { command: [Deno.execPath(), "run", "--quiet", "--no-check", WORKER] };

/** A node that runs the odd worker, and what it tells of it. */
async function serveOdd(
  cluster: LocalCluster,
  options: Partial<ProgramOptions> = {},
): Promise<{ node: Node; odd: ServedProgram; told: NodeEvent[] }> {
  const told: NodeEvent[] = [];
  const node = await cluster.found({ name: "a", onEvent: (event) => void told.push(event) });
  return { node, odd: await node.serve("odd", { ...ODD, ...options }), told };
}

/** Resolves once the program has a worker that is ready, other than that one. */
function readyAgain(node: Node, odd: ServedProgram, pid: unknown): Promise<number> {
  const isReady = () =>
    odd.status().workers.some((worker) => worker.state === "ready" && worker.pid !== pid);
  return eventually("another worker is ready", isReady, [node]);
}

Deno.test("a program serves the whole cluster, and goes with its node", async () => {
  await using cluster = new LocalCluster();
  const { node, odd } = await serveOdd(cluster);
  const other = await cluster.join(node, { name: "b" });
  await cluster.settled();
  assertEquals(await other.call("odd", { a: [1, "😀"] }), { a: [1, "😀"] });
  const [worker] = odd.status().workers;
  assertEquals([worker?.state, worker?.calls], ["ready", 1]);
  await node.leave();
  assertEquals(odd.status().workers, []);
  assertEquals((await failureOf(other.call("odd", null, { timeoutMs: 1 }))).code, "UNAVAILABLE");
});

Deno.test("what a worker gets wrong costs its own call at most", async () => {
  await using cluster = new LocalCluster();
  const { node, told } = await serveOdd(cluster);
  const failed = await failureOf(node.call("odd", "throw"));
  assertEquals([failed.code, failed.message], ["NO_CAKE", "all eaten"]);
  assertEquals((await failureOf(node.call("odd", "deep"))).code, "BAD_REQUEST");
  assertEquals(await node.call("odd", "twice"), "twice");
  assertEquals(await node.call("odd", "garbage"), "garbage");
  assertEquals(await node.call("odd", "garbage"), "garbage");
  const lines = told.flatMap((event) => event.event === "line" ? [event.text] : []);
  assertEquals(lines.filter((line) => line.includes("standard error")).length, 1);
  assertEquals(lines.filter((line) => line === "I print what I like").length, 2);
  // An answer that comes late is nobody's, and frees the worker all the same.
  assertEquals((await failureOf(node.call("odd", "late", { timeoutMs: 100 }))).code, "TIMEOUT");
  assertEquals(await node.call("odd", "next"), "next");
});

Deno.test("a call whose worker ends fails as lost, one that waited is served by the next", async () => {
  await using cluster = new LocalCluster();
  const { node, odd } = await serveOdd(cluster);
  const pid = await node.call("odd", "pid");
  const lost = failureOf(node.call("odd", "crash"));
  const waiting = node.call("odd", "patience", { timeoutMs: 20_000 });
  const { code, details } = await lost;
  assertEquals([code, details], ["WORKER_LOST", { outcome: "unknown" }]);
  await readyAgain(node, odd, pid);
  assertEquals(await waiting, "patience");
  assertEquals(odd.status().workers[0]?.restarts, 1);
});

Deno.test("a reload under load loses no call, and every worker is another one", async () => {
  await using cluster = new LocalCluster();
  const { node, odd } = await serveOdd(cluster, { workers: 2, concurrency: 4 });
  const before = odd.status().workers.map(({ pid }) => pid);
  let isOver = false;
  let served = 0;
  const callers = Array.from({ length: 8 }, async () => {
    while (!isOver) {
      assertEquals(await node.call("odd", served, { timeoutMs: 20_000 }) !== undefined, true);
      served++;
    }
  });
  await odd.reload();
  isOver = true;
  await Promise.all(callers);
  const after = odd.status().workers.filter(({ state }) => state === "ready");
  assertEquals(after.length, 2);
  assert(after.every(({ pid }) => !before.includes(pid)) && served > 100, `${served} served`);
});

Deno.test("names that are taken, and programs that there are none of, are refused at once", async () => {
  await using cluster = new LocalCluster();
  const { node } = await serveOdd(cluster);
  await assertRejects(() => node.serve("odd", ODD), TypeError, "already");
  await assertRejects(() => node.serve("x", { command: [] }), TypeError, "command");
  const behind = { ...ODD, after: ["y"] };
  await assertRejects(() => node.serve("x", behind), TypeError, 'comes after "y"');
  const missing = await failureOf(node.serve("x", { command: ["no-such-program-there-is"] }));
  assertEquals(missing.code, "NOT_PERMITTED");
});

Deno.test("a group runs on one member at a time, and on the next as soon as that has left", async () => {
  await using cluster = new LocalCluster();
  const nodes = await cluster.start("a", "b", "c");
  const held = nodes.map((node) => node.serve("odd", { ...ODD, group: "billing" }));
  const programs = await Promise.all(held);
  const running = () => programs.filter((odd) => odd.status().state === "running");
  const isReady = () => running()[0]?.status().workers[0]?.state === "ready";
  await eventually("one of them runs it", isReady, nodes);
  assertEquals(programs.map((odd) => odd.status().state).toSorted(), [
    "running",
    "waiting",
    "waiting",
  ]);
  const first = programs.findIndex((odd) => odd.status().state === "running");
  await (nodes[first] as Node).leave();
  assertEquals(programs[first]?.status().workers, []);
  const others = programs.toSpliced(first, 1);
  const hasMoved = () => others.some((odd) => odd.status().workers[0]?.state === "ready");
  await eventually("another runs it", hasMoved, nodes.toSpliced(first, 1));
  assertEquals(others.filter((odd) => odd.status().state === "running").length, 1);
});
