/**
 * Three durable members hold workflows that all sleep until one moment, through a restart, a backup
 * and a restore. Exits with 1 if one is lost or repeats a step, the worker's heap grows with their
 * number, or parking or waking them causes an election.
 *
 *     deno run -A --v8-flags=--expose-gc scripts/prove/waiting_workflows.ts [--workflows 1000000] [--seconds 900]
 *
 * They become due after `--seconds`, which must be enough to park them, restart and back up.
 *
 * @module
 */
import { assert, assertEquals } from "@std/assert";
import { setTimeout as delay } from "node:timers/promises";
import type { Queue, QueueInfo, QueueWorker } from "../../lib/mod.ts";
import { memoryOf } from "./backlog.ts";
import { DurableCluster, observe, processLauncher, stepLine } from "./durable_cluster.ts";
import { whenReady } from "./secured_voters.ts";
import { flagNumber } from "./table.ts";

const count = flagNumber("workflows", 1_000_000);
const BATCH = 500;
/** The growth of the heap that compiled code and buffers explain: 16 B for each of a million. */
const HEAP_SLACK_BYTES = 16_000_000;
/** How long the counts may stand still before a wake-up counts as lost. */
const STALL_MS = 60_000;
const { gc } = globalThis as { gc?: () => void };
assert(gc, "Start it with --v8-flags=--expose-gc");

await using launcher = processLauncher();
await using cluster = new DurableCluster(launcher);
await cluster.startThree();
const dueAt = Date.now() + 1_000 * flagNumber("seconds", 900);
let steps = 0;

const heapBefore = heapBytes();
await step("Park", async (queue) => {
  // A lease that expired on a slow machine would rightly run a step again.
  const options = { leaseMs: 120_000, historyMs: 86_400_000, maxJobs: count };
  await whenReady(() => queue.create(options));
  await using _ = work(queue, new Uint8Array(count));
  for (let first = 0; first < count; first += BATCH) {
    const length = Math.min(BATCH, count - first);
    const jobs = Array.from({ length }, (_, at) => ({ body: first + at, id: `${first + at}` }));
    await queue.putMany(jobs, { timeoutMs: 30_000 });
  }
  await until(queue, ({ waiting }) => waiting === count);
  const growth = heapBytes() - heapBefore;
  console.log(`The worker's heap grew by ${(growth / 1e6).toFixed(1)} MB`);
  assert(growth < HEAP_SLACK_BYTES, "Waiting workflows take memory in the worker");
});

const { places } = cluster;
await cluster.kill(...places);
await Promise.all(places.map((place) => cluster.start(place)));
const backup = `${cluster.directory}/backup`;
await step("Restart, then back up", async (queue) => {
  await launcher.run("backup", backup, "--clusterip", (await cluster.allVote()).address);
  assert(Date.now() < dueAt, "They are due already: raise --seconds");
  assertEquals((await queue.show()).counts.waiting, count);
});

await delay(Math.max(0, dueAt - 1_000 - Date.now()));
await step("Become due", (queue) => until(queue, ({ ready }) => ready === count));
await step("Finish", finish);

await cluster.kill(...places);
const restored = cluster.place("restored");
await launcher.run("restore", backup, "--data", restored.directory);
await cluster.start(restored);
await step("Finish the restored ones", (queue) => queue.resume().then(() => finish(queue)));
console.log(`ok: ${count} workflows`);

function heapBytes(): number {
  gc?.();
  return Deno.memoryUsage().heapUsed;
}

/** Counts in `ends` how often each workflow gets past its sleep with the right value. */
function work(queue: Queue<number>, ends: Uint8Array): QueueWorker {
  return queue.work(async (job) => {
    const value = await job.step("first", () => (steps++, job.body));
    await job.sleep("until due", dueAt - Date.now());
    if (value === job.body) ends[value] = (ends[value] ?? 0) + 1;
  }, { concurrency: BATCH });
}

async function finish(queue: Queue<number>): Promise<void> {
  const ends = new Uint8Array(count);
  await using _ = work(queue, ends);
  await until(queue, ({ ready, running, waiting = 0 }) => ready + running + waiting === 0);
  assertEquals(ends.findIndex((times) => times !== 1), -1, "A workflow did not finish once");
  assertEquals(steps, count, "runs of the first step");
}

async function until(
  queue: Queue<number>,
  isReached: (counts: QueueInfo["counts"]) => boolean,
): Promise<void> {
  for (let [last, changedAt] = ["", 0];; await delay(250)) {
    const { counts } = await queue.show();
    if (isReached(counts)) return;
    const text = JSON.stringify(counts);
    if (text !== last) [last, changedAt] = [text, performance.now()];
    assert(performance.now() - changedAt < STALL_MS, `The queue stands still: ${text}`);
  }
}

async function step(name: string, action: (queue: Queue<number>) => Promise<void>): Promise<void> {
  await using client = await cluster.connect([await cluster.allVote()]);
  const report = await observe(cluster, name, () => action(client.queue("sleepers")));
  console.log(`${stepLine(report)}\n  ${memoryOf(cluster)}`);
  assertEquals(report.elections, 0, "elections");
}
