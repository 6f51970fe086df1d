import { ClusterError, type Millis } from "../../../base/core/mod.ts";
import {
  DEFAULT_QUEUE_OPTIONS,
  type JobInfo,
  type QueueInfo,
  type QueueOptions,
  type ScheduleInfo,
  type ScheduleOptions,
} from "../protocol/mod.ts";

/** The principal that defined work which runs with its rights, and why that work is blocked. */
export interface Defined {
  /** The queue's or schedule's name. */
  readonly name: string;
  /** The principal. */
  readonly definer: string | null;
  /** What the master last found. */
  readonly problem: string | null;
}

/** What `describe_queue` returns. */
export type QueueRow =
  & Defined
  & QueueInfo["counts"]
  & QueueInfo["totals"]
  & Pick<QueueInfo, "options" | "paused" | "bytes" | "oldestAgeMs" | "consumers">
  & { waiting: number; historyBytes: number };

/** A row of `schedules`. */
export type ScheduleRow = Defined & Pick<ScheduleInfo, "paused" | "runs" | "misses"> & {
  options: ScheduleOptions;
  body?: string | null;
  revision: number;
  next: Millis | null;
  last_run: ScheduleInfo["lastRun"] | null;
  last_miss: ScheduleInfo["lastMiss"] | null;
};

/** What `describe_job` returns: users' values are still JSON text. */
export type JobRow = JobInfo & { payload?: string };

/** Describes a queue. */
export function queueInfo(row: QueueRow): QueueInfo {
  const { name, paused, bytes, oldestAgeMs, consumers, problem, waiting, historyBytes } = row;
  const { ready, delayed, running, dead, done, put, failures, crashes, losses, cancelled } = row;
  return {
    name,
    options: { ...DEFAULT_QUEUE_OPTIONS, ...row.options },
    paused,
    durable: true,
    counts: { ready, delayed, running, dead, done, ...waiting > 0 && { waiting } },
    totals: { put, failures, crashes, losses, cancelled },
    bytes,
    ...historyBytes > 0 && { historyBytes },
    oldestAgeMs,
    consumers,
    ...problem !== null && { problem },
  };
}

/** Describes a schedule. */
export function scheduleInfo(row: ScheduleRow): ScheduleInfo {
  const { name, options, body, paused, next, runs, misses } = row;
  return {
    name,
    ...options,
    ...typeof body === "string" && { body: JSON.parse(body) },
    paused,
    next,
    runs,
    misses,
    ...row.last_run && { lastRun: row.last_run },
    ...row.last_miss && { lastMiss: row.last_miss },
    ...row.problem !== null && { problem: row.problem },
  };
}

/** Describes a job. */
export function jobInfo({ payload = "{}", ...info }: JobRow): JobInfo {
  for (const field of ["error", "progress", "checkpoint", "result"] as const) {
    if (info[field] !== undefined) info[field] = JSON.parse(info[field] as string);
  }
  return { ...info, ...JSON.parse(payload) };
}

/** Refuses the options that need jobs to be in the cluster's own log. */
export function checkOptions(queue: string, options: Partial<QueueOptions> = {}): void {
  if (options.replies) throw notAtomic(`the option "replies" of queue "${queue}"`);
  if (options.onePhase) throw notAtomic(`the option "onePhase" of queue "${queue}"`);
  if (options.transactional) throw notAtomic(`the option "transactional" of queue "${queue}"`);
}

/** The error for a feature that would have to commit in both the database and the cluster. */
export function notAtomic(feature: string): ClusterError {
  return new ClusterError(
    "NOT_SUPPORTED",
    `Queues on PostgreSQL (--queues) do not support ${feature}: that needs the embedded engine`,
  );
}
