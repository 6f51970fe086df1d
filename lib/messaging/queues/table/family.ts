import type { Millis } from "../../../base/core/mod.ts";
import { BATCH_JOBS, type ChildOutcome, JOB_RECORD_BYTES, MAX_ANCESTORS } from "../protocol/mod.ts";
import type { Stamp } from "./commands.ts";
import type { Deliveries } from "./deliveries.ts";
import { flowOf } from "./flow.ts";
import { isActive, type JobRecord } from "./job_index.ts";
import { recordText, TOO_MANY_BYTES } from "./journal.ts";
import type { Kin, QueueContext, QueueState } from "./queue_state.ts";
import { SortedRows } from "./sorted_rows.ts";
import { countChild, wake } from "./waits.ts";

/** A queue with its consumers. */
export type Home = QueueState & { readonly deliveries: Deliveries };

/** What the family needs of the catalog. */
export interface FamilyContext extends Pick<QueueContext, "journal"> {
  /** The queues that have not been deleted. */
  readonly queues: ReadonlyMap<string, Home>;
  /** The counter behind serials. */
  readonly record: { next: number };
  /** The public id for a serial. */
  idOf(serial: number): string;
}

/** A job with its queue. */
export interface Located {
  /** The queue. */
  readonly queue: Home;
  /** A copy of the job's entry. */
  readonly job: JobRecord;
}

/** Parents and children, in any queues: passes outcomes up, and cancellation down. */
export class Family implements Kin {
  /** The children that have not ended, with the indexes of their wait and of their outcome. */
  readonly #links = new SortedRows<[parent: number, child: number, wait: number, index: number]>(
    4,
    2,
  );
  /** The number of the queue of each parent and child. */
  readonly #homes = new SortedRows<[serial: number, queue: number]>(2, 1);
  /** Cancellations that have yet to reach the children with serials from `from` to before `end`. */
  readonly #spreading = new SortedRows<[parent: number, from: number, end: number, kill: number]>(
    4,
    1,
  );
  /** Everything that a snapshot holds, in its order there. */
  readonly rows: readonly SortedRows[] = [this.#links, this.#homes, this.#spreading];
  readonly #context: FamilyContext;

  /** No job has children yet. */
  constructor(context: FamilyContext) {
    this.#context = context;
  }

  /** Whether `spread` has something to do. It waits for restored one-phase queues. */
  get isSpreading(): boolean {
    return this.#spreading.size > 0 &&
      this.#context.queues.values().every(({ record }) => record.restored === undefined);
  }

  /** A parent or child, unless it is gone. */
  find(serial: number): Located | undefined {
    const number = this.#homes.get(serial)?.[1];
    if (number === undefined) return undefined;
    for (const queue of this.#context.queues.values()) {
      if (queue.record.number === number) {
        return { queue, job: queue.jobs.get(serial) as JobRecord };
      }
    }
    return undefined;
  }

  /** A job and the ancestors that wait for it, nearest first, up to one more than the limit. */
  lineage(first: Located): Located[] {
    const all = [first];
    for (let { job } = first; all.length <= MAX_ANCESTORS;) {
      const parent = job.flow?.parent ?? 0;
      const found = this.#links.get(parent, job.serial) && this.find(parent);
      if (found === undefined) break;
      all.push(found);
      job = found.job;
    }
    return all;
  }

  /** Whether any child of a job has not ended. */
  hasChildren(serial: number): boolean {
    return this.#links.first(serial)?.[0] === serial;
  }

  /** The serials of the children that have not ended. */
  childrenOf(serial: number): number[] {
    return this.#links.of(serial).map((row) => row[1]);
  }

  /** Links new jobs to their parent's wait. Their serials are consecutive. */
  adopt(parent: Located, wait: number, firstSerial: number, homes: readonly QueueState[]): void {
    this.#settle(parent.job.serial, parent.queue);
    for (const [offset, home] of homes.entries()) {
      this.#links.set([parent.job.serial, firstSerial + offset, wait, wait + 1 + offset]);
      this.#settle(firstSerial + offset, home);
    }
  }

  /** See {@linkcode Kin.ended}. */
  ended(child: JobRecord, outcome: Omit<ChildOutcome, "id">, now: Millis): void {
    const link = this.#links.get(child.flow?.parent ?? 0, child.serial);
    if (link === undefined) return;
    this.#links.delete(link[0], link[1]);
    const { queue, job } = this.find(link[0]) ?? {};
    // A parent that has finished without history has no records left.
    if (queue === undefined || !job?.flow?.records) return;
    const { journal } = this.#context;
    const flow = job.flow;
    const kept = flow.recordBytes > JOB_RECORD_BYTES && outcome.result !== undefined
      ? { state: "dead", error: `Its result was dropped: ${TOO_MANY_BYTES.error.message}` } as const
      : outcome;
    const id = this.#context.idOf(child.serial);
    const text = recordText(
      { type: "child", id, ...kept, ...flow.isCancelled && { late: true } },
      now,
    );
    queue.jobs.update(job, () => {
      journal.fill(job, link[3], text);
      const isOver = countChild(journal, job, link[2]) || flow.recordBytes > JOB_RECORD_BYTES;
      if (isOver && job.state === "waiting") wake(journal, job, now);
    });
  }

  /** See {@linkcode Kin.moved}. */
  moved(serial: number, to: QueueState | undefined): void {
    if (this.#homes.delete(serial) && to !== undefined) this.#settle(serial, to);
  }

  /**
   * Cancels a job that has not finished, and begins to cancel its children. A workflow that is
   * neither killed nor dead runs again, to compensate.
   */
  cancel({ queue, job }: Located, kill: boolean, stamp: Stamp): void {
    if (job.flow?.isWorkflow !== true) return queue.deliveries.cancel(job, stamp);
    const flow = flowOf(job);
    const ends = kill || job.state === "dead";
    if (flow.isCancelled && !ends) return;
    if (this.hasChildren(job.serial)) {
      this.#spreading.set([job.serial, 0, this.#context.record.next, Number(kill)]);
    }
    queue.jobs.update(job, () => {
      flow.isCancelled = true;
      flow.isKilled = ends;
      if (job.state === "waiting" || job.state === "delayed") {
        wake(this.#context.journal, job, stamp.now);
      }
    });
    if (ends || job.state === "running") queue.deliveries.cancel(job, stamp);
  }

  /** Passes cancellations on to a batch of children. */
  spread(stamp: Stamp): void {
    if (!this.isSpreading) return;
    for (let left = BATCH_JOBS, row; left > 0 && (row = this.#spreading.first()); left--) {
      const [parent, from, end, kill] = row;
      const [, serial = end] = this.#links.of(parent, 1, from)[0] ?? [];
      if (serial >= end) {
        this.#spreading.delete(parent);
        continue;
      }
      this.#spreading.set([parent, serial + 1, end, kill]);
      const child = this.find(serial);
      if (child !== undefined && isActive(child.job)) this.cancel(child, kill === 1, stamp);
    }
  }

  #settle(serial: number, { record }: QueueState): void {
    this.#homes.set([serial, record.number ??= this.#context.record.next++]);
  }
}
