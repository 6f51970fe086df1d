import { ClusterError } from "../../../base/core/mod.ts";
import type { EmbeddedQueues, MasterTerm } from "../embedded/mod.ts";
import type { ExternalContext } from "../external_engine.ts";
import {
  BATCH_JOBS,
  JOB_BATCH_BYTES,
  type JobPayload,
  type MigrationProgress,
  type QueueCaller,
  type QueueInfo,
  type ScheduleInfo,
} from "../protocol/mod.ts";
import {
  type Catalog,
  isFinished,
  type JobRecord,
  type Row,
  type ScheduleRecord,
  type StoredQueue,
} from "../table/mod.ts";
import type { Database } from "./database.ts";
import { journalOf } from "./journal_rows.ts";
import { checkOptions } from "./views.ts";

/**
 * Moves what the embedded engine still holds into the database. Each step copies something and then
 * deletes the original. A repeated copy is ignored, and no job runs until all steps are done, so
 * the migration can be interrupted anywhere and needs no record of its progress.
 */
export class Migration {
  readonly #database: Database;
  readonly #embedded: EmbeddedQueues | undefined;
  /** The last finished job that was copied. These cannot be purged: they go with their queue. */
  readonly #copied = new WeakMap<StoredQueue, Row>();
  #mayHaveTopics = true;
  #isChecked = false;
  #lastStep: Promise<unknown> = Promise.resolve();

  /** Takes the embedded engine out of service. */
  constructor(database: Database, { embedded, node }: ExternalContext) {
    this.#database = database;
    this.#embedded = embedded;
    embedded?.retire((term) => {
      const step = (): Promise<MigrationProgress> => this.#step(term);
      return this.#lastStep = this.#lastStep.then(step, step);
    });
    embedded?.onTerm.subscribe((queues) => {
      if (queues().length === 0) return;
      const message = "The embedded engine still has queues; move them with: muster queue migrate";
      node.events.emit({ event: "warning", code: "QUEUE_IN_USE", message });
    });
  }

  /** The embedded queue of that name, if there still is one. */
  async pending(queue: string, caller: QueueCaller): Promise<QueueInfo | undefined> {
    return await this.#embedded?.execute({ op: "show", queue }, caller).catch((error) => {
      if (error instanceof ClusterError && error.code === "QUEUE_NOT_FOUND") return undefined;
      throw error;
    });
  }

  /** The embedded schedule of that name as a row, if there still is one. */
  async pendingSchedule(name: string, caller: QueueCaller): Promise<object | undefined> {
    const shown = this.#embedded?.execute({ op: "schedule-show", name }, caller);
    return await shown?.then(scheduleRowOf, (error) => {
      if (error instanceof ClusterError && error.code === "SCHEDULE_NOT_FOUND") return undefined;
      throw error;
    });
  }

  /** The patterns that embedded queues are still bound to. */
  async pendingTopics(caller: QueueCaller): Promise<string[]> {
    if (!this.#mayHaveTopics || this.#embedded === undefined) return [];
    const { topics = [] } = await this.#embedded.execute({ op: "publish", events: [] }, caller);
    this.#mayHaveTopics = topics.length > 0;
    return topics;
  }

  /** Has the master do one step. */
  async next(caller: QueueCaller): Promise<MigrationProgress> {
    return await this.#embedded?.execute({ op: "migrate" }, caller) ??
      { count: 0, remaining: 0, done: true };
  }

  async #step(term: MasterTerm): Promise<MigrationProgress> {
    await term.confirm();
    const queues = [...term.catalog.queues.values()];
    const [schedule] = term.catalog.schedules.values();
    for (const { record } of queues) checkOptions(record.name, record.options);
    // The embedded engine takes no requests any more, so one check is enough.
    if (!this.#isChecked && term.catalog.hasWorkflows()) {
      for (const queue of queues) checkMovable(term.catalog, queue);
    }
    this.#isChecked = true;
    const size = (): number => queues.reduce((sum, { jobs }) => sum + jobs.size, 0);
    const before = size();
    if (queues[0] !== undefined) await this.#moveJobs(term, queues[0]);
    else if (schedule !== undefined) await this.#moveSchedule(term, schedule);
    else await this.#database.call("import-finish");
    const done = queues.length === 0 && schedule === undefined;
    return { count: before - size(), remaining: size(), done };
  }

  async #moveJobs(term: MasterTerm, stored: StoredQueue): Promise<void> {
    const { catalog } = term;
    const { name: queue, options: defaults, definer: principal } = stored.record;
    for (const consumer of [...stored.deliveries.consumers.keys()]) {
      await term.propose("close", { queue, consumer });
    }
    const batch = nextBatch(stored, this.#copied.get(stored));
    const lines = batch.map(({ flow, blob }) =>
      catalog.blobs.read(flow?.payload || blob) as string
    );
    const jobs = batch.map((job, index) => rowOf(catalog, job, JSON.parse(lines[index] as string)));
    await this.#database.call("import-queue", { queue, defaults, principal, jobs }, { lines });
    const last = batch.at(-1);
    if (last === undefined) await term.propose("delete", { queue, force: true });
    else if (isFinished(last)) this.#copied.set(stored, [last.at, last.serial]);
    else await term.propose("purge", { queue, ids: batch.map((job) => catalog.idOf(job.serial)) });
  }

  async #moveSchedule(term: MasterTerm, { info, definer }: ScheduleRecord): Promise<void> {
    await this.#database.call("import-schedule", { ...scheduleRowOf(info), definer });
    await term.propose("schedule-remove", { name: info.name });
  }
}

/** Refuses a parent that waits for children: moving either alone would break their link. */
function checkMovable(catalog: Catalog, { record, jobs }: StoredQueue): void {
  const { ready, delayed, waiting, running, dead, archived } = jobs.byState;
  for (const rows of [waiting, running, ready, delayed, dead, archived]) {
    for (const [, serial] of rows.range(rows.size)) {
      if (!catalog.family.hasChildren(serial)) continue;
      throw new ClusterError(
        "NOT_SUPPORTED",
        `Job ${catalog.idOf(serial)} of queue "${record.name}" cannot be migrated while it has ` +
          "unfinished children; restart without --queues, and let them finish or cancel them",
      );
    }
  }
}

/** A schedule as a row of `schedules`, without its definer. */
function scheduleRowOf(info: ScheduleInfo): object {
  const { name, body, paused, next, runs, misses, lastRun, lastMiss, ...options } = info;
  return {
    ...{ name, options, body: JSON.stringify(body), paused, next, runs, misses },
    last_run: lastRun,
    last_miss: lastMiss,
  };
}

/** Jobs that have not finished, or else those with history that come after `copied`. */
function nextBatch({ jobs }: StoredQueue, copied: Row = [-Infinity, 0]): JobRecord[] {
  const { ready, delayed, waiting, dead, archived } = jobs.byState;
  const rows = [ready, delayed, waiting, dead].find(({ size }) => size > 0)?.range(BATCH_JOBS) ??
    archived.range(BATCH_JOBS, copied[0], copied[1] + 1);
  const batch: JobRecord[] = [];
  let bytes = 0;
  for (const row of rows) {
    const job = jobs.get(row[1]) as JobRecord;
    batch.push(job);
    const { recordBytes = 0, otherBytes = 0 } = job.flow ?? {};
    bytes += job.bytes + (job.history?.checkpointBytes ?? 0) + recordBytes + otherBytes;
    if (bytes > 2 * JOB_BATCH_BYTES) break;
  }
  return batch;
}

/** A job as a row of `jobs`, with its deduplication id. */
function rowOf(catalog: Catalog, job: JobRecord, { key, group, dedupId }: JobPayload): object {
  const { state, priority, at, history } = job;
  const { failures = 0, crashes = 0, losses = 0, reason, checkpointBytes = 0 } = history ?? {};
  const read = (blob = 0): string | undefined => blob === 0 ? undefined : catalog.blobs.read(blob);
  return {
    state: state === "waiting" ? "delayed" : isFinished(job) ? "done" : state,
    cancelled: state === "cancelled",
    result: isFinished(job) ? read(job.blob) : undefined,
    journal: journalOf(catalog, job),
    ...{ priority, at, failures, crashes, losses, reason },
    imported_id: catalog.idOf(job.serial),
    place: job.position,
    created_at: job.createdAt,
    expires_at: job.expiresAt || null,
    bytes: job.bytes + checkpointBytes + (job.flow?.payloadBytes ?? 0),
    suspect: history?.isSuspect ?? false,
    key: JSON.stringify(key),
    group: JSON.stringify(group),
    dedup_id: JSON.stringify(dedupId),
    error: read(history?.error),
    checkpoint: catalog.journal.readCheckpoint(job),
  };
}
