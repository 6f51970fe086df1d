import { assert, assertEquals } from "@std/assert";
import { ClusterError } from "../../../lib/mod.ts";
import { whenReady } from "../../support/polling.ts";
import { type Bank, type BankCluster, TRANSACTION_MS } from "./bank_cluster.ts";

/** Each has a queue of its name. */
const RESOURCES = ["orders", "stock"] as const;
const SERVICES = { orders: "python", stock: "go" };
const SLEEP = { orders: "select pg_sleep", stock: "do sleep" };
/** These jobs of each batch take a second, so that the next fault finds them open. */
const SLOW = [2, 3, 4];
/** One job in this many fails after its write. */
const FAILING = 11;
/** One job in this many is cancelled. */
const CANCELLED = 7;
/** Jobs of each queue in the backup. */
const RESTORED = 40;
const PATIENT = { timeoutMs: 120_000 };

/** The bank's one-phase jobs. Each inserts its number into the table `single`. */
export class OnePhaseJobs {
  readonly #bank: Bank;
  /** By resource, the ids of the jobs in the order of their numbers. */
  readonly #ids = { orders: [] as string[], stock: [] as string[] };
  /** The jobs of which `cancel` said that they were cancelled. */
  readonly #cancelled = new Set<string>();

  constructor(bank: Bank) {
    this.#bank = bank;
  }

  /** Few attempts, so that faults make jobs dead. */
  async create(): Promise<void> {
    const limits = {
      attempts: 2,
      backoffMs: 100,
      concurrency: 4,
      leaseMs: 3_000,
      runTimeoutMs: TRANSACTION_MS,
    };
    for (const onePhase of RESOURCES) {
      const to = SERVICES[onePhase];
      await whenReady(() =>
        this.#bank.client.queue(onePhase).create({ to, transactional: true, onePhase, ...limits })
      );
    }
  }

  /** Fills each queue up to that many jobs, and cancels some of them while they start. */
  async enqueue(total: number): Promise<void> {
    const from = this.#ids.orders.length;
    await this.#put(total);
    await this.#cancel(from);
  }

  /** Restores a backup whose jobs have partly committed since, and cancels some of them. */
  async restore(bank: BankCluster): Promise<void> {
    const from = this.#ids.orders.length;
    for (const name of RESOURCES) await bank.client.queue(name).pause();
    await this.#put(from + RESTORED);
    await bank.restoreAfter(() =>
      Promise.all(RESOURCES.map(async (name) => {
        await bank.client.queue(name).resume();
        await this.#stateOf(name, this.#ids[name][from + CANCELLED] as string);
      }))
    );
    await this.#cancel(from);
    for (const name of RESOURCES) {
      // The token that defined it is gone.
      await bank.client.queue(name).alter({ to: SERVICES[name] });
      await bank.client.queue(name).resume();
    }
  }

  /** Waits for all jobs, and checks that exactly the done ones have a row. Returns their states. */
  async audit(): Promise<Record<string, number>> {
    const counts: Record<string, number> = {};
    for (const [index, name] of RESOURCES.entries()) {
      const done: number[] = [];
      for (const [number, id] of this.#ids[name].entries()) {
        const state = await this.#stateOf(name, id);
        counts[state] = (counts[state] ?? 0) + 1;
        if (state === "done") done.push(number);
        if (this.#cancelled.has(id)) assertEquals(state, "cancelled");
      }
      const database = this.#bank.databases[index];
      const rows = await database?.query("select id from single order by id");
      assertEquals(rows?.map(({ id }) => id), done, `The rows in ${name} are not its done jobs`);
      const markers = await database?.query("select id from muster_jobs");
      assertEquals(markers?.length, done.length, "Not every job committed in one phase");
    }
    for (const state of ["done", "dead", "cancelled"]) {
      assert(counts[state], `No one-phase job is ${state}`);
    }
    return counts;
  }

  async #put(total: number): Promise<void> {
    for (const name of RESOURCES) {
      const ids = this.#ids[name];
      while (ids.length < total) {
        const jobs = Array.from({ length: Math.min(total - ids.length, 1_000) }, (_, offset) => {
          const number = ids.length + offset;
          const pause = `${SLEEP[name]}(${SLOW.includes(offset) ? 1 : 0.02})`;
          const last = number % FAILING === 1 ? "select * from nowhere" : pause;
          return { body: [[name, `insert into single values (${number})`], [name, last]] };
        });
        ids.push(
          ...(await this.#bank.client.queue(name).putMany(jobs, PATIENT)).map(({ id }) => id),
        );
      }
    }
  }

  async #cancel(from: number): Promise<void> {
    await Promise.all(
      RESOURCES.flatMap((name) =>
        this.#ids[name].slice(from).filter((_, offset) => offset % CANCELLED === 0).map(
          async (id) => {
            // The audit holds whether or not a request that timed out took effect.
            const state = await this.#bank.client.queue(name).cancel(id).catch(() => {});
            if (state === "cancelled") this.#cancelled.add(id);
          },
        )
      ),
    );
  }

  /** Waits until a job has ended. */
  async #stateOf(name: string, id: string): Promise<string> {
    const queue = this.#bank.client.queue(name);
    return await queue.result(id, PATIENT).then(() => "done", async (error) => {
      if (ClusterError.from(error).code !== "JOB_FAILED") throw error;
      return (await queue.job(id)).state;
    });
  }
}
