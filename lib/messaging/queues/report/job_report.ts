import { isoTime, type Millis } from "../../../base/core/mod.ts";
import type { JobInfo, JobObstacle, JobTimeline, StepRecord } from "../protocol/mod.ts";
import {
  childrenOf,
  type ChildReport,
  eventsOf,
  type JobEvent,
  type Records,
} from "./job_events.ts";

/** Waits that the reason for not running names. */
const NAMED_WAITS = 3;

const OBSTACLES: Record<Exclude<JobObstacle["reason"], "key">, string> = {
  "paused": "The queue is paused",
  "group-concurrency": "Its group is at the queue's group concurrency limit",
  "group-rate": "Its group is at the queue's group rate limit",
  "concurrency": "The queue is at its concurrency limit",
  "rate": "The queue is at its rate limit",
  "no-consumers": "The queue has no consumers",
  "old-consumers": "No consumer's client library supports workflows; upgrade one",
};

/** All that is known about a job. */
export interface JobReport extends JobInfo, JobTimeline {
  /** The records of its steps and waits. */
  steps: StepRecord[];
  /** Its children, in the order of their creation. */
  children: ChildReport[];
  /** Its attempts, steps, waits, children and log, merged. */
  events: JobEvent[];
  /** The names of the signals that it is parked on. */
  awaitedSignals: string[];
  /** If it is ready, delayed or waiting: why it is not running, as a sentence. */
  why?: string;
}

/** The reads that a report needs. */
export interface JobSource {
  /** Describes a job. */
  job(id: string): Promise<JobInfo>;
  /** Its attempts, log and mailbox. */
  timeline(id: string): Promise<JobTimeline>;
  /** All its records. */
  steps(id: string): Promise<StepRecord[]>;
}

/** Reads a job's report. The three reads are not atomic, so it may lag behind a running job. */
export async function readJobReport(source: JobSource, id: string): Promise<JobReport> {
  const job = await source.job(id);
  const timeline = await source.timeline(job.id);
  const steps = await source.steps(job.id);
  const records = new Map(steps.map((record) => [record.index, record]));
  const waits = timeline.waits.flatMap((index) => records.get(index) ?? []);
  const why = whyOf(job, timeline.obstacle, waits, records);
  return {
    ...job,
    ...timeline,
    steps,
    children: steps.flatMap((record) => childrenOf(record, records)),
    events: eventsOf(job, timeline, records),
    awaitedSignals: waits.flatMap((wait) => wait.type === "wait" ? wait.signal : []),
    ...why && { why },
  };
}

function whyOf(
  job: JobInfo,
  obstacle: JobObstacle | undefined,
  waits: StepRecord[],
  records: Records,
): string | undefined {
  if (job.state === "delayed") {
    const cause = job.failures + job.crashes + job.losses > 0 ? "Its retry" : "It";
    return `${cause} is due at ${secondText(job.at)}`;
  }
  if (job.state === "waiting" && waits.length > 0) {
    const named = waits.slice(0, NAMED_WAITS).map((wait) => waitText(wait, records));
    const rest = waits.length > NAMED_WAITS ? [`${waits.length - NAMED_WAITS} more`] : [];
    return `It waits for ${[...named, ...rest].join(", or ")}`;
  }
  if (job.state !== "ready") return undefined;
  if (obstacle === undefined) return "It waits for its turn and a free consumer";
  if (obstacle.reason !== "key") return OBSTACLES[obstacle.reason] ?? obstacle.reason;
  return `Job ${obstacle.job} has the same key, and must end first`;
}

function secondText(at: Millis): string {
  return isoTime(at).replace(/\.\d+Z$/, "Z");
}

function waitText(wait: StepRecord, records: Records): string {
  const until = "until" in wait ? ` until ${secondText(wait.until as number)}` : "";
  const name = "name" in wait ? wait.name : "";
  if (wait.type === "wait") return `the signal "${wait.signal}"${until}`;
  if (wait.type === "backoff") return `the backoff of step "${name}"${until}`;
  if (wait.type !== "children") return `the sleep "${name}"${until}`;
  const open = childrenOf(wait, records).filter(({ state }) => state === undefined);
  return `${open.length} of the ${wait.jobs.length} children of "${name}"`;
}
