import {
  type CarriedPaths,
  ClusterError,
  type Need,
  OUTCOME_UNKNOWN,
} from "../../../base/core/mod.ts";
import {
  fieldsOf,
  needsOfOperation,
  type TableService,
  tableService,
} from "../../../base/core/shapes/mod.ts";
import { PUBLISHED_BYTES, PUBLISHED_JOBS } from "./limits.ts";
import type { JobOptions, QueueOptions } from "./model.ts";
import {
  QUEUE_OPERATIONS,
  type QueueOperation,
  type QueueReply,
  type QueueRequest,
} from "./operations.ts";

/** The name of {@linkcode QUEUES}. */
export const QUEUE_SERVICE = "muster.queue";

/** The system service that takes a {@linkcode QueueRequest} at any member. */
export const QUEUES: TableService<typeof QUEUE_OPERATIONS> = /* @__PURE__ */ tableService(
  QUEUE_SERVICE,
  { from: "anyone", carried: /* @__PURE__ */ carriedOfRequest("body") },
  QUEUE_OPERATIONS,
);

/** Where the request at `path` may have bodies and results as `EncodedJson`, for any engine. */
export function carriedOfRequest(path: string): CarriedPaths {
  return ["jobs[].body", "then.jobs[].body", "settle[].result", "result"]
    .map((field) => `${path}.${field}`);
}

/** The settings of a queue that was created without any. Replicas store them: never add one. */
export const DEFAULT_QUEUE_OPTIONS: Readonly<QueueOptions> = {
  attempts: 5,
  backoffMs: 1_000,
  maxBackoffMs: 3_600_000,
  runTimeoutMs: 600_000,
  leaseMs: 10_000,
  dedupWindowMs: 300_000,
  unique: true,
  keepResultsMs: 3_600_000,
  keepResultsBytes: 2 ** 24,
  concurrency: null,
  rate: null,
  to: null,
  topics: null,
  transactional: false,
  maxJobs: 2_000_000,
  maxBytes: 2 ** 32,
  maxIds: 4_000_000,
};

/** Whether a new queue gets `keepIds`: its options do not say how long an id holds. */
export function keepsIdsByDefault({ unique, dedupWindowMs }: Partial<QueueOptions> = {}): boolean {
  return unique === undefined && dedupWindowMs === undefined;
}

/** The options that a queue has only once they were given. Absent, they count as `null`. */
const WORKFLOW_OPTIONS: readonly (keyof QueueOptions)[] = [
  "historyMs",
  "historyBytes",
  "groupConcurrency",
  "groupRate",
];

/**
 * Validates a request that came as JSON. Unknown fields are errors, at any depth.
 *
 * @throws {ClusterError} `BAD_REQUEST` or `TOO_LARGE`, naming the field.
 */
export function parseQueueRequest(data: unknown): QueueRequest {
  return QUEUES.parse(data);
}

/** The rights that a request takes in a secured cluster. */
export function needsOfQueueRequest(request: QueueRequest): readonly Need[] {
  return needsOfOperation(QUEUE_OPERATIONS[request.op], request);
}

/** The names of the operations whose rows meet a condition. */
export function queueOpsWhere(condition: (row: QueueOperation) => unknown): ReadonlySet<unknown> {
  return new Set(Object.entries(QUEUE_OPERATIONS).flatMap(([op, row]) => condition(row) ? op : []));
}

/**
 * Checks what one publication would add to the queues that are bound to its topics.
 *
 * @throws {ClusterError} `TOO_LARGE`.
 */
export function checkPublication(jobs: number, bytes: number): void {
  if (jobs <= PUBLISHED_JOBS && bytes <= PUBLISHED_BYTES) return;
  const excess = jobs > PUBLISHED_JOBS
    ? `${PUBLISHED_JOBS} jobs`
    : `${PUBLISHED_BYTES} bytes of jobs`;
  throw new ClusterError("TOO_LARGE", `These events would make over ${excess}`);
}

/** One job of a put as a put of its own. */
export function putAlone(
  { queue, jobs, requestId, traceparents }: QueueRequest<"put">,
  index: number,
): QueueRequest<"put"> {
  const put: QueueRequest<"put"> = { op: "put", queue, jobs: jobs.slice(index, index + 1) };
  if (requestId !== undefined) put.requestId = `${requestId}/${index}`;
  if (traceparents !== undefined) put.traceparents = traceparents.slice(index, index + 1);
  return put;
}

/** A reply after an attempt whose outcome is unknown: that one may yet store a refused put. */
export function afterLostAttempt<Reply>({ op }: QueueRequest, reply: Reply): Reply {
  const { refused } = reply as QueueReply<"put">;
  if (op !== "put" || refused === undefined) return reply;
  const doubted = Object.entries(refused).map(([index, error]) => [
    index,
    { ...error, details: { ...error.details, ...OUTCOME_UNKNOWN.details } },
  ]);
  return { ...reply, refused: Object.fromEntries(doubted) };
}

const WITH_REQUEST_ID = queueOpsWhere(({ request }) => "requestId" in fieldsOf(request));

/** Whether a request needs a `requestId` to be safe to repeat. */
export function takesRequestId(
  request: QueueRequest,
): request is QueueRequest & { requestId?: string } {
  return WITH_REQUEST_ID.has(request.op);
}

/** The time that a forced deletion gets to fence its one-phase jobs. */
const FENCE_WAIT_MS = 5_000;

/** How long a request may wait for something to happen. */
export function waitOf(request: QueueRequest): number {
  if (request.op === "delete" && request.force) return FENCE_WAIT_MS;
  return QUEUE_OPERATIONS[request.op].waits ? (request as { waitMs?: number }).waitMs ?? 0 : 0;
}

/** Whether a request overtakes a backlog. */
export function isUrgent({ op }: QueueRequest): boolean {
  return QUEUE_OPERATIONS[op].urgent === true;
}

/** Whether a job has an option that needs the indexes of workflows. */
export function hasWorkflowOptions({ group, reuseId }: JobOptions): boolean {
  return group !== undefined || reuseId === true;
}

/** Whether a request stores something of workflows, history or groups. */
export function storesWorkflows(request: QueueRequest): boolean {
  switch (request.op) {
    case "record":
      return request.writes.some(({ steps, log }) => (steps ?? log) !== undefined);
    case "spawn":
    case "signal":
    case "rerun":
      return true;
    case "create":
    case "alter":
      return WORKFLOW_OPTIONS.some((name) => request.options?.[name] !== undefined);
    case "put":
      return request.jobs.some(hasWorkflowOptions);
    case "complete":
      return request.then.jobs?.some(hasWorkflowOptions) === true;
    case "take":
    case "settle":
      return request.settle?.some(({ action }) => action === "park") === true;
    default:
      return false;
  }
}
