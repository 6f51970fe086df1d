import {
  ClusterError,
  isNonEmptyString,
  type Json,
  LEASE_MIN_MS,
  nestingFault,
  OUTCOME_UNKNOWN,
  SERVICE_NAME_CHARACTERS,
  utf8Bytes,
} from "../../core/mod.ts";
import {
  array,
  boolean,
  either,
  expect,
  integer,
  nullable,
  object,
  oneOf,
  type Shape,
  shape,
  string,
  tagged,
} from "../../core/shapes/mod.ts";
import {
  BATCH_JOBS,
  BODY_BYTES,
  BODY_DEPTH,
  ID_CHARACTERS,
  MAX_DELAY_MS,
  MAX_JOBS,
  MAX_RUN_MS,
  MAX_WAIT_MS,
  PROGRESS_BYTES,
  PUBLISHED_BYTES,
  PUBLISHED_JOBS,
  QUEUE_TOPICS,
  RESULT_BYTES,
} from "./limits.ts";
import type { QueueOptions } from "./model.ts";
import type { QueueOp, QueueReply, QueueRequest } from "./operations.ts";
import { checkName } from "../../pubsub/fanout/mod.ts";

/** The system service that takes a {@linkcode QueueRequest} at any member. */
export const QUEUE_SERVICE = "muster.queue";

/** The settings of a queue that was created without any. */
export const DEFAULT_QUEUE_OPTIONS: Readonly<QueueOptions> = {
  attempts: 5,
  backoffMs: 1_000,
  maxBackoffMs: 3_600_000,
  runTimeoutMs: 600_000,
  leaseMs: 10_000,
  dedupWindowMs: 300_000,
  unique: false,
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

function json(limit: number): Shape<Json> {
  return shape({ description: `any JSON of up to ${limit} bytes` }, (value, field) => {
    if (nestingFault(value, BODY_DEPTH) !== undefined) {
      const message = `"${field}" must have at most ${BODY_DEPTH} levels and no key "__proto__"`;
      throw new ClusterError("BAD_REQUEST", message);
    }
    const text = JSON.stringify(value);
    if (text.length * 3 <= limit || utf8Bytes(text) <= limit) return;
    const message = `"${field}" has ${utf8Bytes(text)} bytes; the limit is ${limit}`;
    throw new ClusterError("TOO_LARGE", message, { details: { limit } });
  });
}

function batch<Item>(item: Shape<Item>): Shape<Item[]> {
  return array(item, BATCH_JOBS);
}

const name = expect(
  "a name of 1 to 128 letters, digits and . _ - : that starts with a letter or digit",
  (value) => typeof value === "string" && /^[A-Za-z0-9][\w.:-]{0,127}$/.test(value),
);
const id = expect(
  `a string of 1 to ${ID_CHARACTERS} characters`,
  (value) => isNonEmptyString(value, ID_CHARACTERS),
);
const service = expect(
  "the name of an application's service",
  (value) =>
    isNonEmptyString(value, SERVICE_NAME_CHARACTERS) &&
    !/^muster\.|^(echo|info)$|[\p{Cc}\s]/u.test(value),
);
const traceparent = expect(
  "a W3C traceparent",
  (value) =>
    typeof value === "string" && /^[\da-f]{2}-[\da-f]{32}-[\da-f]{16}-[\da-f]{2}$/.test(value),
);
const duration = integer(0, MAX_DELAY_MS);
const priority = integer(0, 9);
const limit = integer(1, BATCH_JOBS);
const waitMs = integer(0, MAX_WAIT_MS);
const body = json(BODY_BYTES);
const result = json(RESULT_BYTES);
const queue = name;
const token = id;

const options = object(
  {},
  {
    attempts: integer(1, 1_000_000),
    backoffMs: duration,
    maxBackoffMs: duration,
    runTimeoutMs: integer(1, MAX_RUN_MS),
    leaseMs: integer(LEASE_MIN_MS, MAX_RUN_MS),
    dedupWindowMs: duration,
    unique: boolean,
    keepResultsMs: integer(1_000, MAX_DELAY_MS),
    keepResultsBytes: integer(2 * RESULT_BYTES, 2 ** 28),
    concurrency: nullable(integer(1, 1_000_000)),
    rate: nullable(object({ limit: integer(1, 1e9), perMs: integer(1, MAX_DELAY_MS) })),
    to: nullable(service),
    topics: nullable(array((value) => checkName("pattern", value), QUEUE_TOPICS)),
    transactional: boolean,
    maxJobs: integer(1),
    maxBytes: integer(1),
    maxIds: integer(1, MAX_JOBS),
  } satisfies Record<keyof QueueOptions, Shape>,
);

function job(required: Record<string, Shape>): Shape {
  const ttlMs = integer(1, MAX_DELAY_MS);
  const optional = { id, key: id, priority, delayMs: duration, at: integer(0), ttlMs };
  return either("delayMs", "at", false, object(required, optional));
}

function selection(required: Record<string, Shape>, ...states: string[]): Shape {
  const optional = {
    ids: batch(id),
    state: oneOf(...states, "delayed", "dead"),
    limit,
    requestId: id,
  };
  return either("ids", "state", true, object(required, optional));
}

const settle = batch(tagged("action", {
  done: object({ token }, { result }),
  fail: object({ token }, { error: string }),
  dead: object({ token }, { error: string }),
  release: object({ token }, { delayMs: duration }),
  crash: object({ token }, { error: string, alone: boolean }),
}));

/** The checks of `JobEffects`. The key-value store does the rest when it stages them. */
export const EFFECT_FIELDS: Record<string, Shape> = {
  if: batch(object({ key: string, target: string, operator: string, operand: body })),
  keys: batch(tagged("type", {
    put: object({ key: string, value: body }, { lease: integer(1) }),
    delete: object({ key: string }),
  })),
  jobs: batch(job({ queue, body })),
};
const then = object({}, EFFECT_FIELDS);

/** Checks that the requests of distributed transactions share. */
export const SHAPES: { batch: typeof batch; name: Shape; id: Shape; result: Shape } = {
  batch,
  name,
  id,
  result,
};

const schedule = either(
  "cron",
  "everyMs",
  true,
  either(
    "timeZone",
    "everyMs",
    false,
    object({ queue }, {
      body: result,
      cron: id,
      timeZone: id,
      everyMs: integer(100, MAX_DELAY_MS),
      missed: oneOf("once", "skip", "all"),
      overlap: oneOf("skip", "allow"),
      priority,
    }),
  ),
);

const request = tagged(
  "op",
  {
    create: object({ queue }, { options }),
    alter: object({ queue, options }),
    pause: object({ queue }),
    resume: object({ queue }),
    delete: object({ queue }, { force: boolean }),
    show: object({ queue }),
    list: object({}, { after: string }),
    put: object({ queue, jobs: batch(job({ body })) }, {
      requestId: id,
      each: boolean,
      traceparents: batch(nullable(traceparent)),
    }),
    publish: object({
      events: batch(object({ topic: (value) => checkName("topic", value), body })),
    }, { requestId: id }),
    job: object({ queue, id }),
    result: object({ queue, id }, { waitMs }),
    peek: object({ queue }, {
      state: oneOf("ready", "delayed", "running", "dead", "done"),
      after: id,
      limit,
    }),
    cancel: object({ queue, id }),
    retry: selection({ queue }),
    move: selection({ queue, to: queue }, "ready"),
    purge: selection({ queue }, "ready"),
    migrate: object({}),
    open: object({ queue }, { service }),
    heartbeat: object({ queue, consumer: id }),
    close: object({ queue, consumer: id }),
    take: object({ queue, consumer: id, cursor: integer(0), max: limit }, { waitMs, settle }),
    settle: object({ queue, settle }),
    complete: object({ queue, token, then }, { result }),
    save: object({ queue, token }, {
      checkpoint: result,
      progress: json(PROGRESS_BYTES),
      version: integer(1),
    }),
    "schedule-set": object({ name, options: schedule }),
    "schedule-show": object({ name }),
    "schedule-list": object({}, { after: string }),
    "schedule-run": object({ name }, { requestId: id }),
    "schedule-pause": object({ name }),
    "schedule-resume": object({ name }),
    "schedule-remove": object({ name }),
  } satisfies Record<QueueOp, Shape>,
);

/**
 * Validates a request that came as JSON. Unknown fields are errors, at any depth.
 *
 * @throws {ClusterError} `BAD_REQUEST` or `TOO_LARGE`, naming the field.
 */
export function parseQueueRequest(data: unknown): QueueRequest {
  request(data, QUEUE_SERVICE);
  return data as QueueRequest;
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

/** Whether a request needs a `requestId` to be safe to repeat. */
export function takesRequestId(
  request: QueueRequest,
): request is QueueRequest<"put" | "retry" | "move" | "purge" | "schedule-run"> {
  return ["put", "retry", "move", "purge", "schedule-run"].includes(request.op);
}

/** How long a request may wait for something to happen. */
export function waitOf(request: QueueRequest): number {
  return request.op === "take" || request.op === "result" ? request.waitMs ?? 0 : 0;
}

/** Whether a request overtakes a backlog, so that consumers keep their leases and drain it. */
export function isUrgent({ op }: QueueRequest): boolean {
  return op === "heartbeat" || op === "take";
}
