/**
 * Three secured members and 16 workers run jobs while the master, workers and once everything are
 * killed. Jobs with a negative number kill their worker. Exits with 1 unless those end up dead, all
 * others finish, none starts after a confirmed `done`, and each atomic effect and each occurrence
 * of a schedule happens once. It needs Python and Go. The deadly jobs take two minutes to die.
 *
 *     deno run -A scripts/prove/queue_chaos.ts [--seconds 300] [--rate 20] [--window JOBS]
 *
 * @module
 */
import { assert, assertEquals } from "@std/assert";
import { setTimeout as delay } from "node:timers/promises";
import type { ClusterError, JobInfo, Queue } from "../../lib/mod.ts";
import { Fleet } from "./queue_workers/fleet.ts";
import { flagNumber } from "./table.ts";

const durationMs = flagNumber("seconds", 300) * 1_000;
const jobsPerSecond = flagNumber("rate", 20);
/** The most unfinished jobs. By default the producer never waits. */
const windowJobs = flagNumber("window", Infinity);
const FAULT_PAUSE_MS = 4_000;
const TICK_MS = 1_000;
/** How long a job may take before it counts as lost. */
const RESULT_MS = 600_000;

await using fleet = new Fleet();
await using cluster = await fleet.startMembers();
const [pulled, served, receipts, ticks] = [
  cluster.queue("pulled"),
  cluster.queue("served"),
  cluster.queue("receipts"),
  cluster.queue("ticks"),
];
const options = { leaseMs: 4_000, backoffMs: 100, maxBackoffMs: 200 };
for (const queue of [pulled, served, receipts, ticks]) await queue.create(options);
await served.alter({ to: "run" });
const schedule = cluster.schedule("tick");
await schedule.set({ queue: ticks.name, everyMs: TICK_MS, missed: "all", overlap: "allow" });
await fleet.startConsumers();

const startedAt = performance.now();
const elapsedMs = (): number => performance.now() - startedAt;
const problems: string[] = [];
const [count] = await Promise.all([produce(), injectFaults()]);
await verify(count);

/** Enqueues a job until that is acknowledged, and checks how it ends. */
async function follow(queue: Queue, number: number): Promise<void> {
  const put = (): Promise<{ id: string }> =>
    queue.put(number, { id: String(number) }).catch((error: ClusterError) =>
      error.retryable ? put() : Promise.reject(error)
    );
  const outcome = await put().then(({ id }) => queue.result(id, { timeoutMs: RESULT_MS }))
    .catch((error: ClusterError) => error.details?.["reason"] ?? `${error.code}: ${error.message}`);
  const expected = number >= 0 ? number : queue === served ? "crashes" : "losses";
  if (outcome !== expected) problems.push(`Job ${number} in ${queue.name}: ${outcome}`);
  Deno.writeTextFileSync(fleet.ledger, `done ${number}\n`, { append: true });
}

/** Even numbers go to the consumers, odd ones to the service. Returns how many there were. */
async function produce(): Promise<number> {
  const jobs = new Set<Promise<void>>();
  const add = (job: Promise<void>): void => {
    jobs.add(job);
    void job.then(() => jobs.delete(job));
  };
  let number = 0;
  for (; elapsedMs() < durationMs; number++) {
    add(follow(number % 2 === 0 ? pulled : served, number));
    const second = number / jobsPerSecond;
    if (second === 1) add(follow(pulled, -number));
    if (second % 60 === 2) add(follow(served, -number));
    while (jobs.size >= windowJobs) await Promise.race(jobs);
    await delay(Math.max(0, second * 1_000 - elapsedMs()));
  }
  await Promise.all(jobs);
  return number;
}

async function injectFaults(): Promise<void> {
  const killed = { masters: 0, workers: 0, everything: 0 };
  while (elapsedMs() < durationMs || killed.everything === 0) {
    await delay(FAULT_PAUSE_MS);
    killed.workers += await fleet.killWorkers(1 / 6);
    await delay(Math.random() * FAULT_PAUSE_MS);
    const isTotal = killed.everything === 0 && elapsedMs() > durationMs / 2;
    await (isTotal ? fleet.killEverything() : fleet.killMaster());
    killed[isTotal ? "everything" : "masters"]++;
    console.log(`${Math.round(elapsedMs() / 1_000)} s: killed`, killed);
  }
}

async function waitingJobs(queue: Queue, from = {}): Promise<JobInfo[]> {
  const { jobs, next } = await queue.peek({ limit: 1_000, ...from });
  return next === null ? jobs : jobs.concat(await waitingJobs(queue, { after: next }));
}

async function verify(count: number): Promise<void> {
  const [started, done] = [new Set<number>(), new Set<number>()];
  let runs = 0;
  for (const [, event, digits] of (await Deno.readTextFile(fleet.ledger)).matchAll(/(\w+) (.+)/g)) {
    const number = Number(digits);
    if (event === "done") {
      if (!started.has(number)) problems.push(`Job ${number} never ran`);
      done.add(number);
    } else {
      if (done.has(number)) problems.push(`Job ${number} ran again after it was done`);
      started.add(number);
      runs++;
    }
  }
  const queues = [await pulled.show(), await served.show()];
  for (const { name, counts, totals } of queues) {
    console.log(name, JSON.stringify({ ...counts, ...totals }));
  }
  assertEquals(problems, []);
  assertEquals(queues.reduce((sum, { totals }) => sum + totals.put, 0), done.size, "jobs enqueued");
  assertEquals(fleet.failedConsumers, 0, "consumers that gave up");
  const effects = (await waitingJobs(receipts)).map(({ body }) => body as number);
  assertEquals(
    effects.sort((a, b) => a - b),
    Array.from({ length: Math.ceil(count / 2) }, (_, n) => 2 * n),
    "receipts",
  );
  const times = (await waitingJobs(ticks)).map((job) => job.schedule?.at);
  assertEquals(times, times.map((_, n) => Number(times[0]) + n * TICK_MS), "occurrences");
  assert(times.length * TICK_MS >= durationMs, "The schedule stopped");
  console.log(
    `ok: ${count} jobs done and ${
      done.size - count
    } dead in ${runs} runs; ${times.length} occurrences`,
  );
}
