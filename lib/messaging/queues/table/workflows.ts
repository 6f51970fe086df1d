/** The commands that record steps, create children, send signals and run jobs again. @module */
import { utf8Bytes } from "../../../base/core/mod.ts";
import { bad, CommandError } from "../../../cluster/state/store/mod.ts";
import {
  type EnqueuedJob,
  type JobWrite,
  MAILBOX_BYTES,
  MAILBOX_SIGNALS,
  MAX_ANCESTORS,
  RECORD_OVERHEAD_BYTES,
  type Refusals,
  RESULT_BYTES,
} from "../protocol/mod.ts";
import { type Catalog, checkRoom, type StoredQueue } from "./catalog.ts";
import type { Stamped } from "./commands.ts";
import { flowOf, NEVER } from "./flow.ts";
import { historyOf, isActive, isFinished, type JobRecord } from "./job_index.ts";
import { bytesOf, checkRecords, recordText } from "./journal.ts";
import { hashOf, resolve, wake } from "./waits.ts";

/** Indexes the producers' ids of jobs that were enqueued before the cluster indexed them. */
export function addAliases(
  queue: StoredQueue,
  { aliases = [] }: Pick<Stamped<"settle">, "aliases">,
  catalog: Catalog,
): void {
  for (const [serial, id] of aliases) {
    const job = queue.jobs.get(serial);
    if (job !== undefined) {
      queue.jobs.update(job, () => flowOf(job).alias = hashOf(id, catalog.record.salt));
    }
  }
}

/** Applies each write that is valid, and returns the others' errors. */
export function record(queue: StoredQueue, command: Stamped<"record">, catalog: Catalog): object {
  const refused: [string, Refusals[string]][] = [];
  for (const each of command.writes) {
    const refusal = write(queue, each, command, catalog);
    if (refusal !== undefined) refused.push([each.token, refusal.error]);
  }
  return { refused: Object.fromEntries(refused) };
}

function write(
  queue: StoredQueue,
  { token, version, steps = [], log = [], checkpoint, append }: JobWrite,
  { now, principal }: Stamped<"record">,
  { journal }: Catalog,
): CommandError | undefined {
  const hold = queue.deliveries.held(token, principal);
  if (hold instanceof CommandError) return hold;
  if (version <= hold.saved) return undefined;
  const job = queue.jobs.get(hold.serial) as JobRecord;
  const texts = steps.map((step) => recordText(step, now));
  const appended = append && job.history?.checkpoint ? JSON.stringify(append) : undefined;
  const refusal = checkRecords(job, texts, 0) ?? checkAppended(job, appended);
  if (refusal !== undefined) return refusal;
  hold.saved = version;
  if (appended !== undefined) {
    queue.jobs.update(job, () => journal.extendCheckpoint(historyOf(job), appended));
  } else if (checkpoint !== undefined || append) queue.checkpoint(job, append ?? checkpoint);
  queue.jobs.amend(job, () => {
    for (const text of texts) journal.append(job, text);
    if (job.flow?.isCancelled) {
      job.flow.isCompensating ||= steps.some(({ type }) => type === "cancelled");
    }
    if (log.length > 0) journal.addLog(job, log, now);
  });
  return undefined;
}

function checkAppended({ history }: JobRecord, text: string | undefined): CommandError | undefined {
  if (text === undefined) return undefined;
  if ((history?.checkpointBytes ?? 0) + utf8Bytes(text) - 1 <= RESULT_BYTES) return undefined;
  const message = `A checkpoint may have at most ${RESULT_BYTES} bytes`;
  return new CommandError("TOO_LARGE", message, { limit: RESULT_BYTES });
}

/** Enqueues children and records their wait, or does nothing. */
export function spawn(queue: StoredQueue, command: Stamped<"spawn">, catalog: Catalog): object {
  const { token, version, name, jobs, principal, now } = command;
  const { journal, family, record } = catalog;
  const hold = queue.deliveries.held(token, principal);
  if (hold instanceof CommandError) return hold;
  if (version <= hold.saved) {
    return hold.spawned?.[0] === version
      ? { index: hold.spawned[1] }
      : bad(`Version ${version} is stale`);
  }
  // Its cancellation would not reach children that it creates afterwards.
  if (hold.isCancelled) return new CommandError("CANCELLED", "The job was cancelled");
  addAliases(queue, command, catalog);
  const job = queue.jobs.get(hold.serial) as JobRecord;
  const firstSerial = record.next;
  const children = jobs.map(({ queue = "" }, at) => ({
    queue,
    id: catalog.idOf(firstSerial + at),
  }));
  const text = recordText({ type: "children", name, jobs: children }, now);
  const commit = checkRecords(job, [text], jobs.length) ??
    checkLineage(queue, job, command, catalog) ??
    catalog.prepare({ jobs, parent: job.serial }, command, principal);
  if (commit instanceof CommandError) return commit;
  commit();
  const index = flowOf(job).records;
  queue.jobs.amend(job, () => {
    journal.append(job, text, jobs.length);
    flowOf(job).isWorkflow = true;
  });
  journal.idleWaits.set([job.serial, index, NEVER, -jobs.length]);
  const homes = children.map((child) => catalog.queues.get(child.queue) as StoredQueue);
  family.adopt({ queue, job }, index, firstSerial, homes);
  hold.saved = version;
  hold.spawned = [version, index];
  return { index };
}

function checkLineage(
  queue: StoredQueue,
  job: JobRecord,
  { jobs }: Stamped<"spawn">,
  catalog: Catalog,
): CommandError | undefined {
  const lineage = catalog.family.lineage({ queue, job });
  if (lineage.length > MAX_ANCESTORS) {
    const message = `A job may have at most ${MAX_ANCESTORS} ancestors`;
    return new CommandError("TOO_LARGE", message, { limit: MAX_ANCESTORS });
  }
  const held = new Set(lineage.map(({ queue, job }) => `${queue.record.name} ${job.key}`));
  const stuck = jobs.find(({ queue, key }) =>
    key !== undefined && held.has(`${queue} ${hashOf(key, catalog.record.salt)}`)
  );
  return stuck && bad(
    `A child in queue "${stuck.queue}" with the key "${stuck.key}" would never run: its ancestor ` +
      "holds that key",
  );
}

/** Adds a signal to a job's mailbox, and wakes the job if it is parked on it. */
export function signal(
  queue: StoredQueue,
  command: Stamped<"signal">,
  catalog: Catalog,
): EnqueuedJob | CommandError {
  // A repeated request gets both parts of its reply from this one number.
  const outcome = catalog.once(command, "signal", () => {
    const job = catalog.job(queue, command.id);
    if (job instanceof CommandError) return job;
    const isDuplicate = post(queue, job, command, catalog);
    return isDuplicate instanceof CommandError ? isDuplicate : 2 * job.serial + Number(isDuplicate);
  });
  if (outcome instanceof CommandError) return outcome;
  return { id: catalog.idOf(Math.floor(outcome / 2)), duplicate: outcome % 2 === 1 };
}

/** Returns whether the signal is a duplicate. */
function post(
  queue: StoredQueue,
  job: JobRecord,
  { id, name, value = null, signalId, principal, now }: Stamped<"signal">,
  { journal, record: { salt } }: Catalog,
): boolean | CommandError {
  const { serial, state } = job;
  const hash = signalId === undefined ? 0 : hashOf(signalId, salt);
  if (hash !== 0 && journal.signalIds.get(serial, hash) !== undefined) return true;
  const tooLate = checkSignal(job, id);
  if (tooLate !== undefined) return tooLate;
  const bytes = utf8Bytes(JSON.stringify(value)) + RECORD_OVERHEAD_BYTES;
  const bound = journal.mailboxBound(serial);
  const isNearLimit = bound >= MAILBOX_SIGNALS ||
    (job.flow?.otherBytes ?? 0) + bytes > MAILBOX_BYTES;
  const mailbox = isNearLimit ? journal.mailbox.of(serial) : [];
  if (mailbox.length >= MAILBOX_SIGNALS) return mailboxFull(id, MAILBOX_SIGNALS, "signals");
  if (mailbox.reduce((sum, row) => sum + bytesOf(row), bytes) > MAILBOX_BYTES) {
    return mailboxFull(id, MAILBOX_BYTES, "bytes");
  }
  // A full queue must not keep its waiting jobs from finishing.
  const refusal = state === "waiting" && bound === 0 ? undefined : checkRoom(queue, 0, bytes);
  if (refusal !== undefined) return refusal;
  queue.jobs.update(job, () => {
    const signal = { signal: name, value, at: now, ...principal !== undefined && { principal } };
    journal.post(job, signal, hashOf(name, salt));
    if (hash !== 0) {
      journal.signalIds.set([serial, hash]);
      flowOf(job).otherBytes += RECORD_OVERHEAD_BYTES;
    }
    if (state === "waiting" && resolve(journal, job, now)) wake(journal, job, now);
  });
  return false;
}

/** Checks that a job still takes signals. A dead one does, since it may be retried. */
export function checkSignal(job: JobRecord, id: string): CommandError | undefined {
  const { state } = job;
  if (!isFinished(job)) return undefined;
  return new CommandError("JOB_NOT_FOUND", `Job ${id} is ${state}, and takes no signals`, {
    state,
  });
}

function mailboxFull(id: string, limit: number, unit: string): CommandError {
  const message = `The mailbox of job ${id} would exceed its limit of ${limit} ${unit}`;
  return new CommandError("QUEUE_FULL", message, { limit });
}

/** Makes jobs workflows, so that a cancellation lets them compensate. */
export function promote(queue: StoredQueue, command: Stamped<"promote">, catalog: Catalog): void {
  for (const serial of command.serials) {
    const home = catalog.family.find(serial)?.queue ?? queue;
    const job = home.jobs.get(serial);
    if (job && isActive(job)) home.jobs.update(job, () => flowOf(job).isWorkflow = true);
  }
}

/** Deletes a job's records from an index on, and makes the job ready. */
export function rerun(queue: StoredQueue, command: Stamped<"rerun">, catalog: Catalog): object {
  const serial = catalog.once(command, "rerun", () => {
    const job = catalog.job(queue, command.id);
    if (job instanceof CommandError) return job;
    const refusal = checkRerun(queue, job, catalog);
    if (refusal !== undefined) return refusal;
    if (command.basis !== basisOf(catalog, job)) {
      return new CommandError("UNAVAILABLE", `Job ${command.id} has just changed; try again`);
    }
    const { index, checkpoint, staysCancelled, now } = command;
    const { journal } = catalog;
    // Unlike a retry, this leaves the errors of earlier steps as they are.
    const clearedBefore = Math.min(job.flow?.clearedBefore ?? 0, index);
    if (job.state === "dead" || isFinished(job)) {
      queue.moveTo(queue, job, catalog.record.next++, now);
    }
    queue.checkpoint(job, checkpoint);
    queue.jobs.update(job, () => {
      const flow = flowOf(job);
      wake(journal, job, now);
      journal.truncate(job, index);
      flow.isCancelled &&= staysCancelled;
      flow.isCompensating = flow.isCancelled;
      flow.isKilled = false;
      flow.isWorkflow &&= index > 0;
      flow.clearedBefore = clearedBefore;
    });
    return job.serial;
  });
  return serial instanceof CommandError ? serial : { id: catalog.idOf(serial) };
}

/** Changes whenever a job's steps do. The master reads them to plan a rerun. */
export function basisOf({ journal }: Catalog, { serial, history }: JobRecord): string {
  const [last] = journal.records.before(1, serial, Infinity);
  const checkpoint = history?.checkpoint ?? 0;
  const newest = journal.appended.of(-checkpoint).at(-1)?.[2] ?? checkpoint;
  return `${last?.[0] === serial ? last[2] : 0} ${newest}`;
}

/** Checks that a job can be run again. */
export function checkRerun(
  queue: StoredQueue,
  job: JobRecord,
  catalog: Catalog,
): CommandError | undefined {
  const id = catalog.idOf(job.serial);
  if (job.state === "running") return bad(`Job ${id} is running`);
  if (catalog.family.hasChildren(job.serial)) {
    return bad(`Job ${id} has children that have not ended; wait for them, or cancel them`);
  }
  if (job.state === "done" && queue.record.options.onePhase) {
    return bad(`Job ${id} is done, and a one-phase job commits only once; put a new one`);
  }
  if (!isFinished(job)) return undefined;
  if (!job.flow?.isArchived) {
    return bad(`Job ${id} is ${job.state} and has no history, so its body is gone`);
  }
  if (!catalog.hasRoomFor(1)) {
    return new CommandError("QUEUE_FULL", "The queues hold too many jobs");
  }
  return checkRoom(queue, 1, job.flow.payloadBytes);
}
