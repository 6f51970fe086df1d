/**
 * Parking and waking, as changes to a job's journal. Each function changes the job's flow, and some
 * its state: call them within `JobIndex.update`.
 *
 * A wait consumes a signal or times out only while its job is parked on it. So one that a run has
 * abandoned takes nothing from later ones, and parking is the only place that has to check.
 *
 * @module
 */
import type { Millis } from "../../../base/core/mod.ts";
import { bad, type CommandError } from "../../../cluster/state/store/mod.ts";
import { JOB_RECORD_BYTES, type RecordContent, type Wait } from "../protocol/mod.ts";
import { digestOf } from "./dedup_window.ts";
import { flowOf, NEVER } from "./flow.ts";
import type { JobRecord } from "./job_index.ts";
import { checkRecords, type Journal, recordText, type SignalRow, type WaitRow } from "./journal.ts";

type NewWait = Exclude<Wait, { type: "recorded" }>;

/** A positive integer that stands for a name. */
export function hashOf(name: string, salt: number): number {
  return digestOf(name, salt)[0] + 1;
}

function untilOf(wait: NewWait, now: Millis): Millis {
  const ms = wait.type === "wait" ? wait.timeoutMs : wait.ms;
  return ms === undefined ? NEVER : now + ms;
}

function textOf(wait: NewWait, now: Millis): string {
  const { ms: _, timeoutMs: __, ...fields } = wait as NewWait & { ms?: Millis; timeoutMs?: Millis };
  const until = untilOf(wait, now);
  return recordText((until === NEVER ? fields : { ...fields, until }) as RecordContent, now);
}

/** Checks that a running job may park on these waits. */
export function checkWaits(
  job: JobRecord,
  waits: readonly Wait[],
  now: Millis,
): CommandError | undefined {
  const records = job.flow?.records ?? 0;
  if (waits.length === 0) return bad("A job must park on at least one wait");
  if (waits.some((wait) => wait.type === "recorded" && wait.index >= records)) {
    return bad("A job can only park on a new wait, or on one of its records");
  }
  const texts = waits.flatMap((wait) => wait.type === "recorded" ? [] : textOf(wait, now));
  return checkRecords(job, texts, texts.length);
}

/** Records the new waits. The job becomes `waiting`, or `ready` if any wait is over already. */
export function park(
  journal: Journal,
  job: JobRecord,
  waits: readonly Wait[],
  salt: number,
  now: Millis,
): void {
  const { serial } = job;
  const flow = flowOf(job);
  const firstNew = flow.records;
  let isOver = flow.recordBytes > JOB_RECORD_BYTES;
  for (const wait of waits) {
    if (wait.type === "recorded") {
      const row = journal.idleWaits.get(serial, wait.index);
      if (row === undefined) isOver = true;
      else if (journal.idleWaits.delete(serial, wait.index)) journal.parkedWaits.set(row);
      continue;
    }
    const index = journal.append(job, textOf(wait, now), 1);
    const subject = wait.type === "wait" ? hashOf(wait.signal, salt) : 0;
    journal.parkedWaits.set([serial, index, untilOf(wait, now), subject]);
    // A step that retries does not make a job a workflow.
    flow.isWorkflow ||= wait.type !== "backoff";
  }
  job.state = "waiting";
  job.at = now;
  job.expiresAt = 0;
  if (resolve(journal, job, now, firstNew) || isOver) wake(journal, job, now);
}

/**
 * Gives the waits of a parked job the outcomes that are due, and returns whether there were any.
 * A signal wins if it arrived before the deadline, or before the wait, whose index is then at least
 * `firstNew`.
 */
export function resolve(
  journal: Journal,
  job: JobRecord,
  now: Millis,
  firstNew = Infinity,
): boolean {
  const flow = flowOf(job);
  const signalsNamed = mailboxReader(journal, job.serial);
  let isOver = false;
  flow.wakeAt = NEVER;
  for (const [serial, index, until, subject] of journal.parkedWaits.of(job.serial)) {
    const signals = subject > 0 ? signalsNamed(subject) : undefined;
    if (signals?.[0] !== undefined && (signals[0][5] < until || index >= firstNew)) {
      journal.consume(job, signals.shift() as SignalRow, index + 1);
    } else if (until <= now) journal.fill(job, index + 1, recordText({ type: "elapsed" }, now));
    else {
      flow.wakeAt = Math.min(flow.wakeAt, until);
      continue;
    }
    journal.parkedWaits.delete(serial, index);
    isOver = true;
  }
  return isOver;
}

/** Groups a mailbox by name, but reads only as far as the oldest signal that is asked for. */
function mailboxReader({ mailbox }: Journal, serial: number): (name: number) => SignalRow[] {
  const byName = new Map<number, SignalRow[]>();
  let from = 0;
  return (name) => {
    while (!byName.get(name)?.length) {
      const [row] = mailbox.of(serial, 1, from);
      if (row === undefined) break;
      if (!byName.has(row[4])) byName.set(row[4], []);
      byName.get(row[4])?.push(row);
      from = row[1] + 1;
    }
    return byName.get(name) ?? [];
  };
}

/** Makes a waiting job ready. Its remaining waits stay open. */
export function wake(journal: Journal, job: JobRecord, now: Millis): void {
  for (const row of journal.parkedWaits.of(job.serial)) {
    journal.parkedWaits.delete(row[0], row[1]);
    journal.idleWaits.set(row);
  }
  job.state = "ready";
  job.at = now;
}

/** Counts a child of the wait at `index` as ended. Returns whether that ends a parked wait. */
export function countChild(journal: Journal, { serial }: JobRecord, index: number): boolean {
  const isParked = journal.parkedWaits.get(serial, index) !== undefined;
  const waits = isParked ? journal.parkedWaits : journal.idleWaits;
  const row = waits.get(serial, index) as WaitRow;
  if (++row[3] < 0) waits.set(row);
  else waits.delete(serial, index);
  return isParked && row[3] === 0;
}
