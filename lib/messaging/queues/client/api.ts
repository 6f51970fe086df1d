import type { ClusterError, Json, Millis, Sendable } from "../../../base/core/mod.ts";
import type { AskOptions } from "../../../cluster/state/access/mod.ts";
import type {
  ChildOutcome,
  Delivery,
  EnqueuedJob,
  JobEffects,
  JobInfo,
  JobOptions,
  JobPage,
  JobState,
  JobTimeline,
  NewJob,
  QueueInfo,
  QueueOptions,
  ScheduleInfo,
  ScheduleOptions,
  StepRecord,
} from "../protocol/mod.ts";

/** Queues and schedules, the same on a node and on a client. */
export interface QueueAccess {
  /** A handle for a queue; nothing is sent yet. `Body` is not checked at run time. */
  queue<Body = Json>(
    name: string,
  ): Queue<Body, NoInfer<Body> | (Json extends Body ? Sendable : never)>;
  /** All queues. */
  queues(options?: AskOptions): Promise<QueueInfo[]>;
  /** A handle for a schedule; nothing is sent yet. */
  schedule(name: string): Schedule;
  /** All schedules. */
  schedules(options?: AskOptions): Promise<ScheduleInfo[]>;
}

/** Jobs by id, or all that are in a state when the operation begins. */
export type JobFilter = { ids: string[] } | {
  /** `queued`, for `move` and `purge`, is the ready and delayed jobs, each key's in order. */
  state: "ready" | "delayed" | "waiting" | "dead" | "queued";
  onProgress?: (count: number, total: number) => void;
};

/**
 * A durable job queue. Requests are retried across failovers for 10 s unless `timeoutMs` says
 * otherwise (at most 30 s), and fail with `QUEUE_NOT_FOUND` until the queue is created.
 *
 * A job is named by its own id, or by the `id` that its producer gave it. Workers get a `Body`,
 * and producers pass an `Input`.
 */
export interface Queue<Body = Json, Input = NoInfer<Body>> {
  /** Its name. */
  readonly name: string;
  /** Creates it. `QUEUE_EXISTS` if it exists with other values for the given options. */
  create(options?: Partial<QueueOptions>): Promise<QueueInfo>;
  /** Changes the given options. */
  alter(options: Partial<QueueOptions>): Promise<QueueInfo>;
  /** Its settings and statistics. */
  show(): Promise<QueueInfo>;
  /** Stops deliveries. Puts still succeed. */
  pause(): Promise<QueueInfo>;
  /** Resumes deliveries. */
  resume(): Promise<QueueInfo>;
  /** Deletes it, and returns the number of jobs lost. `QUEUE_IN_USE` if any, unless forced. */
  delete(options?: { force?: boolean }): Promise<number>;
  /**
   * Enqueues a job, once however often the request is retried.
   *
   * @throws {ClusterError} `QUEUE_FULL`, `NO_SPACE`, `TOO_LARGE`; with `outcome: "unknown"` in its
   * details if the job may have been enqueued.
   */
  put(body: Input, options?: JobOptions & AskOptions): Promise<EnqueuedJob>;
  /** Enqueues up to 1,000 jobs, of about 512 KiB together: all of them or none. */
  putMany(
    jobs: readonly (Omit<NewJob, "body"> & { body: Input })[],
    options?: AskOptions,
  ): Promise<EnqueuedJob[]>;
  /**
   * Waits for a job's result, by default without a time limit and through outages. `Result` is
   * not checked at run time.
   *
   * @throws {ClusterError} `JOB_FAILED` if it is dead or cancelled, `JOB_NOT_FOUND`, `TIMEOUT`.
   */
  result<Result = Json>(id: string, options?: AskOptions): Promise<NoInfer<Result>>;
  /**
   * Waits for a job's result. This signature keeps `ReturnType` and test doubles at `Json`. Their
   * parameters are inferred only if both signatures have the same type parameters.
   */
  result<_Result = Json>(id: string, options?: AskOptions): Promise<Json>;
  /** Describes a job. */
  job(id: string): Promise<JobInfo>;
  /** All records of a job's steps and waits, in order. */
  steps(id: string): Promise<StepRecord[]>;
  /** A job's attempts, log and mailbox, and why it is not running. */
  timeline(id: string): Promise<JobTimeline>;
  /**
   * Sends a signal of up to 64 KiB, which waits in the job's mailbox for a `waitFor`. A signal
   * whose `id` the job has seen is a duplicate.
   *
   * @throws {ClusterError} `JOB_NOT_FOUND` for an unknown or finished job, `QUEUE_FULL`.
   */
  signal(
    id: string,
    name: string,
    value?: Sendable,
    options?: { id?: string | undefined } & AskOptions,
  ): Promise<EnqueuedJob>;
  /**
   * Runs a job again from a step, by default from its start, and returns its id. The job must not
   * be running or have children that have not ended; a finished one must have history.
   */
  rerun(id: string, options?: { from?: string }): Promise<string>;
  /** Lists jobs without taking them. Default: the first 20 that are ready. */
  peek(
    options?: {
      state?: JobState;
      after?: string;
      limit?: number;
      since?: Millis;
      reverse?: boolean;
    },
  ): Promise<JobPage>;
  /**
   * Cancels a job and returns its state. A running job is signalled, and never retried. One with a
   * step or wait runs again, gets one `CANCELLED` error and may compensate, unless it is killed. Its
   * children are cancelled.
   */
  cancel(id: string, options?: { kill?: boolean }): Promise<JobState>;
  /** Makes dead (default) or delayed jobs ready now, and returns their number. */
  retry(filter?: JobFilter): Promise<number>;
  /** Moves jobs to another queue, where dead ones become ready, and returns their number. */
  move(to: string, filter: JobFilter): Promise<number>;
  /** Deletes jobs, and returns their number. */
  purge(filter: JobFilter): Promise<number>;
  /**
   * Runs a handler for each job until the worker is closed. What it returns is the job's result; if
   * it throws, the attempt fails, and with an error whose `code` is `REJECT` the job is dead. So
   * is a job whose result or checkpoint cannot be stored.
   */
  work(handler: (job: Job<Body>) => unknown, options?: WorkOptions): QueueWorker;
}

/** How a worker runs. */
export interface WorkOptions {
  /** Jobs that it runs at once, up to 1,000. Default 1. */
  concurrency?: number | undefined;
  /** Receives outages, lost leases, refused settlements, warnings, and what stops the worker. */
  onError?: ((error: ClusterError) => void) | undefined;
  /** Receives the error of a failed attempt. Default: prints the job's id and stack to stderr. */
  onFailure?: ((error: unknown, job: Job<unknown>) => void) | undefined;
}

/** A consumer that runs jobs, and reconnects automatically. */
export interface QueueWorker extends AsyncDisposable {
  /**
   * Resolves once it is closed. Rejects on a permanent error (`QUEUE_NOT_FOUND`, `FORBIDDEN`);
   * without `onError` or a handler here, that is an unhandled rejection.
   */
  readonly closed: Promise<void>;
  /**
   * Takes no more jobs and waits for the running ones. After `timeoutMs` (default 10 s) it aborts
   * their signals and releases them, which costs them no attempt.
   */
  close(options?: { timeoutMs?: Millis }): Promise<void>;
}

/** How a step is retried. */
export interface StepOptions {
  /** Its own attempts. The last error is recorded, and later runs throw it again. */
  attempts?: number | undefined;
  /** The pause after its first failure, which doubles each time up to 1 h. Default 1 s. */
  backoffMs?: Millis | undefined;
}

/** What `waitFor` waits for. */
export interface WaitOptions {
  /** The signal's name. Default: the name of the wait. */
  signal?: string | undefined;
  /** The longest wait. Default: no limit. */
  timeoutMs?: Millis | undefined;
}

/** A job to enqueue as a child. */
export interface ChildJob extends NewJob {
  /** Its queue. */
  queue: string;
}

/**
 * A job that this process holds. Its methods fail with `NOT_HELD` once it no longer does.
 *
 * `sleep`, `waitFor` and `children` park the job: their promise never settles in this run, and the
 * handler later runs again from the top, where they and finished steps return at once.
 */
export interface Job<Body = Json> extends Readonly<Omit<Delivery, "body" | "workflow">> {
  /** Its queue's name. */
  readonly queue: string;
  /** What was enqueued. */
  readonly body: Body;
  /**
   * Aborted on cancellation, run timeout, loss of the lease, or shutdown. After that, returning
   * from the handler no longer marks the job done.
   */
  readonly signal: AbortSignal;
  /**
   * Runs `action` unless an earlier attempt did, and stores its JSON value. Steps with one name
   * are matched in the order of their calls; a call that throws does not count. If the handler
   * goes on after that, its replay gets the same error.
   */
  step<T>(name: string, action: () => T | Promise<T>, options?: StepOptions): Promise<T>;
  /** Waits for up to 366 days. */
  sleep(name: string, ms: Millis): Promise<void>;
  /** Waits for a signal, which may have arrived already; `null` on timeout. `T` is not checked. */
  waitFor<T = Json>(name: string, options?: WaitOptions): Promise<{ value: T } | null>;
  /** Enqueues up to 1,000 jobs once, waits until all have ended, and returns their outcomes. */
  children(name: string, jobs: readonly Sendable<ChildJob>[]): Promise<ChildOutcome[]>;
  /**
   * Adds a line to its log, which keeps the last 16 KiB. Does nothing while steps are replayed.
   * The promise resolves once the line is stored, or its failure has gone to `onError`.
   */
  log(message: string): Promise<void>;
  /** Replaces the checkpoint, which later attempts receive. At most 64 KiB. */
  save(checkpoint: Sendable): Promise<void>;
  /** Reports progress, for `Queue.job` to show. At most 1 KiB. */
  progress(progress: Sendable): Promise<void>;
  /** Marks it done, atomically with `then`. If that fails (`COMPARE_FAILED`), it stays held. */
  done(result?: Sendable, options?: { then?: Sendable<JobEffects> }): Promise<void>;
  /** Fails this attempt. */
  fail(error?: unknown): Promise<void>;
  /** Returns it to the queue without counting an attempt. */
  release(options?: { delayMs?: Millis }): Promise<void>;
  /** Makes it dead without further attempts. */
  dead(error?: unknown): Promise<void>;
}

/** Enqueues a job at each occurrence of a cron expression or an interval. */
export interface Schedule {
  /** Its name. */
  readonly name: string;
  /** Creates or replaces it. Setting the same timing again keeps its next run. */
  set(options: Sendable<ScheduleOptions>): Promise<ScheduleInfo>;
  /** Its definition and history. */
  show(): Promise<ScheduleInfo>;
  /** Enqueues its job now. */
  run(): Promise<EnqueuedJob>;
  /** Stops it. */
  pause(): Promise<ScheduleInfo>;
  /** Restarts it from now. */
  resume(): Promise<ScheduleInfo>;
  /** Deletes it. */
  remove(): Promise<void>;
}
