import type { ErrorData, Json, Millis } from "../../core/mod.ts";
import type {
  Delivery,
  EnqueuedJob,
  JobEffects,
  JobInfo,
  JobPage,
  NewJob,
  QueueInfo,
  QueueOptions,
  ScheduleInfo,
  ScheduleOptions,
} from "./model.ts";

/** How a consumer ends one delivery. */
export type Settlement =
  & { token: string }
  & (
    | { action: "done"; result?: Json }
    | { action: "fail" | "dead"; error?: string }
    | { action: "release"; delayMs?: Millis }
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
  /** The jobs in this state. */
  state?: "ready" | "delayed" | "dead";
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

/** Every queue operation by name, as a pair of its arguments and its reply. */
export interface QueueOperations {
  /** Creates a queue; succeeds if it exists with the given options. */
  create: [{ queue: string; options?: Partial<QueueOptions> }, QueueInfo];
  /** Changes the given options. */
  alter: [{ queue: string; options: Partial<QueueOptions> }, QueueInfo];
  /** Stops deliveries. */
  pause: [{ queue: string }, QueueInfo];
  /** Resumes deliveries. */
  resume: [{ queue: string }, QueueInfo];
  /** Deletes a queue; one with unfinished or dead jobs only with `force`. */
  delete: [{ queue: string; force?: boolean }, { count: number }];
  /** Describes a queue. */
  show: [{ queue: string }, QueueInfo];
  /** Describes all queues, sorted by name. With `after`, a page of them: `next` continues it. */
  list: [{ after?: string }, { queues: QueueInfo[]; next?: string }];
  /**
   * Enqueues all the jobs or none. A repeated `requestId` returns the first reply.
   *
   * With `each`, every job is enqueued or refused as if it came alone: `refused` has the errors by
   * index, and `jobs` the others. With `each` and no jobs, it fails unless all members can do that,
   * and `withIds` tells whether jobs with an `id` should be sent that way.
   */
  put: [
    {
      queue: string;
      jobs: NewJob[];
      requestId?: string;
      each?: boolean;
      /** Each job's own trace context, which a member that traces adds. */
      traceparents?: (string | null)[];
    },
    { jobs: EnqueuedJob[]; refused?: Refusals; withIds?: boolean },
  ];
  /**
   * For members only. Enqueues each event in every queue that is bound to its topic, all or none,
   * once for each `requestId`. Without events, it returns patterns that cover all bindings.
   */
  publish: [
    { events: { topic: string; body: Json }[]; requestId?: string },
    { jobs: number; topics?: string[] },
  ];
  /** Describes a job. */
  job: [{ queue: string; id: string }, JobInfo];
  /** Describes a job without its payload, once it is done, dead or cancelled, or after `waitMs`. */
  result: [{ queue: string; id: string; waitMs?: Millis }, JobInfo];
  /** Lists the jobs in a state, by default `ready`; `done` includes cancelled ones. */
  peek: [
    { queue: string; state?: keyof QueueInfo["counts"]; after?: string; limit?: number },
    JobPage,
  ];
  /** Cancels a job, and tells its state afterwards. */
  cancel: [{ queue: string; id: string }, Pick<JobInfo, "state">];
  /** Makes dead or delayed jobs ready now. */
  retry: [JobSelection, BulkResult];
  /** Moves jobs to another queue, where dead ones become ready. */
  move: [JobSelection & { to: string }, BulkResult];
  /** Deletes jobs. */
  purge: [JobSelection, BulkResult];
  /** Moves a batch from the embedded engine to the one that replaces it. */
  migrate: [Record<never, never>, MigrationProgress];
  /** Opens a consumer. With `service`, it ends when the queue's `to` changes. */
  open: [{ queue: string; service?: string }, { consumer: string; leaseMs: Millis }];
  /** Renews a consumer's lease, and returns the tokens of its cancelled jobs. */
  heartbeat: [{ queue: string; consumer: string }, { cancelled: string[] }];
  /** Closes a consumer and releases its jobs. */
  close: [{ queue: string; consumer: string }, Record<never, never>];
  /**
   * Applies `settle`, then delivers up to `max` jobs. `cursor` is that of the last reply received,
   * at first 0, so that a lost reply is sent again. It waits only if it settles nothing.
   */
  take: [
    {
      queue: string;
      consumer: string;
      cursor: number;
      max: number;
      waitMs?: Millis;
      settle?: Settlement[];
    },
    { jobs: Delivery[]; cursor: number; runTimeoutMs: Millis; refused: Refusals },
  ];
  /** Ends deliveries, each independently. */
  settle: [{ queue: string; settle: Settlement[] }, { refused: Refusals }];
  /** Marks a job done and applies `then`, or does nothing. */
  complete: [
    { queue: string; token: string; result?: Json; then: JobEffects },
    { jobs: EnqueuedJob[] },
  ];
  /** Stores a checkpoint or progress. One with a lower `version` than the last is ignored. */
  save: [
    { queue: string; token: string; checkpoint?: Json; progress?: Json; version?: number },
    Record<never, never>,
  ];
  /** Creates or replaces a schedule. */
  "schedule-set": [{ name: string; options: ScheduleOptions }, ScheduleInfo];
  /** Describes a schedule. */
  "schedule-show": [{ name: string }, ScheduleInfo];
  /** Describes all schedules, sorted by name, and in pages as `list`. */
  "schedule-list": [{ after?: string }, { schedules: ScheduleInfo[]; next?: string }];
  /** Enqueues a schedule's job now. */
  "schedule-run": [{ name: string; requestId?: string }, EnqueuedJob];
  /** Stops a schedule. */
  "schedule-pause": [{ name: string }, ScheduleInfo];
  /** Restarts a schedule, with its next occurrence computed from now. */
  "schedule-resume": [{ name: string }, ScheduleInfo];
  /** Deletes a schedule. */
  "schedule-remove": [{ name: string }, Record<never, never>];
}

/** The name of an operation. */
export type QueueOp = keyof QueueOperations;

/** A request, as it travels. */
export type QueueRequest<Op extends QueueOp = QueueOp> = {
  [Name in Op]: { op: Name } & QueueOperations[Name][0];
}[Op];

/** The reply to an operation. */
export type QueueReply<Op extends QueueOp = QueueOp> = QueueOperations[Op][1];

/** Who makes a request, and how long they wait. */
export interface QueueCaller {
  /** The time for the whole request, including its `waitMs`. */
  readonly timeoutMs: Millis;
  /** Ends the wait. The operation may still take effect. */
  readonly signal?: AbortSignal | undefined;
  /** The caller in a secured cluster; absent for members. Consumers belong to their principal. */
  readonly principal?: string | undefined;
  /** The trace that new jobs belong to. */
  readonly traceparent?: string | undefined;
}

/** Stores queues and schedules. Implementations must pass the queue compliance suite. */
export interface QueueEngine {
  /**
   * Executes a request that has been validated and authorised. Any request may be sent again after
   * a retryable error, provided that it has a `requestId` where its operation takes one.
   *
   * @throws {ClusterError} with `outcome: "unknown"` in its details if it may have taken effect.
   */
  execute<Request extends QueueRequest>(
    request: Request,
    caller: QueueCaller,
  ): Promise<QueueReply<Request["op"]>>;
}
