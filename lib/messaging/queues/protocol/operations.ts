import type { Millis, Need } from "../../../base/core/mod.ts";
import {
  boolean,
  integer,
  matching,
  nullable,
  object,
  oneOf,
  reply,
  type RightsRule,
  type ServiceOperation,
  type Signatures,
  string,
} from "../../../base/core/shapes/mod.ts";
import { nameShape, needToPublish, needToSubscribe } from "../../pubsub/fanout/mod.ts";
import {
  batch,
  body,
  children,
  EFFECT_FIELDS,
  id,
  job,
  json,
  limit,
  name,
  needsOfEffects,
  options,
  result,
  schedule,
  selection,
  service,
  settle,
  signalName,
  stepName,
  time,
  writes,
} from "./fields.ts";
import { MAX_WAIT_MS, PROGRESS_BYTES } from "./limits.ts";
import type {
  BulkResult,
  Delivery,
  EnqueuedJob,
  JobEffects,
  JobInfo,
  JobPage,
  MigrationProgress,
  QueueInfo,
  QueueOptions,
  Refusals,
  ScheduleInfo,
} from "./model.ts";
import type { JobTimeline, StepPage } from "./workflow_model.ts";

/** A row of {@linkcode QUEUE_OPERATIONS}. */
export interface QueueOperation<Request = unknown, Reply = unknown>
  extends ServiceOperation<Request, Reply> {
  /** It overtakes a backlog, so that consumers keep their leases and drain it. */
  readonly urgent?: true;
  /** A consumer sends it for jobs that it holds. Over HTTP, such requests have their own limit. */
  readonly holdsJobs?: true;
  /** Afterwards, a request that waits on its queue may have an answer. */
  readonly wakes?: true;
  /** It may store a batch of new jobs, so it uses PostgreSQL's connections for puts. */
  readonly enqueues?: true;
  /** The field of the reply that comes in pages. HTTP returns them all at once. */
  readonly listing?: string;
}

function operation<Request, Reply>(row: QueueOperation<Request, Reply>): typeof row {
  return row;
}

const queue = name;
const waitMs = integer(0, MAX_WAIT_MS);
const topic = nameShape("topic");
const traceparent = matching(
  "a W3C traceparent",
  /^[\da-f]{2}-[\da-f]{32}-[\da-f]{16}-[\da-f]{2}$/,
);

const ENQUEUED = "`{jobs: [{id, duplicate}]}`";
const theQueue = reply<QueueInfo>("the queue");
const theSchedule = reply<ScheduleInfo>("the schedule");
const bulkResult = reply<BulkResult>("`{count, remaining}`");
const nothing = reply<Record<never, never>>("`{}`");

const forOptions: RightsRule<{ queue: string; options?: Partial<QueueOptions> }> = {
  description: "`subscribe` on `topics`; with `to`, `consume` and `call`",
  needs({ queue, options: { topics, to } = {} }): Need[] {
    const needs = topics?.map(needToSubscribe) ?? [];
    if (typeof to !== "string") return needs;
    return [...needs, { action: "consume", name: queue }, { action: "call", name: to }];
  },
};

const forPeek: RightsRule<{ queue: string; state?: string }> = {
  description: "`consume`; `operate` shows dead jobs without their data",
  needs: ({ queue, state }): Need[] => [
    { action: "consume", name: queue, ...state === "dead" && { or: { action: "operate" } } },
  ],
};

/**
 * Every queue operation. Validation, types, rights, HTTP routes and the manual derive from it.
 *
 * @internal Its type is inferred.
 */
export const QUEUE_OPERATIONS = {
  create: operation({
    description: "Creates a queue; succeeds if it exists with the given options.",
    request: object({ queue }, { options }),
    reply: theQueue,
    rights: ["operate", forOptions],
    http: "PUT /queues/:queue",
    audited: true,
  }),
  alter: operation({
    description: "Changes the given options of a queue.",
    request: object({ queue, options }),
    reply: theQueue,
    rights: ["operate", forOptions],
    http: "PATCH /queues/:queue",
    audited: true,
    wakes: true,
  }),
  pause: operation({
    description: "Stops deliveries.",
    request: object({ queue }),
    reply: theQueue,
    rights: ["operate"],
    http: "POST /queues/:queue/pause",
    audited: true,
  }),
  resume: operation({
    description: "Resumes deliveries.",
    request: object({ queue }),
    reply: theQueue,
    rights: ["operate"],
    http: "POST /queues/:queue/resume",
    audited: true,
    wakes: true,
  }),
  delete: operation({
    description: "Deletes a queue. A queue with unfinished or dead jobs needs `force`.",
    request: object({ queue }, { force: boolean }),
    reply: reply<{ count: number }>("`{count}` of deleted jobs"),
    rights: ["operate"],
    http: "DELETE /queues/:queue?force",
    audited: true,
    wakes: true,
  }),
  show: operation({
    description: "Describes a queue.",
    request: object({ queue }),
    reply: theQueue,
    rights: [["see", "enqueue", "consume"]],
    http: "GET /queues/:queue",
  }),
  list: operation({
    description: "Lists the queues by name.",
    request: object({}, { after: string }),
    reply: reply<{ queues: QueueInfo[]; next?: string }>("`{queues}`"),
    rights: ["see"],
    http: "GET /queues",
    listing: "queues",
  }),
  put: operation({
    description: "Enqueues all the jobs or none.",
    request: object({ queue, jobs: batch(job({ body })) }, {
      requestId: id,
      // Every job is enqueued or refused as if it came alone: `refused` has the errors by index.
      // Without jobs, it only asks for `withIds`: whether jobs with an `id` may go that way.
      each: boolean,
      // Each job's own trace context, which a member that traces adds.
      traceparents: batch(nullable(traceparent)),
    }),
    reply: reply<{ jobs: EnqueuedJob[]; refused?: Refusals; withIds?: boolean }>(ENQUEUED),
    rights: ["enqueue"],
    http: "POST /queues/:queue/put",
    wakes: true,
    enqueues: true,
  }),
  publish: operation({
    description: "For members only: enqueues events in the queues bound to their topics.",
    request: object({ events: batch(object({ topic, body })) }, { requestId: id }),
    reply: reply<{ jobs: number; topics?: string[] }>(
      "`{jobs}`; without events, the bound `topics`",
    ),
    rights: [{
      description: "`publish` on each topic",
      needs: ({ events }: { events: { topic: string }[] }) =>
        events.map(({ topic }) => needToPublish(topic)),
    }],
    enqueues: true,
  }),
  job: operation({
    description: "Describes a job.",
    request: object({ queue, id }),
    reply: reply<JobInfo>("the job"),
    rights: ["consume"],
    http: "GET /queues/:queue/jobs/:id",
  }),
  steps: operation({
    description: "Lists the records of a job's steps and waits, from an index on.",
    request: object({ queue, id }, { from: integer(0) }),
    reply: reply<StepPage>("`{records, next}`"),
    rights: ["consume"],
    http: "GET /queues/:queue/jobs/:id/steps?from",
  }),
  timeline: operation({
    description: "Describes a job's attempts, log and mailbox, and why it is not running.",
    request: object({ queue, id }),
    reply: reply<JobTimeline>("the timeline"),
    rights: ["consume"],
    http: "GET /queues/:queue/jobs/:id/timeline",
  }),
  signal: operation({
    description: "Sends a signal to a job that has not finished.",
    request: object({ queue, id, name: signalName }, {
      value: result,
      signalId: id,
      requestId: id,
    }),
    reply: reply<EnqueuedJob>("`{id, duplicate}`"),
    rights: ["enqueue"],
    http: "POST /queues/:queue/jobs/:id/signal",
    audited: true,
    wakes: true,
  }),
  rerun: operation({
    description: "Runs a job again from a step, by default from its start.",
    request: object({ queue, id }, { from: stepName, requestId: id }),
    reply: reply<{ id: string }>("`{id}`"),
    rights: [["consume", "operate"]],
    http: "POST /queues/:queue/jobs/:id/rerun",
    audited: true,
    wakes: true,
  }),
  result: operation({
    description: "Waits until a job is done, dead or cancelled, or the wait is over.",
    request: object({ queue, id }, { waitMs }),
    reply: reply<JobInfo>("the job, without its body"),
    rights: [["enqueue", "consume"]],
    http: "GET /queues/:queue/jobs/:id/result?wait",
    waits: true,
  }),
  peek: operation({
    description: "Lists the jobs in a state, by default `ready`; `done` includes cancelled ones.",
    request: object({ queue }, {
      state: oneOf("ready", "delayed", "waiting", "running", "dead", "done", "cancelled"),
      after: id,
      limit,
      since: time,
      reverse: boolean,
    }),
    reply: reply<JobPage>("`{jobs, next}`"),
    rights: [forPeek],
    http: "GET /queues/:queue/jobs?state&after&limit&since&reverse",
  }),
  cancel: operation({
    description: "Cancels a job. A workflow may compensate first, unless `kill` is set.",
    request: object({ queue, id }, { kill: boolean }),
    reply: reply<Pick<JobInfo, "state">>("`{state}` of the job afterwards"),
    rights: [["consume", "operate"]],
    http: "DELETE /queues/:queue/jobs/:id?kill",
    audited: true,
    wakes: true,
  }),
  retry: operation({
    description: "Makes dead or delayed jobs ready now.",
    request: selection({ queue }),
    reply: bulkResult,
    rights: [["consume", "operate"]],
    http: "POST /queues/:queue/retry",
    audited: true,
    wakes: true,
  }),
  move: operation({
    description: "Moves jobs to another queue, where dead ones become ready.",
    request: selection({ queue, to: queue }, "ready", "waiting", "queued"),
    reply: bulkResult,
    rights: ["operate", "consume", {
      description: "`enqueue` on `to`",
      needs: ({ to }: { to: string }) => [{ action: "enqueue", name: to }],
    }],
    http: "POST /queues/:queue/move",
    audited: true,
    wakes: true,
  }),
  purge: operation({
    description: "Deletes jobs.",
    request: selection({ queue }, "ready", "waiting", "queued"),
    reply: bulkResult,
    rights: ["operate"],
    http: "POST /queues/:queue/purge",
    audited: true,
    wakes: true,
  }),
  migrate: operation({
    description: "Moves one batch from the embedded engine to PostgreSQL.",
    request: object({}),
    reply: reply<MigrationProgress>("`{count, remaining, done}`"),
    rights: ["operate"],
  }),
  open: operation({
    description: "Opens a consumer. With `service`, it ends when the queue's `to` changes.",
    request: object({ queue }, { service }),
    reply: reply<{ consumer: string; leaseMs: Millis; workflows: true; appends?: true }>(
      "`{consumer, leaseMs, workflows, appends}`",
    ),
    rights: ["consume"],
    http: "POST /queues/:queue/open",
  }),
  heartbeat: operation({
    description: "Renews a consumer's lease.",
    request: object({ queue, consumer: id }),
    reply: reply<{ cancelled: string[]; workflows: true; appends?: true }>(
      "`{cancelled: [token], workflows, appends}`",
    ),
    rights: ["consume"],
    http: "POST /queues/:queue/heartbeat",
    urgent: true,
    holdsJobs: true,
  }),
  close: operation({
    description: "Closes a consumer and releases its jobs.",
    request: object({ queue, consumer: id }),
    reply: nothing,
    rights: ["consume"],
    http: "POST /queues/:queue/close",
    holdsJobs: true,
    wakes: true,
  }),
  take: operation({
    description: "Applies `settle`, then delivers up to `max` jobs. Waits only if it settles none.",
    request: object({ queue, consumer: id, cursor: integer(0), max: limit }, {
      waitMs,
      settle,
      // The consumer can read records. Without it, it gets no job that has any.
      workflows: boolean,
      // For the history of attempts. The member that receives the request sets it.
      member: id,
      // Delivers only the job with this id, if it could run now, and never waits.
      job: id,
    }),
    reply: reply<
      { jobs: Delivery[]; cursor: number; runTimeoutMs: Millis; refused: Refusals; ahead?: number }
    >("`{jobs, cursor, runTimeoutMs, refused, ahead?}`"),
    rights: ["consume"],
    http: "POST /queues/:queue/take",
    waits: true,
    urgent: true,
  }),
  settle: operation({
    description: "Ends deliveries, each independently.",
    request: object({ queue, settle }),
    reply: reply<{ refused: Refusals }>("`{refused: {token: error}}`"),
    rights: ["consume"],
    http: "POST /queues/:queue/settle",
    holdsJobs: true,
    wakes: true,
  }),
  complete: operation({
    description: "Marks a job done, or dead with `error`, and applies `then`, or does nothing.",
    request: object({ queue, token: id, then: object({}, EFFECT_FIELDS) }, {
      result,
      error: string,
    }),
    reply: reply<{ jobs: EnqueuedJob[] }>(ENQUEUED),
    rights: ["consume", {
      description: "the rights for each part of `then`",
      needs: ({ then }: { then: JobEffects }) => needsOfEffects(then),
    }],
    http: "POST /queues/:queue/complete",
    holdsJobs: true,
    wakes: true,
    enqueues: true,
  }),
  save: operation({
    description: "Stores a checkpoint or progress, unless a later `version` is stored.",
    request: object({ queue, token: id }, {
      checkpoint: result,
      progress: json(PROGRESS_BYTES),
      version: integer(1),
    }),
    reply: nothing,
    rights: ["consume"],
    http: "POST /queues/:queue/save",
    holdsJobs: true,
  }),
  record: operation({
    description: "Appends step records and log lines to running jobs, each independently.",
    request: object({ queue, writes }),
    reply: reply<{ refused: Refusals }>("`{refused: {token: error}}`"),
    rights: ["consume"],
    http: "POST /queues/:queue/record",
    holdsJobs: true,
  }),
  spawn: operation({
    description: "Enqueues a running job's children and records that step, or does nothing.",
    request: object({ queue, token: id, version: integer(1), name: stepName, jobs: children }),
    reply: reply<{ index: number }>("`{index}` of the record"),
    rights: ["consume", {
      description: "`enqueue` on each child's queue",
      needs: ({ jobs }: Required<Pick<JobEffects, "jobs">>) => needsOfEffects({ jobs }),
    }],
    http: "POST /queues/:queue/spawn",
    holdsJobs: true,
    wakes: true,
    enqueues: true,
  }),
  "schedule-set": operation({
    description: "Creates or replaces a schedule.",
    request: object({ name, options: schedule }),
    reply: theSchedule,
    rights: ["operate"],
    http: "PUT /schedules/:name",
    audited: true,
  }),
  "schedule-show": operation({
    description: "Describes a schedule.",
    request: object({ name }),
    reply: theSchedule,
    rights: ["operate"],
    http: "GET /schedules/:name",
  }),
  "schedule-list": operation({
    description: "Lists the schedules by name.",
    request: object({}, { after: string }),
    reply: reply<{ schedules: ScheduleInfo[]; next?: string }>("`{schedules}`"),
    rights: ["see"],
    http: "GET /schedules",
    listing: "schedules",
  }),
  "schedule-run": operation({
    description: "Enqueues a schedule's job now.",
    request: object({ name }, { requestId: id }),
    reply: reply<EnqueuedJob>("`{id, duplicate}`"),
    rights: ["operate"],
    http: "POST /schedules/:name/run",
    audited: true,
  }),
  "schedule-pause": operation({
    description: "Stops a schedule.",
    request: object({ name }),
    reply: theSchedule,
    rights: ["operate"],
    http: "POST /schedules/:name/pause",
    audited: true,
  }),
  "schedule-resume": operation({
    description: "Restarts a schedule, with its next occurrence computed from now.",
    request: object({ name }),
    reply: theSchedule,
    rights: ["operate"],
    http: "POST /schedules/:name/resume",
    audited: true,
  }),
  "schedule-remove": operation({
    description: "Deletes a schedule.",
    request: object({ name }),
    reply: nothing,
    rights: ["operate"],
    http: "DELETE /schedules/:name",
    audited: true,
  }),
};

/** Every queue operation by name, as a pair of its arguments and its reply. */
export type QueueOperations = Signatures<typeof QUEUE_OPERATIONS>;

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
  /** The queues that its XATMI messages name, as far as it may enqueue there. */
  readonly replyQueues?: readonly string[] | undefined;
  /** The trace that new jobs belong to. */
  readonly traceparent?: string | undefined;
  /** Exempts a request from the hold of a restored cluster. It is never sent to another node. */
  readonly isResuming?: boolean;
}

/** Stores queues and schedules. Implementations must pass the queue compliance suite. */
export interface QueueEngine {
  /** Whether requests travel to a node, which checks their JSON. Default: false. */
  readonly isRemote?: boolean;
  /**
   * Executes a request that has been validated and authorised. Any request may be sent again after
   * a retryable error, provided that it has a `requestId` where its operation takes one.
   *
   * Large bodies and results may be `EncodedJson`. So may the embedded engine's deliveries.
   *
   * @throws {ClusterError} with `outcome: "unknown"` in its details if it may have taken effect.
   */
  execute<Request extends QueueRequest>(
    request: Request,
    caller: QueueCaller,
  ): Promise<QueueReply<Request["op"]>>;
}
