/**
 * Three secured members run workflows with two children, a signal and a sleep, while masters and
 * workers are killed and workers are frozen. Exits with 1 unless every result is right, no recorded
 * step runs again, and each child is created once. It needs Python.
 *
 *     deno run -A tests/prove/workflows.ts [--workflows 10000] [--rate 50] [--single-slot]
 *
 * `--postgres` stores the queues in PostgreSQL. With `--silent`, which needs root, members vanish
 * or lose the database instead of being killed.
 *
 * @module
 */
import { assertEquals } from "@std/assert";
import { setTimeout as delay } from "node:timers/promises";
import type { ClusterClient, ClusterError } from "../../lib/mod.ts";
import { DatabaseServer } from "../support/database_server.ts";
import { whenReady } from "../support/polling.ts";
import { DATABASE_HOSTS, NetworkLab } from "./support/network_lab.ts";
import { Fleet } from "./support/queue_workers/fleet.ts";
import { SilentFaults } from "./support/silent_faults.ts";
import { flagNumber } from "./support/table.ts";

const lab = Deno.args.includes("--silent") ? await NetworkLab.enter() : undefined;
const count = flagNumber("workflows", 10_000);
const perSecond = flagNumber("rate", 50);
const isSingle = Deno.args.includes("--single-slot");
const LEASE_MS = 4_000;
/** Each fault stops a single slot for seconds, so it gets fewer. */
const FAULT_PAUSE_MS = isSingle ? 20_000 : 2_000;
/** How long a workflow may take before it counts as stranded. */
const RESULT_MS = 600_000;
/** Workflows in flight: each holds a request for its result. */
const WINDOW = 500;
const WORKER = new URL("./support/queue_workers/workflow_worker.ts", import.meta.url).pathname;

await using database = Deno.args.includes("--postgres")
  ? await DatabaseServer.start("postgres")
  : undefined;
const url = lab ? await database?.expose(DATABASE_HOSTS.postgres) : database?.url;
await using fleet = new Fleet(url === undefined ? [] : ["--queues", url], lab);
const cluster = await fleet.startMembers();
const orders = cluster.queue("orders");
const options = { leaseMs: LEASE_MS, backoffMs: 100, maxBackoffMs: 200, historyMs: 86_400_000 };
for (const name of ["orders", "probes"]) await whenReady(() => cluster.queue(name).create(options));
const worker = [Deno.execPath(), "run", "-A", WORKER, isSingle ? "1" : "16"];
await fleet.startPrograms(Array(isSingle ? 1 : 4).fill(worker));

const startedAt = performance.now();
const elapsedMs = (): number => performance.now() - startedAt;
const problems: string[] = [];
await using silent = lab && new SilentFaults({
  lab,
  voters: fleet.voters,
  databases: database ? [database] : [],
  probes: { signals: signalJob },
  // As in `queue_chaos.ts`.
  lockMs: 10_000,
  backends: 60,
  seconds: Math.floor(count / perSecond / 60) * 60,
});
let isOver = false;
await Promise.all([produce().finally(() => isOver = true), silent?.inflict(), injectFaults()]);
await verify();
await silent?.checkReleased();

/** Enqueues, signals and cancels a job through one member. */
async function signalJob(_member: string, client: ClusterClient): Promise<void> {
  const probes = client.queue("probes");
  const { id } = await probes.put(null);
  await probes.signal(id, "probe");
  await probes.cancel(id);
}

function insist<T>(request: () => Promise<T>): Promise<T> {
  return request().catch((error: ClusterError) =>
    error.retryable ? delay(100).then(() => insist(request)) : Promise.reject(error)
  );
}

/** Starts a workflow, signals it before or after it waits, and checks its result. */
async function follow(number: number): Promise<void> {
  const id = `order-${number}`;
  await insist(() => orders.put(number, { id, group: `tenant-${number % 10}` }));
  await delay(Math.random() * 500);
  await insist(() => orders.signal(id, "approval", number, { id: "once" }));
  const result = await orders.result(id, { timeoutMs: RESULT_MS });
  assertEquals(result, [4 * number, 4 * number + 2, number, null, -1]);
}

async function produce(): Promise<void> {
  const open = new Set<Promise<unknown>>();
  for (let number = 0; number < count; number++) {
    const workflow = follow(number).catch((error) => problems.push(`Workflow ${number}: ${error}`));
    open.add(workflow);
    void workflow.then(() => open.delete(workflow));
    while (open.size >= WINDOW) await Promise.race(open);
    await delay(Math.max(0, 1_000 * number / perSecond - elapsedMs()));
  }
  await Promise.all(open);
}

async function injectFaults(): Promise<void> {
  const faults = [
    () => fleet.killWorkers(1 / 2),
    ...lab ? [] : [() => fleet.killMaster()],
    () => fleet.freezeConsumer(1.5 * LEASE_MS),
  ];
  for (let round = 1; !isOver; round++) {
    for (const fault of faults) await delay(FAULT_PAUSE_MS).then((): unknown => fault());
    if (!lab && round === 1) await fleet.killEverything();
    console.log(`${Math.round(elapsedMs() / 1_000)} s: ${round} rounds of faults`);
  }
}

async function verify(): Promise<void> {
  const recorded = new Set<string>();
  // A process may be frozen just after it has checked its lease, and then begins one stale step.
  const excused = new Set<string>();
  let runs = 0;
  for (const line of (await Deno.readTextFile(fleet.ledger)).trim().split("\n")) {
    const [event, pid = "", step = ""] = line.split(" ");
    if (event === "frozen") excused.add(pid);
    else if (event === "recorded") recorded.add(step);
    else {
      runs++;
      if (recorded.has(step) && !excused.delete(pid)) problems.push(`Step ${step} ran again`);
    }
  }
  const { counts, totals } = await orders.show();
  console.log(JSON.stringify({ ...counts, ...totals }));
  assertEquals(problems, []);
  assertEquals(totals.put, 3 * count, "workflows and children");
  assertEquals(fleet.failedConsumers, 0, "consumers that gave up");
  console.log(`ok: ${count} workflows; their ${4 * count} steps ran ${runs} times`);
}
