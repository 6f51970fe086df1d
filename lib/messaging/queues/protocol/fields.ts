import {
  badRequest,
  ClusterError,
  EncodedJson,
  encodedSize,
  isJsonObject,
  isNonEmptyString,
  type Json,
  LEASE_MIN_MS,
  type Need,
  nestingFault,
  piecesBytes,
  SERVICE_NAME_CHARACTERS,
} from "../../../base/core/mod.ts";
import {
  array,
  boolean,
  either,
  expect,
  type Fields,
  integer,
  matching,
  nullable,
  object,
  oneOf,
  type Shape,
  shape,
  string,
  tagged,
} from "../../../base/core/shapes/mod.ts";
import { nameShape } from "../../pubsub/fanout/mod.ts";
import { type Compare, needOfOperation, needOfReading } from "../../../cluster/state/store/mod.ts";
import {
  BATCH_JOBS,
  BODY_BYTES,
  BODY_DEPTH,
  EARLIEST_TIME_MS,
  ID_CHARACTERS,
  JOB_ERROR_CHARACTERS,
  JOB_LOG_LINE_CHARACTERS,
  LATEST_TIME_MS,
  MAX_DELAY_MS,
  MAX_JOBS,
  MAX_RUN_MS,
  QUEUE_TOPICS,
  RESULT_BYTES,
  SIGNAL_NAME_CHARACTERS,
  STEP_BYTES,
  STEP_NAME_CHARACTERS,
} from "./limits.ts";
import type {
  JobEffects,
  JobOptions,
  JobSelection,
  QueueOptions,
  ScheduleOptions,
  Settlement,
} from "./model.ts";
import type { JobWrite, StepError, Wait } from "./workflow_model.ts";

/** Any JSON of at most `limit` bytes. */
export function json(limit: number): Shape<Json> {
  return shape({ description: `any JSON of up to ${limit} bytes` }, (value, field) => {
    if (nestingFault(value, BODY_DEPTH) !== undefined) {
      const message = `"${field}" must have at most ${BODY_DEPTH} levels and no key "__proto__"`;
      throw new ClusterError("BAD_REQUEST", message);
    }
    const text = EncodedJson.split(value);
    if (typeof text === "string" && text.length * 3 <= limit) return;
    const bytes = piecesBytes(text);
    if (bytes <= limit) return;
    const message = `"${field}" has ${bytes} bytes; the limit is ${limit}`;
    throw new ClusterError("TOO_LARGE", message, { details: { limit } });
  });
}

/** An array of at most {@linkcode BATCH_JOBS} items. */
export function batch<Item>(item: Shape<Item>): Shape<Item[]> {
  return array(item, BATCH_JOBS);
}

/** The name of a queue or schedule. */
export const name: Shape<string> = matching(
  "a name of 1 to 128 letters, digits and . _ - : that starts with a letter or digit",
  /^[A-Za-z0-9][\w.:-]{0,127}$/,
);
/** An id, key or token. */
export const id: Shape<string> = expect(
  `a string of 1 to ${ID_CHARACTERS} characters`,
  (value) => isNonEmptyString(value, ID_CHARACTERS),
  { type: "string", minLength: 1, maxLength: ID_CHARACTERS },
);
/** A service that a queue may call. */
export const service: Shape<string> = expect(
  "the name of an application's service",
  (value) =>
    isNonEmptyString(value, SERVICE_NAME_CHARACTERS) &&
    !/^muster\.|^(echo|info)$|[\p{Cc}\s]/u.test(value),
);
/** A job's body. */
export const body: Shape<Json> = json(BODY_BYTES);
/** A job's result or checkpoint. */
export const result: Shape<Json> = json(RESULT_BYTES);
/** The size of a batch. */
export const limit: Shape<number> = integer(1, BATCH_JOBS);
const duration = period(0);
const priority = integer(0, 9);
const queue = name;
const token = id;
const concurrency = nullable(integer(1, 1_000_000));
const rate = nullable(object({ limit: integer(1, 1e9), perMs: integer(1, MAX_DELAY_MS) }));

/** A duration in milliseconds. */
function period(minimum: number): Shape<number> {
  const check = integer(minimum, MAX_DELAY_MS);
  return shape({ ...check.schema }, (value, field) => {
    if (typeof value === "number" && value >= EARLIEST_TIME_MS && value < LATEST_TIME_MS) {
      throw badRequest(`"${field}" is a duration, but ${value} ms looks like a time since 1970`);
    }
    check(value, field);
  });
}

const natural = integer(0);

/** Milliseconds since 1970, and no number that more likely has another unit. 0 is "long ago". */
export const time: Shape<number> = shape({ ...natural.schema }, (value, field) => {
  const misreading = misreadingOf(value);
  if (misreading === undefined) return natural(value, field);
  throw badRequest(`"${field}" must be in milliseconds since 1970, but ${misreading}`);
});

function misreadingOf(time: unknown): string | undefined {
  if (typeof time === "string") return "it is a string: of a Date, pass getTime()";
  if (typeof time !== "number" || time <= 0) return undefined;
  if (time >= LATEST_TIME_MS) return `${time} looks like microseconds or nanoseconds`;
  if (time >= EARLIEST_TIME_MS) return undefined;
  // In seconds, a smaller number would be before 2001.
  return time >= 1e9
    ? `${time} looks like a time in seconds: multiply it by 1000`
    : `${time} looks like a duration: count it from the current time`;
}

function text(minLength: number, maxLength: number): Shape<string> {
  return expect(
    `a string of ${minLength} to ${maxLength} characters`,
    (value) => typeof value === "string" && value.length >= minLength && value.length <= maxLength,
    { type: "string", minLength, maxLength },
  );
}

/** The name of a step or wait. */
export const stepName: Shape<string> = text(0, STEP_NAME_CHARACTERS);
/** The name of a signal. */
export const signalName: Shape<string> = text(1, SIGNAL_NAME_CHARACTERS);
const errorText = text(0, JOB_ERROR_CHARACTERS);
const stepError: Shape<StepError> = object({ message: errorText }, {
  name: id,
  code: id,
  stack: errorText,
});
const wait: Shape<Wait> = tagged("type", {
  sleep: object({ name: stepName, ms: duration }),
  backoff: object({ name: stepName, ms: duration, error: stepError }),
  wait: object({ name: stepName, signal: signalName }, { timeoutMs: duration }),
  recorded: object({ index: integer(0) }),
});

const newKeys: Shape<Record<string, Json>> = shape(
  { type: "object", minProperties: 1 },
  (value, field) => {
    if (!isJsonObject(value) || Object.keys(value).length === 0) {
      throw badRequest(`"${field}" must be an object with at least one key`);
    }
    result(value, field);
  },
);
const write: Shape<JobWrite> = object({ token, version: integer(1) }, {
  steps: batch(tagged("type", {
    step: either(
      "value",
      "error",
      false,
      object({ name: stepName }, {
        value: json(STEP_BYTES),
        error: stepError,
        attempts: integer(1),
        durationMs: integer(0),
      }),
    ),
    cancelled: object({ name: stepName }),
  })),
  log: batch(text(0, JOB_LOG_LINE_CHARACTERS)),
  checkpoint: result,
  append: newKeys,
});

/** Writes to running jobs. */
export const writes: Shape<JobWrite[]> = batch(either("checkpoint", "append", false, write));

/** Whether a value can name a resource. */
export function isResourceName(value: unknown): value is string {
  return typeof value === "string" && /^[A-Za-z0-9][\w.-]{0,63}$/.test(value);
}

/** Some options of a queue. */
export const options: Shape<Partial<QueueOptions>> = object(
  {},
  {
    attempts: integer(1, 1_000_000),
    backoffMs: duration,
    maxBackoffMs: duration,
    runTimeoutMs: integer(1, MAX_RUN_MS),
    leaseMs: integer(LEASE_MIN_MS, MAX_RUN_MS),
    dedupWindowMs: duration,
    unique: boolean,
    keepIds: boolean,
    keepResultsMs: integer(1_000, MAX_DELAY_MS),
    keepResultsBytes: integer(2 * RESULT_BYTES, 2 ** 28),
    concurrency,
    rate,
    to: nullable(service),
    topics: nullable(array(nameShape("pattern"), QUEUE_TOPICS)),
    transactional: boolean,
    onePhase: nullable(expect<string>("a resource name", isResourceName)),
    replies: nullable(oneOf("success", "first-failure", "last-failure")),
    maxJobs: integer(1),
    maxBytes: integer(1),
    maxIds: integer(1, MAX_JOBS),
    historyMs: nullable(duration),
    historyBytes: nullable(integer(1)),
    groupConcurrency: concurrency,
    groupRate: rate,
  } satisfies Fields<Required<QueueOptions>>,
);

/** A job with these fields and its options. */
export function job<Required>(required: Fields<Required>): Shape<NoInfer<Required & JobOptions>> {
  const ttlMs = period(1);
  const optional = {
    id,
    key: id,
    priority,
    delayMs: duration,
    at: time,
    ttlMs,
    group: id,
    reuseId: boolean,
  };
  return either("delayMs", "at", false, object(required, optional));
}

/** A selection of jobs with these fields. It may name `states`, and delayed or dead jobs. */
export function selection<Required>(
  required: Fields<Required>,
  ...states: ("ready" | "waiting" | "queued")[]
): Shape<NoInfer<Required & Omit<JobSelection, "queue">>> {
  const optional = {
    ids: batch(id),
    state: oneOf(...states, "delayed", "dead"),
    limit,
    requestId: id,
  };
  return either("ids", "state", true, object(required, optional));
}

/** How deliveries end. */
export const settle: Shape<Settlement[]> = batch(tagged("action", {
  done: object({ token }, { result }),
  fail: object({ token }, { error: string }),
  dead: object({ token }, { error: string }),
  release: object({ token }, { delayMs: duration }),
  park: object({ token, waits: batch(wait) }),
  crash: object({ token }, { error: string, alone: boolean }),
}));

/** The fields of {@linkcode JobEffects}. The key-value store checks the rest later. */
export const EFFECT_FIELDS: Fields<Required<JobEffects>> = {
  if: batch(
    object({ key: string, target: string, operator: string, operand: body }) as Shape<Compare>,
  ),
  keys: batch(tagged("type", {
    put: object({ key: string, value: body }, { lease: integer(1) }),
    delete: object({ key: string }),
  })),
  jobs: batch(job({ queue, body })),
};

const childJobs = batch(job({ queue, body }));

/** The children of one step. */
export const children: typeof childJobs = shape(
  { ...childJobs.schema, minItems: 1 },
  (value, field) => {
    childJobs(value, field);
    const jobs = value as { body: Json }[];
    if (jobs.length === 0) throw new ClusterError("BAD_REQUEST", `"${field}" must not be empty`);
    const bytes = jobs.reduce((sum, { body }) => sum + encodedSize(body), 0);
    if (bytes <= STEP_BYTES) return;
    const message = `The children's bodies have ${bytes} bytes; the limit is ${STEP_BYTES}`;
    throw new ClusterError("TOO_LARGE", message, { details: { limit: STEP_BYTES } });
  },
);

/** The rights that each compare, key write and put takes. */
export function needsOfEffects({ if: compares = [], keys = [], jobs = [] }: JobEffects): Need[] {
  return [
    ...compares.map(({ key }) => needOfReading(key)),
    ...keys.map(needOfOperation),
    ...jobs.map(({ queue }): Need => ({ action: "enqueue", name: queue })),
  ];
}

/** The definition of a schedule. */
export const schedule: Shape<ScheduleOptions> = either(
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
