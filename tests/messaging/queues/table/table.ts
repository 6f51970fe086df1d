import { assertEquals } from "@std/assert";
import type { ErrorData } from "../../../../lib/base/core/mod.ts";
import type {
  EnqueuedJob,
  QueueOptions,
  Refusals,
  ScheduleInfo,
} from "../../../../lib/messaging/queues/protocol/mod.ts";
import {
  type Catalog,
  type JobRecord,
  QUEUE_TABLE,
  type QueueTable,
  type StoredQueue,
  type Taken,
  tokenOf,
  WORKFLOWS_GATE,
} from "../../../../lib/messaging/queues/table/mod.ts";
import {
  EPOCH_TABLE,
  State,
  TableRegistry,
  VERSION_TABLE,
} from "../../../../lib/cluster/state/store/mod.ts";

export const REGISTRY = new TableRegistry([
  EPOCH_TABLE,
  QUEUE_TABLE,
  VERSION_TABLE,
  WORKFLOWS_GATE,
]);
/** The time at which each test starts. */
export const START = 1_000_000;

/** The fields of all results and errors that tests read. */
type Reply = Partial<
  & Omit<ErrorData, "retryable">
  & ScheduleInfo
  & { consumer: string; count: number; remaining: number; refused: Refusals; state: string }
>;

/** A queue table with the queue "q", which commands use unless they name another. */
export class Table {
  readonly state = new State(REGISTRY);
  readonly table = this.state.table("queues") as QueueTable;
  readonly catalog: Catalog = this.table.catalog;
  readonly queue: StoredQueue;
  now = START;

  constructor(options: Partial<QueueOptions> = {}) {
    this.state.apply(1, { type: "epoch-begin", epoch: "00000000" }, "epoch");
    this.apply("create", { options });
    this.queue = this.catalog.queues.get("q")!;
  }

  /** Applies a command, and returns its result or its error. */
  apply<Result = Reply>(name: string, fields: object = {}): Result {
    const stamp = { now: this.now, uptime: this.now - START, seed: 7 };
    const entry = JSON.stringify({ type: `queues-${name}`, queue: "q", ...stamp, ...fields });
    const { outcome } = this.state.apply(this.state.appliedIndex + 1, JSON.parse(entry), "queues");
    return (outcome.ok ? outcome.result : outcome.error) as Result;
  }

  /** Enqueues jobs of two bytes, and returns their ids. */
  put(...jobs: object[]): string[] {
    const reply = this.tryPut(jobs);
    assertEquals(reply.code, undefined);
    return reply.jobs.map(({ id }) => id);
  }

  tryPut(jobs: object[], fields: object = {}): Reply & { jobs: EnqueuedJob[] } {
    return this.apply("put", { jobs: jobs.map((job) => ({ payload: "{}", ...job })), ...fields });
  }

  /** Takes jobs, by default with a new consumer. */
  take(max = 1, consumer = this.apply("open").consumer!, cursor = 0): {
    consumer: string;
    cursor: number;
    ids: string[];
    tokens: string[];
  } {
    const taken = this.apply<Taken>("take", { consumer, cursor, max });
    const ids = taken.jobs.map(({ job }) => this.catalog.idOf(job.serial));
    const tokens = taken.jobs.map(({ hold }) => tokenOf(hold));
    return { consumer, cursor: taken.cursor, ids, tokens };
  }

  settle(token: string | undefined, action: string, fields: object = {}): void {
    assertEquals(this.apply("settle", { settle: [{ token, action, ...fields }] }).refused, {});
  }

  /** Takes the next job, and settles it. */
  run(action: string, fields: object = {}): void {
    this.settle(this.take().tokens[0], action, fields);
  }

  job(id: string | undefined, queue = this.queue): JobRecord | undefined {
    return queue.jobs.get(Number(id?.split("-")[1]));
  }

  states(ids: readonly (string | undefined)[]): (string | undefined)[] {
    return ids.map((id) => this.job(id)?.state);
  }

  dueInMs(): number {
    return this.queue.dueInMs({ now: this.now, seed: 0 });
  }

  /** Lets time pass, and does what is due in the queue. */
  pass(ms: number): void {
    this.now += ms;
    this.apply("tick");
  }
}
