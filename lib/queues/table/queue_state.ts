import { type Json, type Millis, SeededRandom, Signal, utf8Bytes } from "../../core/mod.ts";
import type { Blobs } from "../../state/store/mod.ts";
import {
  BATCH_JOBS,
  type DeadReason,
  JOB_ERROR_CHARACTERS,
  MAX_CRASHES,
  MAX_LOSSES,
  type QueueInfo,
  type QueueOptions,
} from "../protocol/mod.ts";
import { expiryTime, type Stamp } from "./commands.ts";
import { DedupWindow } from "./dedup_window.ts";
import { historyOf, isActive, JobIndex, type JobRecord } from "./job_index.ts";

/** The longest backoff after an expired lease, which is rarely the job's fault. */
const MAX_LOSS_BACKOFF_MS = 30_000;
/** How late results may be removed, so that one command removes many. */
const RESULT_SLACK_MS = 1_000;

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
}

/** One queue's jobs, and the transitions between their states. */
export class QueueState {
  /** Its definition. */
  readonly record: QueueRecord;
  /** Its jobs. */
  readonly jobs: JobIndex = new JobIndex();
  /** Its deduplication ids. */
  readonly ids: DedupWindow = new DedupWindow((serial) =>
    this.record.options.unique && isActive(this.jobs.get(serial))
  );
  /** A job finished, died or left the queue. Listeners run mid-command, and only take note. */
  readonly onEnded: Signal<[serial: number]> = new Signal();
  readonly #blobs: Blobs;

  /** An empty queue. */
  constructor(record: QueueRecord, blobs: Blobs) {
    this.record = record;
    this.#blobs = blobs;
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
  }

  /** Replaces a job's payload with its result. */
  finish(job: JobRecord, state: "done" | "cancelled", result: Json, now: Millis): void {
    const { jobs, record } = this;
    const text = result === null ? "" : JSON.stringify(result);
    const bytes = text === "" ? 0 : utf8Bytes(text);
    // Evict first, so that the new result survives even if the clock went back.
    const budget = Math.max(record.options.keepResultsBytes, jobs.resultBytes - 1_024);
    while (jobs.resultBytes + bytes > budget) {
      this.discard(jobs.firstIn(jobs.byState.done) as JobRecord);
    }
    jobs.update(job, () => {
      this.#dropBlobs(job);
      job.blob = text === "" ? 0 : this.#blobs.add(text);
      job.bytes = bytes;
      job.state = state;
      job.at = now;
    });
    record.totals[state]++;
    this.onEnded.emit(job.serial);
  }

  /** Stores a job's checkpoint. */
  checkpoint(job: JobRecord, value: Json): void {
    const text = JSON.stringify(value);
    this.jobs.update(job, () => {
      const history = historyOf(job);
      this.#drop(history.checkpoint);
      history.checkpoint = this.#blobs.add(text);
      history.checkpointBytes = utf8Bytes(text);
    });
  }

  /** Moves a job to the back of a queue, which may be this one. A dead job starts afresh. */
  moveTo(target: QueueState, job: JobRecord, position: number, now: Millis): void {
    this.jobs.remove(job);
    job.position = position;
    if (job.state === "dead") {
      Object.assign(historyOf(job), { failures: 0, crashes: 0, losses: 0, reason: undefined });
      job.state = "ready";
      job.at = now;
    }
    target.jobs.add(job);
    this.onEnded.emit(job.serial);
  }

  /** Forgets a job. */
  discard(job: JobRecord): void {
    this.jobs.remove(job);
    this.#dropBlobs(job);
    this.onEnded.emit(job.serial);
  }

  /** Milliseconds until `advance` or `sweep` has something to do; at most 0 if it has now. */
  dueInMs(stamp: Stamp): Millis {
    const { byState: { delayed, done }, expiring } = this.jobs;
    const expiry = Math.min(
      expiring.first()?.[0] ?? Infinity,
      (done.first()?.[0] ?? Infinity) + this.record.options.keepResultsMs + RESULT_SLACK_MS,
      this.#idsExpireAt(),
    );
    return Math.min((delayed.first()?.[0] ?? Infinity) - stamp.now, expiry - expiryTime(stamp));
  }

  /** Buries a batch of expired jobs, and makes due ones ready. */
  advance(stamp: Stamp): void {
    const { jobs } = this;
    for (let left = BATCH_JOBS; left > 0; left--) {
      const expired = jobs.firstIn(jobs.expiring, expiryTime(stamp));
      const due = expired ?? jobs.firstIn(jobs.byState.delayed, stamp.now);
      if (due === undefined) return;
      if (due === expired) this.bury(due, "expired", undefined, stamp.now);
      else this.requeue(due, due.at);
    }
  }

  /** Forgets a batch of old results, and the deduplication ids once all have expired. */
  sweep(stamp: Stamp): void {
    const now = expiryTime(stamp);
    if (this.#idsExpireAt() <= now) this.ids.rows.clear();
    for (let left = BATCH_JOBS; left > 0; left--) {
      const old = this.jobs.firstIn(
        this.jobs.byState.done,
        now - this.record.options.keepResultsMs,
      );
      if (old === undefined) return;
      this.discard(old);
    }
  }

  #idsExpireAt(): Millis {
    const isPinned = this.record.options.unique && this.jobs.size > this.jobs.byState.dead.size;
    return this.ids.rows.size === 0 || isPinned ? Infinity : this.ids.lastExpiry;
  }

  #setError(job: JobRecord, error: string): void {
    const history = historyOf(job);
    this.#drop(history.error);
    history.error = this.#blobs.add(JSON.stringify(error.slice(0, JOB_ERROR_CHARACTERS)));
  }

  #dropBlobs({ blob, history }: JobRecord): void {
    this.#drop(blob);
    if (history === undefined) return;
    this.#drop(history.error);
    this.#drop(history.checkpoint);
    Object.assign(history, { error: 0, checkpoint: 0, checkpointBytes: 0, reason: undefined });
  }

  #drop(blob: number): void {
    if (blob !== 0) this.#blobs.drop(blob);
  }
}
