import { utf8Bytes } from "../../../base/core/mod.ts";
import {
  JOB_BATCH_BYTES,
  type JobAttempt,
  type JobObstacle,
  type JobSignal,
  type JobTimeline,
} from "../protocol/mod.ts";
import { hasRecords, type JobRecord, type SortedRows, type StoredQueue } from "../table/mod.ts";
import type { MasterTerm } from "./master_term.ts";
import { read } from "./views.ts";

/** Describes what happened to a job, and why it is not running. */
export function timelineOf(term: MasterTerm, queue: StoredQueue, job: JobRecord): JobTimeline {
  const { catalog, catalog: { journal, family } } = term;
  const { serial, state, flow } = job;
  // The rows of a job that has lost its history may not have been swept yet.
  const entries = <Entry>(rows: SortedRows): Entry[] =>
    flow?.otherBytes ? rows.of(serial).map((row) => read<Entry>(catalog, row[2] as number)) : [];
  const attempts = entries<JobAttempt>(journal.attempts);
  while (utf8Bytes(JSON.stringify(attempts)) > JOB_BATCH_BYTES / 2) attempts.shift();
  const obstacle = state === "ready" ? obstacleOf(term, queue, job) : undefined;
  const home = flow?.parent ? family.find(flow.parent)?.queue.record.name : undefined;
  return {
    id: catalog.idOf(serial),
    attempts,
    log: entries(journal.log),
    signals: entries<JobSignal>(journal.mailbox).map(({ signal, at, principal }) => ({
      signal,
      at,
      ...principal !== undefined && { principal },
    })),
    waits: state === "waiting" ? journal.parkedWaits.of(serial).map((row) => row[1]) : [],
    ...obstacle && { obstacle },
    ...flow?.isCancelled && { cancelled: true },
    ...flow?.parent && { parent: { id: catalog.idOf(flow.parent), ...home && { queue: home } } },
  };
}

function obstacleOf(term: MasterTerm, queue: StoredQueue, job: JobRecord): JobObstacle | undefined {
  const { record: { paused, options }, jobs, deliveries } = queue;
  const { now } = term.clocks.stamp();
  if (paused) return { reason: "paused" };
  const blocker = jobs.blockerOf(job);
  if (blocker !== undefined) return { reason: "key", job: term.catalog.idOf(blocker) };
  const limit = jobs.groups.limitOf(job.flow?.group ?? 0);
  if (limit !== undefined) return { reason: limit };
  if (deliveries.starts.allowance(options.rate, now) <= 0) return { reason: "rate" };
  if (deliveries.allowance(now) === 0) return { reason: "concurrency" };
  if (deliveries.consumers.size === 0) return { reason: "no-consumers" };
  const isUnreadable = hasRecords(job) &&
    deliveries.consumers.values().every((each) => term.oldConsumers.has(each));
  return isUnreadable ? { reason: "old-consumers" } : undefined;
}
