/**
 * Three secured members and 16 workers run jobs while the master, workers and once everything are
 * killed. Jobs with a negative number kill their worker. Exits with 1 unless those end up dead, all
 * others finish, none starts after a confirmed `done`, and each atomic effect and each occurrence
 * of a schedule happens once. It needs Python and Go. The deadly jobs take two minutes to die.
 *
 *     deno run -A tests/prove/queue_chaos.ts [--seconds 300] [--rate 20] [--window JOBS]
 *
 * `--postgres` stores the queues in PostgreSQL. With `--silent`, which needs root, hosts
 * vanish and lose the database instead. `--short` tries such faults on the master only.
 *
 * @module
 */
import { assert, assertEquals } from "@std/assert";
import { setTimeout as delay } from "node:timers/promises";
import type { ClusterClient, ClusterError, JobInfo, Queue } from "../../lib/mod.ts";
import { DatabaseServer } from "../support/database_server.ts";
import { whenReady } from "../support/polling.ts";
import { DATABASE_HOSTS, NetworkLab } from "./support/network_lab.ts";
import { Fleet } from "./support/queue_workers/fleet.ts";
import { SilentFaults } from "./support/silent_faults.ts";
import { flagNumber } from "./support/table.ts";

const lab = Deno.args.includes("--silent") ? await NetworkLab.enter() : undefined;
const seconds = Deno.args.includes("--short") ? 0 : flagNumber("seconds", 300);
const jobsPerSecond = flagNumber("rate", 20);
/** The most unfinished jobs. By default the producer never waits. */
const windowJobs = flagNumber("window", Infinity);
const FAULT_PAUSE_MS = 4_000;
const TICK_MS = 1_000;
/** How long a job may take before it counts as lost. */
const RESULT_MS = 600_000;
/** How long PostgreSQL may keep a transaction of a lost member. */
const LOCK_MS = 10_000;
/** Backends in PostgreSQL: 10 for each member, and as many again that a lost one leaves behind. */
const BACKENDS = 2 * 3 * 10;
/** A body that does not fit a socket's buffer, so that a cut can catch a server in mid-reply. */
const LARGE_BODY = "x".repeat(400_000);

await using database = Deno.args.includes("--postgres")
  ? await DatabaseServer.start("postgres")
  : undefined;
const url = lab ? await database?.expose(DATABASE_HOSTS.postgres) : database?.url;
await using fleet = new Fleet(url === undefined ? [] : ["--queues", url], lab);
const cluster = await fleet.startMembers();
const [pulled, served, receipts, ticks] = [
  cluster.queue("pulled"),
  cluster.queue("served"),
  cluster.queue("receipts"),
  cluster.queue("ticks"),
];
const options = { leaseMs: 4_000, backoffMs: 100, maxBackoffMs: 200 };
for (const queue of [pulled, served, receipts, ticks]) await whenReady(() => queue.create(options));
for (const name of ["large", "unserved"]) await cluster.queue(name).create(options);
await served.alter({ to: "run" });
const schedule = cluster.schedule("tick");
await schedule.set({ queue: ticks.name, everyMs: TICK_MS, missed: "all", overlap: "allow" });
await fleet.startConsumers();
for (const address of lab ? fleet.voters.addresses : []) {
  const large = (await fleet.voters.connect([address])).queue("large");
  large.work(() => {}, { onError() {} }).closed.catch(() => {});
}

const startedAt = performance.now();
const elapsedMs = (): number => performance.now() - startedAt;
const problems: string[] = [];
await using silent = lab && new SilentFaults({
  lab,
  voters: fleet.voters,
  databases: database ? [database] : [],
  probes: { jobs: runLargeJob, schedules: awaitTick, expiry: awaitExpiry },
  lockMs: LOCK_MS,
  backends: BACKENDS,
  seconds,
});
let isOver = false;
const faults = (silent?.inflict() ?? injectFaults()).finally(() => isOver = true);
const [count] = await Promise.all([produce(), faults]);
await verify(count);
await silent?.checkReleased();

/** Enqueues a job through one member, and waits until a consumer on any member has run it. */
async function runLargeJob(_member: string, client: ClusterClient): Promise<void> {
  const large = client.queue("large");
  await large.result((await large.put(LARGE_BODY)).id);
}

/** Waits until the schedule fires again. */
async function awaitTick(_member: string, client: ClusterClient): Promise<void> {
  const fired = async (): Promise<number> => (await client.queue(ticks.name).show()).totals.put;
  for (const before = await fired(); await fired() === before;) await delay(TICK_MS / 4);
}

/** Waits until housekeeping has expired a job that nobody takes. */
async function awaitExpiry(_member: string, client: ClusterClient): Promise<void> {
  const unserved = client.queue("unserved");
  const { id } = await unserved.put(null, { ttlMs: 100 });
  while ((await unserved.job(id)).state !== "dead") await delay(TICK_MS / 4);
}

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
  for (; !isOver; number++) {
    add(follow(number % 2 === 0 ? pulled : served, number));
    const second = number / jobsPerSecond;
    if (!lab && second === 1) add(follow(pulled, -number));
    if (!lab && second % 60 === 2) add(follow(served, -number));
    while (jobs.size >= windowJobs) await Promise.race(jobs);
    await delay(Math.max(0, second * 1_000 - elapsedMs()));
  }
  await Promise.all(jobs);
  return number;
}

async function injectFaults(): Promise<void> {
  const killed = { masters: 0, workers: 0, everything: 0 };
  while (elapsedMs() < seconds * 1_000 || killed.everything === 0) {
    await delay(FAULT_PAUSE_MS);
    killed.workers += await fleet.killWorkers(1 / 6);
    await delay(Math.random() * FAULT_PAUSE_MS);
    const isTotal = killed.everything === 0 && elapsedMs() > seconds * 500;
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
  assert(times.length * TICK_MS >= seconds * 1_000, "The schedule stopped");
  console.log(
    `ok: ${count} jobs done and ${
      done.size - count
    } dead in ${runs} runs; ${times.length} occurrences`,
  );
}
