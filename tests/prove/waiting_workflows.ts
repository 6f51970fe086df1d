/**
 * Three durable members hold workflows that all sleep until one moment, through a restart, a backup
 * and a restore. Exits with 1 if one is lost or repeats a step, the worker's heap grows with their
 * number, or any phase causes an election. Later phases run after a failure too, and each reports
 * its longest pauses.
 *
 *     deno run -A --v8-flags=--expose-gc tests/prove/waiting_workflows.ts [--workflows 1000000] [--seconds 900]
 *
 * They become due after `--seconds`, which must be enough to park them, restart and back up.
 *
 * @module
 */
import { assert, assertEquals } from "@std/assert";
import { setTimeout as delay } from "node:timers/promises";
import type { Queue, QueueInfo, QueueWorker } from "../../lib/mod.ts";
import { whenReady } from "../support/polling.ts";
import { memoryOf } from "./backlog.ts";
import { DurableCluster, observe, processLauncher, stepLine } from "../support/durable_cluster.ts";
import { Pauses } from "./waiting_workflows/pauses.ts";
import { flagNumber } from "./support/table.ts";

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
const failures: string[] = [];

const heapBefore = heapBytes();
let heapGrowth = 0;
const isParked = await phase("Park", async (queue) => {
  // A lease that expired on a slow machine would rightly run a step again.
  const options = { leaseMs: 120_000, historyMs: 86_400_000, maxJobs: count };
  await whenReady(() => queue.create(options));
  await using _ = work(queue, new Uint8Array(count));
  for (let first = 0; first < count; first += BATCH) {
    checkNotDue();
    const length = Math.min(BATCH, count - first);
    const jobs = Array.from({ length }, (_, at) => ({ body: first + at, id: `${first + at}` }));
    await queue.putMany(jobs, { timeoutMs: 30_000 });
  }
  await until(queue, ({ waiting }) => (checkNotDue(), waiting === count));
  heapGrowth = heapBytes() - heapBefore;
});
assert(isParked, "No later phase can run");
console.log(`  the worker's heap grew by ${(heapGrowth / 1e6).toFixed(1)} MB`);
if (heapGrowth >= HEAP_SLACK_BYTES) failures.push("Waiting workflows take memory in the worker");

const { places } = cluster;
await cluster.kill(...places);
await timed("Restart", async () => {
  await Promise.all(places.map((place) => cluster.start(place)));
  await cluster.allVote();
});
const backup = `${cluster.directory}/backup`;
const backupAt = Date.now();
await phase("Back up", async (queue) => {
  await launcher.run("backup", backup, "--clusterip", (await cluster.allVote()).address);
  checkNotDue();
  assertEquals((await queue.show()).counts.waiting, count);
});

// A restore takes less than twice as long as a backup, so it may fit in the wait.
const restored = cluster.place("restored");
const restore = (): Promise<void> =>
  timed("Restore", () => launcher.run("restore", backup, "--data", restored.directory));
const restoresFirst = dueAt - Date.now() > 2 * (Date.now() - backupAt);
if (restoresFirst) await restore();
const spareMs = dueAt - 1_000 - Date.now();
if (spareMs > 0) await timed("Wait (lower --seconds by nearly as much)", () => delay(spareMs));
await phase("Become due", (queue) => until(queue, ({ ready }) => ready === count));
await phase("Finish", finish);

await cluster.kill(...places);
if (!restoresFirst) await restore();
await timed("Start the restored node", () => cluster.start(restored));
await phase("Finish the restored ones", (queue) => queue.resume().then(() => finish(queue)));
assert(failures.length === 0, `\n${failures.join("\n")}`);
console.log(`ok: ${count} workflows`);

function checkNotDue(): void {
  assert(Date.now() < dueAt, "They are due already: raise --seconds");
}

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

async function timed(name: string, action: () => Promise<unknown>): Promise<void> {
  const startedAt = performance.now();
  await action();
  console.log(`${name}: ${((performance.now() - startedAt) / 1_000).toFixed(1)} s`);
}

/** Runs and reports a phase, and adds to `failures`. Returns whether it ran to its end. */
async function phase(
  name: string,
  action: (queue: Queue<number>) => Promise<void>,
): Promise<boolean> {
  await using client = await cluster.connect([await cluster.allVote()]);
  await using pauses = new Pauses(cluster);
  let running: Promise<void> | undefined;
  const run = (): Promise<void> => running ??= action(client.queue("sleepers"));
  try {
    const report = await observe(cluster, name, run);
    console.log(stepLine(report));
    if (report.elections > 0) failures.push(stepLine(report));
    return true;
  } catch (error) {
    console.log(`${name} failed:`, error);
    failures.push(`${name}: ${error}`);
    // If only a key write has failed, the phase is still running.
    return await run().then(() => true, () => false);
  } finally {
    for (const line of [memoryOf(cluster), ...pauses.lines()]) console.log(`  ${line}`);
  }
}
