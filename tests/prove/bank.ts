/**
 * Transfers money between PostgreSQL and MariaDB, and runs the jobs of a transactional queue, while
 * masters, workers, clients and both databases are killed. Then it audits both databases.
 * One-phase jobs run too, a quarter as many in each database, also through stalls, cancellations
 * and a restore. On Linux, the disk of one member, of the master or of every member also stalls for
 * 0.2 to 10 s, with and without a kill meanwhile. That needs cc.
 *
 * `deno run -A tests/prove/bank.ts [--seconds 600] [--jobs 10000] [--rest-ms N]`
 *
 * With `--rest-ms` the clients pause after each fault, to spare a shared machine. With `--silent`,
 * which needs root, hosts vanish and lose their databases instead; `--short` tries two such faults.
 *
 * @module
 */
import { randomInt } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import { assertEquals } from "@std/assert";
import { type ClusterClient, ClusterError } from "../../lib/mod.ts";
import { DISK_STALL_MS } from "../support/chaos/disk_stalls.ts";
import { poll, whenReady } from "../support/polling.ts";
import {
  type Bank,
  BankCluster,
  DISK_FAULTS,
  FAULTS,
  type Step,
  TRANSACTION_MS,
} from "./bank/bank_cluster.ts";
import { OnePhaseJobs } from "./bank/bank_one_phase.ts";
import { NetworkLab } from "./support/network_lab.ts";
import { SilentFaults } from "./support/silent_faults.ts";
import { flagNumber } from "./support/table.ts";

const CLIENTS = 16;
const ACCOUNTS = 200;
const BALANCE = 1_000;
/** Milliseconds after the last fault within which nothing may remain prepared. */
const HEALING_MS = 60_000;
/** Milliseconds without progress after which the run has failed. */
const STALL_MS = 120_000;
/** Milliseconds past its timeout within which a transaction must have freed the databases. */
const RELEASE_MS = 15_000;
/** Backends in one database: on each member, a worker's 16 and the node's own, twice over. */
const BACKENDS = 2 * 3 * (16 + 4);
const POLL_MS = 100;

/** The tables of each database. */
export const SCHEMA = `create table account (id int primary key, balance int);
  create table ledger (id int, amount int);
  create table job (id int);
  create table single (id int);
  create table probe (id int);
  insert into account values ${range(0, ACCOUNTS).map((id) => `(${id}, ${BALANCE})`)}`;

/** The size of a run. Every fault happens at least once. */
export interface BankOptions {
  readonly seconds: number;
  readonly jobs: number;
  readonly restMs: number;
  /** Adds disk stalls to the faults, unless `lab` is set. */
  readonly hasDiskStalls?: boolean;
  /** Makes the faults silent. */
  readonly lab?: NetworkLab | undefined;
  readonly log?: (line: string) => void;
}

/** The ids of the transfers, by what their clients were told. */
type Outcomes = Record<"committed" | "aborted" | "unknown", number[]>;

/** Runs the test, and throws if a guarantee is broken. */
export async function proveBank(options: BankOptions): Promise<void> {
  const { seconds, jobs, lab, log } = options;
  await using bank = new BankCluster();
  await bank.start(
    SCHEMA,
    lab,
    options.hasDiskStalls && lab === undefined,
  );
  await createJobQueue(bank, lab !== undefined);
  const onePhase = new OnePhaseJobs(bank);
  await onePhase.create();
  await using silent = lab && new SilentFaults({
    lab,
    voters: bank.voters,
    databases: bank.databases,
    probes: { transactions: commitOn, "key writes": (name, { kv }) => kv.put(name, null) },
    lockMs: TRANSACTION_MS + RELEASE_MS,
    backends: BACKENDS,
    seconds,
  });
  let outcomes: Outcomes;
  {
    await using load = new Load(bank, onePhase);
    outcomes = load.outcomes;
    await waitFor("a commit by every client", STALL_MS, () => load.unsuccessful.size === 0);
    if (silent === undefined) await killInTurn(bank, load, options);
    else await silent.inflict((share) => load.prepareFault(share * jobs));
    log?.(`Transfers: ${load}. Errors: ${JSON.stringify(load.reasons)}`);
  }

  const healedAt = performance.now();
  await awaitRecovery(bank, jobs);
  const settledSeconds = (performance.now() - healedAt) / 1_000;
  const states = await onePhase.audit();
  log?.(`One-phase jobs: ${JSON.stringify(states)}`);
  await silent?.checkReleased();
  await audit(bank, outcomes, jobs);
  log?.(`Job attempts: ${JSON.stringify((await bank.client.queue("jobs").show()).totals)}`);
  if (lab === undefined) {
    const restored = await onePhase.restore(bank).then(() => onePhase.audit()).catch((error) => {
      bank.voters.printEvents();
      throw error;
    });
    log?.(`With those of a restore: ${JSON.stringify(restored)}`);
  }
  log?.(`Passed. Nothing was unfinished ${settledSeconds.toFixed(1)} s after healing`);
}

/** Creates the queue whose jobs commit in both databases. */
export async function createJobQueue(bank: Bank, hasSilentFaults: boolean): Promise<void> {
  const queue = bank.client.queue("jobs");
  const retries = { attempts: 1_000, backoffMs: 500, maxBackoffMs: 2_000 };
  const limits = { concurrency: 8, ...hasSilentFaults && { runTimeoutMs: TRANSACTION_MS } };
  await whenReady(() => queue.create({ to: "go", transactional: true, ...limits, ...retries }));
}

/** Waits until that many jobs are done, and no transaction is unfinished. */
export async function awaitRecovery(bank: Bank, jobs: number): Promise<void> {
  const queue = bank.client.queue("jobs");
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
}

/** Clients that transfer money until they are disposed of. */
export class Load implements AsyncDisposable {
  readonly outcomes: Outcomes = { committed: [], aborted: [], unknown: [] };
  /** How many transfers failed, by error code. */
  readonly reasons: Record<string, number> = {};
  /** The clients that have never committed. */
  readonly unsuccessful: Set<number> = new Set(range(0, CLIENTS));
  isResting = false;
  readonly #bank: Bank;
  readonly #onePhase: OnePhaseJobs;
  readonly #clients: Promise<void>[];
  #lastId = 0;
  #enqueued = 0;
  #isOver = false;

  constructor(bank: Bank, onePhase: OnePhaseJobs) {
    this.#onePhase = onePhase;
    this.#bank = bank;
    this.#clients = range(0, CLIENTS).map((client) => this.#run(client));
  }

  /** Enqueues jobs up to that number, and waits until the cluster is busy committing. */
  async prepareFault(jobs: number): Promise<void> {
    await enqueueJobs(this.#bank, this.#enqueued, Math.ceil(jobs));
    this.#enqueued = Math.ceil(jobs);
    const wanted = this.outcomes.committed.length + randomInt(CLIENTS / 2, 2 * CLIENTS);
    this.isResting = false;
    await waitFor("a commit", STALL_MS, () => this.outcomes.committed.length >= wanted);
    await this.#onePhase.enqueue(Math.ceil(jobs / 4));
  }

  toString(): string {
    return Object.entries(this.outcomes).map(([name, ids]) => `${ids.length} ${name}`).join(", ");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isOver = true;
    await Promise.all(this.#clients);
  }

  #failed({ code, details }: ClusterError): keyof Outcomes {
    const reason = String(details?.["reason"] ?? code);
    this.reasons[reason] = (this.reasons[reason] ?? 0) + 1;
    return code === "TX_UNKNOWN" ? "unknown" : "aborted";
  }

  async #run(client: number): Promise<void> {
    while (!this.#isOver) {
      if (!this.isResting) {
        const id = ++this.#lastId;
        const outcome = await transfer(this.#bank, client, id).then(
          () => "committed" as const,
          (thrown) => this.#failed(ClusterError.from(thrown)),
        );
        this.outcomes[outcome].push(id);
        if (outcome === "committed") {
          this.unsuccessful.delete(client);
          continue;
        }
      }
      await delay(randomInt(5 * POLL_MS));
    }
  }
}

async function killInTurn(
  bank: BankCluster,
  load: Load,
  { seconds, jobs, restMs, hasDiskStalls, log }: BankOptions,
): Promise<void> {
  const faults = hasDiskStalls ? [...FAULTS, ...DISK_FAULTS] : FAULTS;
  const startedAt = performance.now();
  for (let round = 1, progress = 0; progress < 1; round++) {
    const elapsed = (performance.now() - startedAt) / 1_000;
    progress = Math.min(1, elapsed / seconds, round / faults.length);
    await load.prepareFault(progress * jobs);
    const fault = faults[(round - 1) % faults.length] as typeof faults[number];
    const heal = typeof fault === "string"
      ? await bank.inflict(fault)
      : await bank.stallDisks(fault, randomInt(DISK_STALL_MS.min, DISK_STALL_MS.max));
    load.isResting = restMs > 0;
    await Promise.all([heal(), delay(restMs)]);
    log?.(`${elapsed.toFixed(0)} s, fault ${round} ${JSON.stringify(fault)}: ${load}`);
  }
}

/** A transaction on one member's workers, in both databases, that waits for no other's rows. */
async function commitOn(node: string, client: ClusterClient): Promise<void> {
  await client.transact(async (tx) => {
    await tx.call("python", [["orders", "insert into probe values (1)"]], { node });
    await tx.call("go", [["stock", "insert into probe values (1)"]], { node });
  }, { timeoutMs: TRANSACTION_MS });
}

async function transfer(bank: Bank, client: number, id: number): Promise<void> {
  const book = (resource: string, amount: number): Step[] => [
    [
      resource,
      `update account set balance = balance + ${amount} where id = ${randomInt(ACCOUNTS)}`,
    ],
    [resource, `insert into ledger values (${id}, ${amount})`],
  ];
  const amount = randomInt(1, 100);
  await bank.transact(client, { python: book("orders", -amount), go: book("stock", amount) });
}

async function enqueueJobs(bank: Bank, from: number, to: number): Promise<void> {
  const jobs = range(from, to).map((id) => ({
    body: ["orders", "stock"].map((resource) => [resource, `insert into job values (${id})`]),
  }));
  while (jobs.length > 0) {
    await bank.client.queue("jobs").putMany(jobs.splice(0, 1_000), { timeoutMs: 30_000 });
  }
}

/** Checks the ledgers, the total and the rows of the jobs. */
export async function audit(bank: Bank, outcomes: Outcomes, jobs: number): Promise<void> {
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
  await poll(what, holds, { timeoutMs: withinMs, pollMs: POLL_MS });
}

function range(from: number, to: number): number[] {
  return Array.from({ length: to - from }, (_, index) => from + index);
}

if (import.meta.main) {
  await proveBank({
    lab: Deno.args.includes("--silent") ? await NetworkLab.enter() : undefined,
    seconds: Deno.args.includes("--short") ? 0 : flagNumber("seconds", 600),
    jobs: flagNumber("jobs", 10_000),
    restMs: flagNumber("rest-ms", 0),
    hasDiskStalls: Deno.build.os === "linux",
    log: console.log,
  });
}
