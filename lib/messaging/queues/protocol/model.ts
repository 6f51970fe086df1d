import type { ErrorData, Json, Millis } from "../../../base/core/mod.ts";
import type { Compare, Delete, Put } from "../../../cluster/state/store/mod.ts";
import type { StepPage, Wait } from "./workflow_model.ts";

/** The settings of a queue. */
export interface QueueOptions {
  /** Failures after which a job is dead. Default 5. */
  attempts: number;
  /** Wait after the first failure; it doubles each time, with ±20 % jitter. Default 1 s. */
  backoffMs: Millis;
  /** The longest backoff. Default 1 h. */
  maxBackoffMs: Millis;
  /** Run time after which a job's signal is aborted and the attempt fails. Default 10 min. */
  runTimeoutMs: Millis;
  /** The time without a heartbeat after which a consumer loses its jobs. Default 10 s. */
  leaseMs: Millis;
  /** How long after its first put an id is a duplicate. Default 5 min. */
  dedupWindowMs: Millis;
  /** Whether an id also stays a duplicate while its job waits or runs. Default true. */
  unique: boolean;
  /**
   * Whether a `unique` id also holds while its job is dead or its result is kept. Default true,
   * unless the queue is created with `unique` or `dedupWindowMs`.
   */
  keepIds?: boolean;
  /** How long results are kept. Default 1 h. */
  keepResultsMs: Millis;
  /** Bytes of results kept, counting 256 extra for each; the oldest go first. Default 16 MiB. */
  keepResultsBytes: number;
  /** Jobs that may run at once in the whole cluster. Default `null`: no limit. */
  concurrency: number | null;
  /** Jobs that may start in any period of `perMs`, cluster-wide. Default `null`: no limit. */
  rate: { limit: number; perMs: Millis } | null;
  /** A service that is called with each job's body. Default `null`: none. */
  to: string | null;
  /** Up to 16 patterns whose events become jobs, as `{topic, body}`. Default `null`: none. */
  topics: string[] | null;
  /** Whether each call of `to` is a transaction that also marks its job done. Default false. */
  transactional: boolean;
  /** The only resource that its transactional jobs use, to commit in one phase. Default `null`. */
  onePhase?: string | null;
  /**
   * Puts the replies of `to` into the `replyqueue` of each XATMI message. The last two values also
   * put the buffer of the first or the last `TPFAIL` into its `failurequeue`. Default `null`.
   */
  replies?: "success" | "first-failure" | "last-failure" | null;
  /** Waiting, running and dead jobs at which puts are refused. Default 2 million. */
  maxJobs: number;
  /** Bytes of those jobs at which puts are refused. Default 4 GiB. */
  maxBytes: number;
  /** Remembered deduplication ids at which puts with an id are refused. Default 4 million. */
  maxIds: number;
  /** How long finished jobs keep their history. Default `null`: only workflows do, for 24 h. */
  historyMs?: Millis | null;
  /** Bytes of history kept; the oldest goes first. Default `null`: 1 GiB. */
  historyBytes?: number | null;
  /** Jobs of one group that may run at once in the whole cluster. Default `null`: no limit. */
  groupConcurrency?: number | null;
  /** Jobs of one group that may start in any period of `perMs`. Default `null`: no limit. */
  groupRate?: { limit: number; perMs: Millis } | null;
}

/** How one job is enqueued. */
export interface JobOptions {
  /** A deduplication id: a repeated put returns the first job. */
  id?: string | undefined;
  /** Jobs with the same key run one at a time, in order. */
  key?: string | undefined;
  /** 0 (default) to 9; higher runs first. */
  priority?: number | undefined;
  /** Run no earlier than this long from now. */
  delayMs?: Millis | undefined;
  /** Run no earlier than this time, in milliseconds since 1970. */
  at?: Millis | undefined;
  /** The job is dead if it is still waiting this long after it first became due. */
  ttlMs?: Millis | undefined;
  /** A tenant. Within a priority, groups with ready jobs take turns. */
  group?: string | undefined;
  /** Whether `id` is free again if its earlier job was cancelled or purged. Default false. */
  reuseId?: boolean | undefined;
}

/** A job to enqueue. */
export interface NewJob extends JobOptions {
  /** What the handler receives. */
  body: Json;
}

/** The outcome of enqueueing one job. */
export interface EnqueuedJob {
  /** The job's id, assigned by the cluster. */
  id: string;
  /** Whether the deduplication id was known, so that this is an earlier job. */
  duplicate: boolean;
}

/** Changes that commit atomically with a job's completion. */
export interface JobEffects {
  /** Conditions on keys, as in a key-value transaction. */
  if?: Compare[];
  /** Keys to write or delete. */
  keys?: (Put | Delete)[];
  /** Jobs to enqueue, in any queues. */
  jobs?: (NewJob & { queue: string })[];
}

/**
 * Where a job is in its life. A `ready` job may still wait for an earlier one with its key. A
 * `waiting` one is parked until a time, a signal or its children.
 */
export type JobState = "ready" | "delayed" | "waiting" | "running" | "dead" | "done" | "cancelled";

/** Why a job is dead. */
export type DeadReason = "failures" | "crashes" | "losses" | "rejected" | "expired";

/** What a job was enqueued with. */
export interface JobPayload {
  /** The body. */
  body: Json;
  /** The ordering key. */
  key?: string;
  /** The group. */
  group?: string;
  /** The deduplication id. */
  dedupId?: string;
  /** The client that enqueued it, in a secured cluster. */
  principal?: string;
  /** The reply and failure queues of an XATMI message to which that client could enqueue then. */
  replyQueues?: string[];
  /** The W3C trace context of the put. */
  traceparent?: string;
  /** The schedule that enqueued it, and the time of that occurrence. */
  schedule?: { name: string; at: Millis };
}

/** A job as a consumer receives it. */
export interface Delivery extends JobPayload {
  /** The job's id. */
  id: string;
  /** Identifies this delivery when the job is settled or saved. */
  token: string;
  /** 1, plus the job's failures, crashes and losses. */
  attempt: number;
  /** Present if it may have killed a worker. Its consumer has no other job meanwhile. */
  suspect?: true;
  /** Set if the queue is transactional. */
  transactional?: true;
  /** The resource in which this delivery may commit in one phase. */
  onePhase?: string;
  /** Which replies of this attempt are enqueued: with `all`, also a `TPFAIL` that ends the job. */
  replies?: "success" | "all";
  /** What an earlier attempt saved last. */
  checkpoint?: Json;
  /** Present if its steps are stored as records: the first of them, and whether to compensate. */
  workflow?: StepPage & { cancelled?: true };
}

/** A job as an operator sees it. Finished jobs have their payload only while they have history. */
export interface JobInfo extends Partial<JobPayload> {
  /** The job's id. */
  id: string;
  /** Its state. */
  state: JobState;
  /** 0 to 9. */
  priority: number;
  /** When it was enqueued, in milliseconds since 1970. */
  createdAt: Millis;
  /** When a ready or delayed job is or was due; for others, when they entered their state. */
  at: Millis;
  /** Attempts that the handler failed or that timed out. */
  failures: number;
  /** Times its worker died while running it alone. */
  crashes: number;
  /** Times its consumer's lease expired. */
  losses: number;
  /** Why it is dead. */
  reason?: DeadReason;
  /** The last error. */
  error?: string;
  /** The last progress report of the running attempt. */
  progress?: Json;
  /** The last checkpoint. */
  checkpoint?: Json;
  /** The result, when it is done. */
  result?: Json;
}

/** A page of jobs. */
export interface JobPage {
  /** Ready jobs in delivery order; others by time. */
  jobs: JobInfo[];
  /** Pass it as `after` for the next page; `null` on the last. */
  next: string | null;
}

/** A queue's settings and statistics. */
export interface QueueInfo {
  /** Its name. */
  name: string;
  /** Its settings. */
  options: QueueOptions;
  /** Whether deliveries are stopped. Puts still succeed. */
  paused: boolean;
  /** Whether acknowledged jobs are on disk. */
  durable: boolean;
  /** Jobs by state; `done` counts all since the queue was created, and `waiting` is absent if 0. */
  counts: {
    ready: number;
    delayed: number;
    running: number;
    dead: number;
    done: number;
    waiting?: number;
  };
  /** Events since the queue was created. */
  totals: { put: number; failures: number; crashes: number; losses: number; cancelled: number };
  /** Bytes of the waiting, running and dead jobs. */
  bytes: number;
  /** Bytes of the finished jobs that have history; absent if 0. */
  historyBytes?: number;
  /** The longest wait among the jobs that are next in line; 0 if none is ready. */
  oldestAgeMs: Millis;
  /** Open consumers. */
  consumers: number;
  /**
   * Set if the `to` service gets no jobs because the token that defined the queue lacks a right.
   */
  problem?: string;
}

/** What a schedule enqueues, and when. It has either `cron` or `everyMs`. */
export interface ScheduleOptions {
  /** The queue that receives the jobs. */
  queue: string;
  /** Their body. Default `null`. */
  body?: Json;
  /** A cron expression of five fields, or six with seconds first. */
  cron?: string;
  /** The IANA time zone of `cron`. Default UTC. */
  timeZone?: string;
  /** An interval, from 100 ms. */
  everyMs?: Millis;
  /** After downtime: enqueue one run (default), none, or all, up to 100. */
  missed?: "once" | "skip" | "all";
  /** While the previous job waits or runs: skip the run (default), or enqueue it. */
  overlap?: "skip" | "allow";
  /** The jobs' priority. Default 0. */
  priority?: number;
}

/** A schedule and its history. Lists omit the body. */
export interface ScheduleInfo extends ScheduleOptions {
  /** Its name. */
  name: string;
  /** Whether it is paused. */
  paused: boolean;
  /** The next occurrence, in milliseconds since 1970; `null` if there is none. */
  next: Millis | null;
  /** Jobs enqueued. */
  runs: number;
  /** Occurrences that enqueued nothing. */
  misses: number;
  /** The last job enqueued. */
  lastRun?: { at: Millis; id: string };
  /** The last occurrence that enqueued nothing. */
  lastMiss?: { at: Millis; reason: string };
  /** Set if it enqueues nothing because the token that defined it lacks a right. */
  problem?: string;
}

/** How a consumer ends one delivery. */
export type Settlement =
  & { token: string }
  & (
    | { action: "done"; result?: Json }
    | { action: "fail" | "dead"; error?: string }
    | { action: "release"; delayMs?: Millis }
    | { action: "park"; waits: Wait[] }
    // `alone` overrides the engine's knowledge of whether the job had its worker to itself.
    | { action: "crash"; error?: string; alone?: boolean }
  );

/** The settlements that were refused, by token, or the puts, by index. */
export type Refusals = Record<string, ErrorData>;

/** Selects jobs for a bulk operation: by id, or the first `limit` in a state. */
export interface JobSelection {
  /** The queue. */
  queue: string;
  /** These jobs. */
  ids?: string[];
  /** The jobs in this state. `queued` is the ready and the delayed ones together. */
  state?: "ready" | "delayed" | "waiting" | "dead" | "queued";
  /** At most this many. Default and maximum: 1,000. */
  limit?: number;
  /** A repeated request with this id changes nothing, and returns the first count. */
  requestId?: string;
}

/** The outcome of one batch of a bulk operation. */
export interface BulkResult {
  /** Jobs affected. */
  count: number;
  /** Jobs still in the selected state. */
  remaining: number;
}

/** The outcome of one step of a migration to PostgreSQL. */
export interface MigrationProgress {
  /** Jobs moved. */
  count: number;
  /** Jobs still in the embedded engine. */
  remaining: number;
  /** Whether all queues and schedules have been moved. */
  done: boolean;
}
