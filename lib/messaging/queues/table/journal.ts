import { encodeJson, type Millis, utf8Bytes } from "../../../base/core/mod.ts";
import { type Blobs, CommandError } from "../../../cluster/state/store/mod.ts";
import {
  JOB_LOG_BYTES,
  JOB_RECORD_BYTES,
  type JobAttempt,
  type JobSignal,
  KEPT_ATTEMPTS,
  MAX_RECORDS,
  MAX_STEPS,
  RECORD_OVERHEAD_BYTES,
  type RecordContent,
} from "../protocol/mod.ts";
import { type Flow, flowOf } from "./flow.ts";
import type { JobHistory, JobRecord } from "./job_index.ts";
import { SortedRows } from "./sorted_rows.ts";

/** Rows that go with their job at once: one command may delete a batch of jobs. */
const PROMPT_ROWS = 16;
/** Rows that one sweep deletes: a few milliseconds of work. */
const SWEEP_ROWS = 5_000;

/** A blob of a job. `size` is twice its bytes, plus 1 for a record that is not an outcome. */
export type EntryRow = [serial: number, index: number, blob: number, size: number];

/** A signal in a mailbox, with a hash of its name and its time of arrival. */
export type SignalRow = [...EntryRow, name: number, at: Millis];

/** A wait without all its outcomes. `subject` is a signal's hash, or minus the children left. */
export type WaitRow = [serial: number, index: number, until: Millis, subject: number];

/** Keys that were appended to a checkpoint, when it had `offset` bytes. */
export type AppendedRow = [checkpoint: number, offset: number, blob: number];

/** The bytes that a row counts. */
export function bytesOf(row: EntryRow | SignalRow): number {
  return Math.floor(row[3] / 2);
}

/** The bytes that a text counts once it is stored. */
export function storedBytes(text: string): number {
  return utf8Bytes(text) + RECORD_OVERHEAD_BYTES;
}

/** A record as it is stored. */
export function recordText(content: RecordContent, at: Millis): string {
  return encodeJson({ ...content, at });
}

/** Checks that a job may get these steps or waits, and that many outcomes. */
export function checkRecords(
  { flow }: JobRecord,
  texts: readonly string[],
  outcomes: number,
): CommandError | undefined {
  const { steps = 0, records = 0, recordBytes = 0 } = flow ?? {};
  if (texts.length === 0) return undefined;
  if (steps + texts.length > MAX_STEPS) return overLimit(MAX_STEPS, "steps and waits");
  if (records + texts.length + outcomes > MAX_RECORDS) {
    return overLimit(MAX_RECORDS, "records of steps, waits and children");
  }
  const bytes = texts.reduce((sum, text) => sum + storedBytes(text), recordBytes);
  return bytes > JOB_RECORD_BYTES ? TOO_MANY_BYTES : undefined;
}

function overLimit(limit: number, unit: string): CommandError {
  return new CommandError("TOO_LARGE", `A job may have at most ${limit} ${unit}`, { limit });
}

/** The error for a job whose records are too large. */
export const TOO_MANY_BYTES: CommandError = overLimit(JOB_RECORD_BYTES, "bytes of records");

/**
 * What the jobs of all queues store beside their payloads: records, attempts, logs and mailboxes.
 * Each entry is a blob and a row, so adding one costs the same however many a job has.
 *
 * Methods that take a job change its flow: call them within `JobIndex.update` or `amend`.
 */
export class Journal {
  /** Steps, waits and outcomes. */
  readonly records: SortedRows<EntryRow> = new SortedRows(4, 2);
  /** Deliveries that have ended. */
  readonly attempts: SortedRows<EntryRow> = new SortedRows(4, 2);
  /** Lines of logs. */
  readonly log: SortedRows<EntryRow> = new SortedRows(4, 2);
  /** Signals that no wait has consumed. */
  readonly mailbox: SortedRows<SignalRow> = new SortedRows(6, 2);
  /** Rows of `[serial, hash]` for the ids of the signals that a job has received. */
  readonly signalIds: SortedRows = new SortedRows(2, 2);
  /** The waits of parked jobs. Only these consume signals and time out. */
  readonly parkedWaits: SortedRows<WaitRow> = new SortedRows(4, 2);
  /** All other waits. A job may park on them again. */
  readonly idleWaits: SortedRows<WaitRow> = new SortedRows(4, 2);
  /** The serials of deleted jobs whose rows `sweep` has yet to delete. */
  readonly garbage: SortedRows = new SortedRows(2, 1);
  /**
   * The objects that were appended to checkpoints. In place of a serial they have minus the blob of
   * their checkpoint, so they can be garbage while their job goes on with another.
   */
  readonly appended: SortedRows<AppendedRow> = new SortedRows(3, 2);
  readonly #withBlobs: readonly SortedRows[] = [
    this.records,
    this.attempts,
    this.log,
    this.mailbox,
    this.appended,
  ];
  readonly #ofJobs: readonly SortedRows[] = [
    ...this.#withBlobs,
    this.signalIds,
    this.parkedWaits,
    this.idleWaits,
  ];
  /** What a snapshot holds, in its order there. `appended` comes later in it. */
  readonly rows: readonly SortedRows[] = [...this.#ofJobs, this.garbage]
    .filter((rows) => rows !== this.appended);
  readonly #blobs: Blobs;

  /** An empty journal. */
  constructor(blobs: Blobs) {
    this.#blobs = blobs;
  }

  /** Appends a step or wait, leaves room for its outcomes, and returns its index. */
  append(job: JobRecord, text: string, outcomes = 0): number {
    const flow = flowOf(job);
    const index = flow.records;
    const bytes = storedBytes(text);
    this.records.set([job.serial, index, this.#blobs.add(text), 2 * bytes + 1]);
    flow.records += 1 + outcomes;
    flow.steps++;
    flow.recordBytes += bytes;
    return index;
  }

  /** Stores an outcome at an index that `append` left for it. */
  fill(job: JobRecord, index: number, text: string): void {
    const bytes = storedBytes(text);
    this.records.set([job.serial, index, this.#blobs.add(text), 2 * bytes]);
    flowOf(job).recordBytes += bytes;
  }

  /** Deletes the records and waits from an index on. */
  truncate(job: JobRecord, from: number): void {
    const flow = flowOf(job);
    for (const row of this.records.of(job.serial, Infinity, from)) {
      this.#delete(this.records, row);
      flow.steps -= row[3] % 2;
      flow.recordBytes -= bytesOf(row);
    }
    for (const row of this.idleWaits.of(job.serial, Infinity, from)) {
      this.#delete(this.idleWaits, row);
    }
    flow.records = from;
  }

  /** Adds a signal to a job's mailbox, in the form of the outcome that it will be. */
  post(job: JobRecord, { at, ...signal }: JobSignal, name: number): void {
    const text = recordText({ type: "signal", ...signal }, at);
    this.mailbox.set([...this.#entry(this.mailbox, job, text), name, at]);
  }

  /** At least the number of signals in a job's mailbox, and 0 if it is empty. It reads two rows. */
  mailboxBound(serial: number): number {
    const [[first], [last]] = [
      this.mailbox.of(serial, 1),
      this.mailbox.before(1, serial, Infinity),
    ];
    return first && last ? last[1] - first[1] + 1 : 0;
  }

  /** Moves a signal from the mailbox to the index of an outcome. */
  consume(job: JobRecord, row: SignalRow, index: number): void {
    const flow = flowOf(job);
    this.mailbox.delete(row[0], row[1]);
    this.records.set([job.serial, index, row[2], row[3]]);
    flow.otherBytes -= bytesOf(row);
    flow.recordBytes += bytesOf(row);
  }

  /** Adds an attempt, and forgets the oldest beyond the limit. */
  addAttempt(job: JobRecord, attempt: JobAttempt): void {
    const row = this.#entry(this.attempts, job, JSON.stringify(attempt));
    this.attempts.set(row);
    const old = row[1] < KEPT_ATTEMPTS
      ? undefined
      : this.attempts.get(row[0], row[1] - KEPT_ATTEMPTS);
    if (old !== undefined) this.#evict(this.attempts, old, flowOf(job));
  }

  /** Adds lines to a job's log, and forgets the oldest beyond the limit. */
  addLog(job: JobRecord, lines: readonly string[], at: Millis): void {
    for (const message of lines) {
      this.log.set(this.#entry(this.log, job, JSON.stringify({ at, message })));
    }
    let bytes = 0;
    for (const row of this.log.of(job.serial).reverse()) {
      if ((bytes += bytesOf(row)) > JOB_LOG_BYTES) this.#evict(this.log, row, flowOf(job));
    }
  }

  /** Appends the keys of an object to a checkpoint. A command may not read it to merge them. */
  extendCheckpoint(history: JobHistory, text: string): void {
    this.appended.set([-history.checkpoint, history.checkpointBytes, this.#blobs.add(text)]);
    // A comma takes the place of two braces.
    history.checkpointBytes += utf8Bytes(text) - 1;
  }

  /** A job's checkpoint as JSON, if it has one. It may read the disk: commands never call it. */
  readCheckpoint({ history }: JobRecord): string | undefined {
    if (!history?.checkpoint) return undefined;
    const blobs = [
      history.checkpoint,
      ...this.appended.of(-history.checkpoint).map((row) => row[2]),
    ];
    const texts = blobs.map((blob) => this.#blobs.read(blob) as string);
    if (texts.length === 1) return texts[0];
    const objects = texts.filter((text) => text.startsWith('{"'));
    return `{${objects.map((text) => text.slice(1, -1)).join()}}`;
  }

  /** Deletes the checkpoint that is in a blob, with what was appended to it. */
  dropCheckpoint(blob: number): void {
    if (blob === 0) return;
    this.#blobs.drop(blob);
    if (this.appended.first(-blob)?.[0] === -blob) this.#discard(-blob);
  }

  /** Deletes everything of a job, which must never store anything again. */
  drop(job: JobRecord): void {
    const { flow, serial } = job;
    if (flow === undefined || flow.records + flow.otherBytes === 0) return;
    this.#discard(serial);
    flow.records =
      flow.steps =
      flow.recordBytes =
      flow.otherBytes =
        0;
  }

  /** Deletes a batch of what `drop` has left. */
  sweep(): void {
    for (let left = SWEEP_ROWS, row; left > 0 && (row = this.garbage.first()); left--) {
      left = this.#deleteRows(row[0], left);
      if (left > 0) this.garbage.delete(row[0]);
    }
  }

  #discard(serial: number): void {
    if (this.#deleteRows(serial, PROMPT_ROWS) === 0) this.garbage.set([serial, 0]);
  }

  /** Deletes up to `limit` rows of a job, and returns how many more it could have deleted. */
  #deleteRows(serial: number, limit: number): number {
    for (const rows of this.#ofJobs) {
      for (const row of rows.of(serial, limit)) {
        this.#delete(rows, row);
        limit--;
      }
    }
    return limit;
  }

  #entry(rows: SortedRows, job: JobRecord, text: string): EntryRow {
    const [last] = rows.before(1, job.serial, Infinity);
    const bytes = storedBytes(text);
    flowOf(job).otherBytes += bytes;
    return [
      job.serial,
      last?.[0] === job.serial ? last[1] + 1 : 0,
      this.#blobs.add(text),
      2 * bytes,
    ];
  }

  #evict(rows: SortedRows, row: EntryRow, flow: Flow): void {
    this.#delete(rows, row);
    flow.otherBytes -= bytesOf(row);
  }

  #delete(rows: SortedRows, row: readonly [number, number, ...number[]]): void {
    rows.delete(row[0], row[1]);
    if (this.#withBlobs.includes(rows)) this.#blobs.drop(row[2] as number);
  }
}
