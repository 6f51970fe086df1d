/** The load with which `bank_failover.ts` checks that queues on PostgreSQL survive a failover. */
import { setTimeout as delay } from "node:timers/promises";
import { assertEquals } from "@std/assert";
import { ClusterError, type Job, type Queue, type QueueWorker } from "../../../lib/mod.ts";
import { until, WAIT_MS } from "../support/host_nodes.ts";
import type { ReplicatedBank } from "./replicated_bank.ts";

const PAUSE_MS = 50;
const CONCURRENCY = 4;
/** How many completed jobs prove progress: more than can have been in flight when a fault began. */
const PROGRESS_JOBS = 30;

/**
 * A producer and a consumer of numbered jobs on each member. Each job ends by atomically enqueueing
 * its number as a receipt, so a lost or repeated put or completion shows in the receipts.
 */
export class QueueLoad implements AsyncDisposable {
  readonly #bank: ReplicatedBank;
  readonly #producers: Promise<void>[] = [];
  readonly #workers: QueueWorker[] = [];
  /** The numbers whose completion was acknowledged. */
  readonly #done = new Set<number>();
  readonly #violations: string[] = [];
  #puts = 0;
  #runs = 0;
  #isOver = false;

  constructor(bank: ReplicatedBank) {
    this.#bank = bank;
  }

  async start(): Promise<void> {
    const { client, clients, databases: [orders] } = this.#bank;
    await client.queue("receipts").create();
    await client.queue("numbers").create({ attempts: 1_000, backoffMs: 100, leaseMs: 10_000 });
    assertEquals((await orders?.query("select name from muster.queues"))?.length, 2);
    for (const each of clients) {
      const queue = each.queue<number>("numbers");
      const options = { concurrency: CONCURRENCY, onError: () => {}, onFailure: () => {} };
      this.#workers.push(queue.work((job) => this.#run(job), options));
      this.#producers.push(this.#produce(queue));
    }
  }

  /** Waits until `PROGRESS_JOBS` more jobs are done. */
  progress(): Promise<void> {
    const wanted = this.#done.size + PROGRESS_JOBS;
    return until("jobs are done", () => this.#done.size >= wanted);
  }

  /**
   * Stops the producers, checks that every job was completed exactly once, and returns a summary.
   */
  async audit(): Promise<string> {
    await this.#stopProducers();
    await until("the queue is empty", async () => {
      const { ready, delayed, running } = (await this.#bank.client.queue("numbers").show()).counts;
      return ready + delayed + running === 0;
    });
    assertEquals(this.#violations, []);
    const numbers = Array.from({ length: this.#puts }, (_, number) => number);
    assertEquals(await this.#receipts(), numbers, "Not every job has exactly one receipt");
    return `${this.#puts} jobs were completed once each, in ${this.#runs} runs`;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#stopProducers();
    await Promise.all(this.#workers.map((worker) => worker.close()));
  }

  /** Enqueues jobs until stopped. No put may fail: the client must retry through a failover. */
  async #produce(queue: Queue<number>): Promise<void> {
    for (; !this.#isOver; await delay(PAUSE_MS)) {
      const number = this.#puts++;
      await queue.put(number, { timeoutMs: WAIT_MS }).catch((error) => {
        this.#violations.push(`The put of ${number} failed: ${ClusterError.from(error).message}`);
      });
    }
  }

  async #run(job: Job<number>): Promise<void> {
    const { body } = job;
    this.#runs++;
    await delay(PAUSE_MS);
    await job.done(null, { then: { jobs: [{ queue: "receipts", body }] } });
    if (this.#done.has(body)) this.#violations.push(`${body} was completed twice`);
    this.#done.add(body);
  }

  async #receipts(): Promise<number[]> {
    const queue = this.#bank.client.queue<number>("receipts");
    const { ready } = (await queue.show()).counts;
    const numbers = new Map<string, number>();
    await using _worker = queue.work(({ id, body }) => void numbers.set(id, body), {
      concurrency: 100,
    });
    await until("the receipts are read", () => numbers.size >= ready);
    return [...numbers.values()].sort((a, b) => a - b);
  }

  async #stopProducers(): Promise<void> {
    this.#isOver = true;
    await Promise.all(this.#producers);
  }
}
