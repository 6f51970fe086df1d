import {
  EncodedJson,
  encodeJson,
  type Json,
  type Millis,
  SeededRandom,
  Signal,
  utf8Bytes,
} from "../../../base/core/mod.ts";
import type { Blobs } from "../../../cluster/state/store/mod.ts";
import {
  BATCH_JOBS,
  type ChildOutcome,
  type DeadReason,
  DEFAULT_HISTORY_BYTES,
  DEFAULT_HISTORY_MS,
  JOB_ERROR_CHARACTERS,
  MAX_CRASHES,
  MAX_LOSSES,
  type QueueInfo,
  type QueueOptions,
} from "../protocol/mod.ts";
import { expiryTime, type Stamp } from "./commands.ts";
import { DedupWindow } from "./dedup_window.ts";
import { type Flow, flowOf } from "./flow.ts";
import { historyOf, isActive, isFinished, JobIndex, type JobRecord } from "./job_index.ts";
import type { Journal } from "./journal.ts";
import { resolve, wake } from "./waits.ts";

/** The longest backoff after an expired lease, which is rarely the job's fault. */
const MAX_LOSS_BACKOFF_MS = 30_000;
/** How late results may be removed, so that one command removes many. */
const RESULT_SLACK_MS = 1_000;
/** The share of its limit to which history is trimmed, for the same reason. */
const TRIMMED_SHARE = 15 / 16;
/** The outcome of a child that is deleted before it ends. */
const DELETED = { state: "cancelled", error: "The job was purged, or its queue deleted" } as const;

/** What a queue tells about its jobs, which may have a parent or children in any queue. */
export interface Kin {
  /** A job is done, dead, cancelled or deleted. This may change any other job. */
  ended(job: JobRecord, outcome: Omit<ChildOutcome, "id">, now: Millis): void;
  /** A job is in another queue now, or in none. */
  moved(serial: number, to: QueueState | undefined): void;
}

/** What all queues share. */
export interface QueueContext {
  /** Payloads, results, checkpoints and errors, each as JSON. */
  readonly blobs: Blobs;
  /** Records, attempts, logs and mailboxes. */
  readonly journal: Journal;
  /** Parents and children. */
  readonly family: Kin;
  /** The key of the hash of ids, and the time of the last command. */
  readonly record: { readonly salt: number; readonly time: Millis };
  /** Whether the cluster has passed `WORKFLOWS_GATE`. */
  hasWorkflows(): boolean;
  /** Whether the log has raised the cluster version that far. */
  hasVersion(version: number): boolean;
}

/** A queue's definition and counters, as a snapshot holds them. */
export interface QueueRecord {
  /** Its name. */
  readonly name: string;
  /** Its settings; replaced, never changed. */
  options: QueueOptions;
  /** The principal that set `options.to`. */
  definer: string | null;
  /** Whether deliveries are stopped. */
  paused: boolean;
  /** Events since it was created. */
  readonly totals: QueueInfo["totals"] & { done: number };
  /** Identifies it in rows, once it has had a parent or a child. */
  number?: number;
  /**
   * Set on a one-phase queue from a restore until its jobs have been looked up in their database.
   * Any of them may have committed since `at`, so meanwhile none starts or ends otherwise.
   */
  restored?: { readonly resource: string; readonly at: Millis };
}

/** One queue's jobs, and the transitions between their states. */
export class QueueState {
  /** Its definition. */
  readonly record: QueueRecord;
  /** Its jobs. */
  readonly jobs: JobIndex = new JobIndex(() => this.record.options);
  /** Its deduplication ids. */
  readonly ids: DedupWindow = new DedupWindow((serial) => {
    const { unique, keepIds } = this.record.options;
    const job = unique ? this.jobs.get(serial) : undefined;
    return keepIds ? job !== undefined && job.state !== "cancelled" : isActive(job);
  });
  /** The entries of `ids` whose jobs were cancelled or purged. */
  readonly freedIds: DedupWindow = new DedupWindow();
  /** What it shares with the other queues. */
  readonly context: QueueContext;
  /** A job finished, died or left the queue. Listeners run mid-command, and only take note. */
  readonly onEnded: Signal<[serial: number]> = new Signal();
  readonly #blobs: Blobs;

  /** An empty queue. */
  constructor(record: QueueRecord, context: QueueContext) {
    this.record = record;
    this.context = context;
    this.#blobs = context.blobs;
  }

  /** Whether a job's attempts are stored, and everything of it is kept once it has finished. */
  keepsHistory({ flow }: JobRecord): boolean {
    const { historyMs = null } = this.record.options;
    return historyMs === null ? flow?.isWorkflow === true : historyMs > 0;
  }

  /** Puts a job back in line at its old position. */
  requeue(job: JobRecord, now: Millis, delayMs: Millis = 0): void {
    this.jobs.update(job, () => {
      job.state = delayMs > 0 ? "delayed" : "ready";
      job.at = now + delayMs;
    });
  }

  /** Counts an unsuccessful attempt: the job is retried after its backoff, or is dead. */
  fail(
    job: JobRecord,
    counter: "failures" | "crashes" | "losses",
    error: string,
    stamp: Stamp,
  ): void {
    const { options, totals } = this.record;
    const count = ++historyOf(job)[counter];
    totals[counter]++;
    const limit = { failures: options.attempts, crashes: MAX_CRASHES, losses: MAX_LOSSES }[counter];
    if (count >= limit) return this.bury(job, counter, error, stamp.now);
    this.#setError(job, error);
    const backoffMs = Math.min(
      options.backoffMs * 2 ** Math.min(count - 1, 40),
      options.maxBackoffMs,
      counter === "losses" ? MAX_LOSS_BACKOFF_MS : Infinity,
    );
    const jitter = 0.8 + 0.4 * new SeededRandom(stamp.seed ^ job.serial).next();
    this.requeue(job, stamp.now, Math.round(backoffMs * jitter));
  }

  /** Makes a job dead. */
  bury(job: JobRecord, reason: DeadReason, error: string | undefined, now: Millis): void {
    if (error !== undefined) this.#setError(job, error);
    this.jobs.update(job, () => {
      historyOf(job).reason = reason;
      job.state = "dead";
      job.at = now;
      job.expiresAt = 0;
    });
    this.onEnded.emit(job.serial);
    if (!job.flow?.parent) return;
    const why = error?.slice(0, JOB_ERROR_CHARACTERS) ?? `The job is dead (${reason})`;
    this.context.family.ended(job, { state: "dead", error: why }, now);
  }

  /** Stores a job's result. Unless the job keeps history, that is all that remains of it. */
  finish(job: JobRecord, state: "done" | "cancelled", result: Json, now: Millis): void {
    const { jobs, record } = this;
    const text = result === null ? "" : encodeJson(result);
    const bytes = result instanceof EncodedJson ? result.bytes : utf8Bytes(text);
    const isArchived = this.keepsHistory(job);
    // Evict first, so that the new result survives even if the clock went back.
    const budget = Math.max(record.options.keepResultsBytes, jobs.resultBytes - 1_024);
    while (!isArchived && jobs.resultBytes + bytes > budget) {
      this.discard(jobs.firstIn(jobs.byState.done) as JobRecord);
    }
    jobs.update(job, () => {
      if (isArchived) this.#archive(job);
      else this.#dropBlobs(job);
      job.blob = text === "" ? 0 : this.#blobs.add(text);
      job.bytes = bytes;
      job.state = state;
      job.at = now;
    });
    record.totals[state]++;
    this.onEnded.emit(job.serial);
    if (job.flow === undefined) return;
    if (state === "cancelled") this.#freeId(job);
    this.context.family.ended(job, state === "done" ? { state, result } : { state }, now);
  }

  /** Stores a job's checkpoint, or deletes it. */
  checkpoint(job: JobRecord, value: Json | undefined): void {
    const text = value === undefined ? "" : JSON.stringify(value);
    this.jobs.update(job, () => {
      const history = historyOf(job);
      this.context.journal.dropCheckpoint(history.checkpoint);
      history.checkpoint = text === "" ? 0 : this.#blobs.add(text);
      history.checkpointBytes = utf8Bytes(text);
    });
  }

  /** Moves a job to the back of a queue, which may be this one. One that has ended is revived. */
  moveTo(target: QueueState, job: JobRecord, position: number, now: Millis): void {
    this.jobs.remove(job);
    job.position = position;
    if (!isActive(job)) {
      if (job.flow?.isArchived) this.#unarchive(job, job.flow);
      if (job.flow !== undefined) job.flow.clearedBefore = job.flow.records;
      Object.assign(historyOf(job), { failures: 0, crashes: 0, losses: 0, reason: undefined });
      job.state = "ready";
      job.at = now;
    }
    target.jobs.add(job);
    if (job.flow !== undefined) this.context.family.moved(job.serial, target);
    this.onEnded.emit(job.serial);
  }

  /** Forgets a job. */
  discard(job: JobRecord): void {
    this.jobs.remove(job);
    this.#dropBlobs(job);
    this.onEnded.emit(job.serial);
    if (job.flow === undefined) return;
    const { family, record } = this.context;
    family.moved(job.serial, undefined);
    if (isFinished(job)) return;
    this.#freeId(job);
    family.ended(job, DELETED, record.time);
  }

  /** Reduces a batch of the oldest jobs with history to their results, while `isDue` holds. */
  trimHistory(stamp: Stamp, isDue: (job: JobRecord) => boolean = () => true): void {
    const { jobs, record: { options } } = this;
    for (let left = BATCH_JOBS; left > 0; left--) {
      const job = jobs.firstIn(jobs.byState.archived);
      if (job === undefined || !isDue(job)) return;
      if (job.at + options.keepResultsMs <= expiryTime(stamp)) this.discard(job);
      else {
        jobs.update(job, () => this.#dropHistory(job));
        // As in `finish`, a lowered limit takes effect gradually.
        const budget = Math.max(options.keepResultsBytes, jobs.resultBytes - job.bytes - 1_024);
        while (jobs.resultBytes > budget) {
          this.discard(jobs.firstIn(jobs.byState.done) as JobRecord);
        }
      }
    }
  }

  /** Milliseconds until `advance` or `sweep` has something to do; at most 0 if it has now. */
  dueInMs(stamp: Stamp): Millis {
    if (this.record.restored !== undefined) return Infinity;
    const { byState: { delayed, waiting, done, archived }, expiring, groups, historyBytes } =
      this.jobs;
    const expiry = Math.min(
      expiring.first()?.[0] ?? Infinity,
      (done.first()?.[0] ?? Infinity) + this.record.options.keepResultsMs + RESULT_SLACK_MS,
      (archived.first()?.[0] ?? Infinity) + this.#historyMs + RESULT_SLACK_MS,
      this.#idsExpireAt(),
    );
    if (historyBytes > this.#historyLimit) return 0;
    const due = Math.min(delayed.first()?.[0] ?? Infinity, waiting.first()?.[0] ?? Infinity);
    return Math.min(due - stamp.now, expiry - expiryTime(stamp), groups.dueInMs(stamp.now));
  }

  /**
   * Buries a batch of expired jobs, and makes due ones ready. It also wakes up to `limit` waiting
   * jobs and groups: many takes may be applied in one go, so each does only its own share.
   */
  advance(stamp: Stamp, limit: number = BATCH_JOBS): void {
    if (this.record.restored !== undefined) return;
    const { jobs } = this;
    jobs.groups.advance(stamp.now, limit);
    this.#wakeDue(stamp.now, limit);
    for (let left = BATCH_JOBS; left > 0; left--) {
      const expired = jobs.firstIn(jobs.expiring, expiryTime(stamp));
      const due = expired ?? jobs.firstIn(jobs.byState.delayed, stamp.now);
      if (due === undefined) return;
      if (due === expired) this.bury(due, "expired", undefined, stamp.now);
      else this.requeue(due, due.at);
    }
  }

  /** Forgets a batch of old history and results, and the deduplication ids once all are old. */
  sweep(stamp: Stamp): void {
    const now = expiryTime(stamp);
    if (this.#idsExpireAt() <= now) {
      this.ids.rows.clear();
      this.freedIds.rows.clear();
    }
    const limit = this.#historyLimit;
    const target = this.jobs.historyBytes > limit ? limit * TRIMMED_SHARE : limit;
    this.trimHistory(
      stamp,
      ({ at }) => at + this.#historyMs <= now || this.jobs.historyBytes > target,
    );
    for (let left = BATCH_JOBS; left > 0; left--) {
      const old = this.jobs.firstIn(
        this.jobs.byState.done,
        now - this.record.options.keepResultsMs,
      );
      if (old === undefined) return;
      this.discard(old);
    }
  }

  get #historyMs(): Millis {
    return this.record.options.historyMs ?? DEFAULT_HISTORY_MS;
  }

  get #historyLimit(): number {
    return this.record.options.historyBytes ?? DEFAULT_HISTORY_BYTES;
  }

  #wakeDue(now: Millis, limit: number): void {
    const { jobs, context: { journal } } = this;
    for (let left = limit; left > 0;) {
      const job = jobs.firstIn(jobs.byState.waiting, now);
      if (job === undefined) return;
      left -= journal.parkedWaits.of(job.serial).length;
      jobs.update(job, () => {
        resolve(journal, job, now);
        wake(journal, job, now);
      });
    }
  }

  #freeId({ flow, serial }: JobRecord): void {
    const row = flow?.alias
      ? this.ids.rows.of(flow.alias - 1).find((row) => row[2] === serial)
      : undefined;
    if (row !== undefined) {
      this.freedIds.add([row[0], row[1]], serial, row[3], this.context.record.time);
    }
  }

  #archive(job: JobRecord): void {
    const flow = flowOf(job);
    flow.isArchived = true;
    flow.payload = job.blob;
    flow.payloadBytes = job.bytes;
    flow.otherBytes += job.bytes;
    if (job.history === undefined) return;
    this.#drop(job.history.error);
    Object.assign(job.history, { error: 0, reason: undefined });
  }

  #unarchive(job: JobRecord, flow: Flow): void {
    this.#drop(job.blob);
    job.blob = flow.payload;
    job.bytes = flow.payloadBytes;
    job.expiresAt = 0;
    flow.otherBytes -= flow.payloadBytes;
    Object.assign(flow, { isArchived: false, payload: 0, payloadBytes: 0 });
  }

  #idsExpireAt(): Millis {
    const { unique, keepIds } = this.record.options;
    const { size, byState: { dead, done, archived } } = this.jobs;
    const isPinned = unique && (keepIds ? size + done.size + archived.size : size - dead.size) > 0;
    return this.ids.rows.size === 0 || isPinned ? Infinity : this.ids.lastExpiry;
  }

  #setError(job: JobRecord, error: string): void {
    const history = historyOf(job);
    this.#drop(history.error);
    history.error = this.#blobs.add(JSON.stringify(error.slice(0, JOB_ERROR_CHARACTERS)));
  }

  #dropBlobs(job: JobRecord): void {
    this.#drop(job.blob);
    this.#dropHistory(job);
  }

  #dropHistory(job: JobRecord): void {
    const { history, flow } = job;
    if (flow !== undefined) {
      this.context.journal.drop(job);
      this.#drop(flow.payload);
      Object.assign(flow, { isArchived: false, payload: 0, payloadBytes: 0 });
    }
    if (history === undefined) return;
    this.#drop(history.error);
    this.context.journal.dropCheckpoint(history.checkpoint);
    Object.assign(history, { error: 0, checkpoint: 0, checkpointBytes: 0, reason: undefined });
  }

  #drop(blob: number): void {
    if (blob !== 0) this.#blobs.drop(blob);
  }
}
