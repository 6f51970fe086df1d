/**
 * Transfers money between PostgreSQL and MariaDB, and runs the jobs of a transactional queue, while
 * masters, workers, clients and both databases are killed. Then it audits both databases.
 *
 * `deno run -A scripts/prove/bank.ts [--seconds 600] [--jobs 10000] [--rest-ms N]`
 *
 * With `--rest-ms` the clients pause after each fault, to spare a shared machine.
 *
 * @module
 */
import { randomInt } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import { assertEquals } from "@std/assert";
import { ClusterError } from "../../lib/mod.ts";
import { BankCluster, FAULTS, type Step } from "./bank_cluster.ts";
import { flagNumber } from "./table.ts";

const CLIENTS = 16;
const ACCOUNTS = 200;
const BALANCE = 1_000;
/** Milliseconds after the last fault within which nothing may remain prepared. */
const HEALING_MS = 60_000;
/** Milliseconds without progress after which the run has failed. */
const STALL_MS = 120_000;
const POLL_MS = 100;

/** The size of a run. Every fault happens at least once. */
export interface BankOptions {
  readonly seconds: number;
  readonly jobs: number;
  readonly restMs: number;
  readonly log?: (line: string) => void;
}

/** The ids of the transfers, by what their clients were told. */
type Outcomes = Record<"committed" | "aborted" | "unknown", number[]>;

/** Runs the test, and throws if a guarantee is broken. */
export async function proveBank(options: BankOptions): Promise<void> {
  const { jobs, log } = options;
  await using bank = new BankCluster();
  await bank.start(`create table account (id int primary key, balance int);
    create table ledger (id int, amount int);
    create table job (id int);
    insert into account values ${range(0, ACCOUNTS).map((id) => `(${id}, ${BALANCE})`)}`);
  const queue = bank.client.queue("jobs");
  const retries = { attempts: 1_000, backoffMs: 500, maxBackoffMs: 2_000 };
  await queue.create({ to: "go", transactional: true, concurrency: 8, ...retries });
  const outcomes = await transferUnderFaults(bank, options);

  const healedAt = performance.now();
  const atHealing = new Set(await bank.prepared());
  await waitFor(
    "recovery",
    HEALING_MS,
    async () => !(await bank.prepared()).some((gid) => atHealing.has(gid)),
  );
  for (let done = 0; done < jobs;) {
    await waitFor("a job", STALL_MS, async () => done < (done = (await queue.show()).counts.done));
  }
  const left = async (): Promise<
    unknown[]
  > => [...await bank.unfinished(), ...await bank.prepared()];
  await waitFor("the last transaction", HEALING_MS, async () => (await left()).length === 0)
    .catch(async () => assertEquals(await left(), [], "Transactions are stuck"));
  const settledSeconds = (performance.now() - healedAt) / 1_000;
  await audit(bank, outcomes, jobs);
  log?.(`Job attempts: ${JSON.stringify((await queue.show()).totals)}`);
  log?.(`Passed. Nothing was unfinished ${settledSeconds.toFixed(1)} s after healing`);
}

async function transferUnderFaults(
  bank: BankCluster,
  { seconds, jobs, restMs, log }: BankOptions,
): Promise<Outcomes> {
  const outcomes: Outcomes = { committed: [], aborted: [], unknown: [] };
  const startedAt = performance.now();
  let [lastId, enqueued, isResting, isOver] = [0, 0, false, false];
  const clients = Promise.all(
    range(0, CLIENTS).map(async (client) => {
      while (!isOver) {
        if (!isResting) {
          const id = ++lastId;
          const outcome = await transfer(bank, client, id);
          outcomes[outcome].push(id);
          if (outcome === "committed") continue;
        }
        await delay(randomInt(5 * POLL_MS));
      }
    }),
  );
  try {
    for (let round = 1, progress = 0; progress < 1; round++) {
      const elapsed = (performance.now() - startedAt) / 1_000;
      progress = Math.min(1, elapsed / seconds, round / FAULTS.length);
      enqueued = await enqueueJobs(bank, enqueued, Math.ceil(progress * jobs));
      // Each fault must hit a cluster that is committing.
      const wanted = outcomes.committed.length + randomInt(CLIENTS / 2, 2 * CLIENTS);
      isResting = false;
      await waitFor("a commit", STALL_MS, () => outcomes.committed.length >= wanted);
      const fault = FAULTS[(round - 1) % FAULTS.length] as typeof FAULTS[number];
      const heal = await bank.inflict(fault);
      isResting = restMs > 0;
      await Promise.all([heal(), delay(restMs)]);
      const counts = Object.entries(outcomes).map(([name, ids]) => `${ids.length} ${name}`);
      log?.(`${elapsed.toFixed(0)} s, fault ${round} (${fault}): ${counts.join(", ")}`);
    }
  } finally {
    isOver = true;
    await clients;
  }
  return outcomes;
}

async function transfer(bank: BankCluster, client: number, id: number): Promise<keyof Outcomes> {
  const book = (resource: string, amount: number): Step[] => [
    [
      resource,
      `update account set balance = balance + ${amount} where id = ${randomInt(ACCOUNTS)}`,
    ],
    [resource, `insert into ledger values (${id}, ${amount})`],
  ];
  const amount = randomInt(1, 100);
  try {
    await bank.transact(client, { python: book("orders", -amount), go: book("stock", amount) });
    return "committed";
  } catch (error) {
    return ClusterError.from(error).code === "TX_UNKNOWN" ? "unknown" : "aborted";
  }
}

async function enqueueJobs(bank: BankCluster, from: number, to: number): Promise<number> {
  const jobs = range(from, to).map((id) => ({
    body: ["orders", "stock"].map((resource) => [resource, `insert into job values (${id})`]),
  }));
  while (jobs.length > 0) {
    await bank.client.queue("jobs").putMany(jobs.splice(0, 1_000), { timeoutMs: 30_000 });
  }
  return to;
}

async function audit(bank: BankCluster, outcomes: Outcomes, jobs: number): Promise<void> {
  const column = (query: string): Promise<number[][]> =>
    Promise.all(
      bank.databases.map(async (db) =>
        (await db.query(query)).map((row) => Number(Object.values(row)[0]))
      ),
    );
  const [debits = [], credits] = await column("select id from ledger order by id");
  assertEquals(debits, credits, "The ledgers differ");
  const unknown = new Set(outcomes.unknown);
  assertEquals(
    debits.filter((id) => !unknown.delete(id)),
    outcomes.committed.toSorted((a, b) => a - b),
    "The ledgers differ from what the clients were told",
  );
  const total = (await column("select balance from account")).flat().reduce((a, b) => a + b);
  assertEquals(total, 2 * ACCOUNTS * BALANCE, "The total has changed");
  for (const rows of await column("select id from job order by id")) {
    assertEquals(rows, range(0, jobs), "Not every job inserted exactly one row");
  }
}

async function waitFor(
  what: string,
  withinMs: number,
  holds: () => boolean | Promise<boolean>,
): Promise<void> {
  for (const giveUpAt = performance.now() + withinMs; !await holds(); await delay(POLL_MS)) {
    if (performance.now() > giveUpAt) throw new Error(`Waited ${withinMs} ms for ${what}`);
  }
}

function range(from: number, to: number): number[] {
  return Array.from({ length: to - from }, (_, index) => from + index);
}

if (import.meta.main) {
  await proveBank({
    seconds: flagNumber("seconds", 600),
    jobs: flagNumber("jobs", 10_000),
    restMs: flagNumber("rest-ms", 0),
    log: console.log,
  });
}
