import {
  CARRIED_BYTES,
  ClusterError,
  EncodedJson,
  encodedSize,
  type Json,
  type Millis,
  utf8Bytes,
} from "../../../base/core/mod.ts";
import { CommandError } from "../../../cluster/state/store/mod.ts";
import { type Allows, scheduleProblem } from "../authorization.ts";
import {
  BATCH_JOBS,
  DELIVERED_RECORD_BYTES,
  DELIVERED_RECORDS,
  type Delivery,
  JOB_BATCH_BYTES,
  type JobInfo,
  type JobPage,
  type JobPayload,
  type QueueInfo,
  type QueueRequest,
  type ScheduleInfo,
  type StepPage,
  type StepRecord,
} from "../protocol/mod.ts";
import {
  bytesOf,
  type Catalog,
  hasRecords,
  type JobRecord,
  type Row,
  type ScheduleRecord,
  type StoredQueue,
  type Taken,
  tokenOf,
} from "../table/mod.ts";

/** Jobs in a page unless the request says otherwise. */
const PAGE_JOBS = 20;
/** Finished jobs that one page of cancelled ones looks at: a few milliseconds of work. */
const SCANNED_JOBS = 10_000;

/** Returns a result of the table, or throws its error. */
export function orThrow<T>(result: T | CommandError): T {
  if (result instanceof CommandError) throw ClusterError.from(result.error);
  return result;
}

/** Parses a blob. */
export function read<T = Json>({ blobs }: Catalog, blob: number): T {
  return JSON.parse(blobs.read(blob) as string);
}

/** The checkpoint of a job that has one. */
export function checkpointOf({ journal }: Catalog, job: JobRecord): Json {
  return JSON.parse(journal.readCheckpoint(job) as string);
}

/** A blob as a value for a reply. A large one stays encoded. */
function readToSend({ blobs }: Catalog, blob: number): Json {
  const text = blobs.read(blob) as string;
  return text.length < CARRIED_BYTES ? JSON.parse(text) : new EncodedJson(text) as unknown as Json;
}

/** Describes a queue. */
export function queueInfo(
  { record, jobs, deliveries }: StoredQueue,
  now: Millis,
  durable: boolean,
): QueueInfo {
  const { name, options, paused, totals: { done, ...totals } } = record;
  const { ready, delayed, waiting, running, dead } = jobs.byState;
  return {
    name,
    options: structuredClone(options),
    paused,
    durable,
    counts: {
      ready: ready.size,
      delayed: delayed.size,
      running: running.size,
      dead: dead.size,
      done,
      ...waiting.size > 0 && { waiting: waiting.size },
    },
    totals,
    bytes: jobs.bytes,
    ...jobs.historyBytes > 0 && { historyBytes: jobs.historyBytes },
    oldestAgeMs: Math.max(0, now - jobs.oldestReady()),
    consumers: deliveries.consumers.size,
  };
}

/** Describes a schedule. The result shares objects with the table. */
export function scheduleInfo({ info, definer }: ScheduleRecord, allows: Allows): ScheduleInfo {
  const problem = scheduleProblem(allows, definer, info.queue);
  return problem === undefined ? info : { ...info, problem };
}

/** Describes a job, with or without its payload and checkpoint. */
export function jobInfo(
  catalog: Catalog,
  queue: StoredQueue,
  job: JobRecord,
  withPayload: boolean,
): JobInfo {
  const { serial, state, priority, createdAt, at, blob } = job;
  const { failures = 0, crashes = 0, losses = 0, reason, error = 0 } = job.history ?? {};
  const info: JobInfo = {
    id: catalog.idOf(serial),
    state,
    priority,
    createdAt,
    at,
    failures,
    crashes,
    losses,
  };
  const progress = queue.deliveries.holds.get(serial)?.progress ?? null;
  if (reason !== undefined) info.reason = reason;
  if (error !== 0) info.error = read<string>(catalog, error);
  if (progress !== null) info.progress = structuredClone(progress);
  if (state === "done") info.result = blob === 0 ? null : readToSend(catalog, blob);
  const payload = job.flow?.payload || (state === "done" ? 0 : blob);
  if (withPayload && payload !== 0) Object.assign(info, read<JobPayload>(catalog, payload));
  if (withPayload && job.history?.checkpoint) info.checkpoint = checkpointOf(catalog, job);
  return info;
}

/** Lists jobs from a cursor, which stays valid when its job is gone. */
export function jobPage(catalog: Catalog, request: QueueRequest<"peek">): JobPage {
  const { state = "ready", limit = PAGE_JOBS } = request;
  const queue = orThrow(catalog.queue(request.queue));
  const scanned = state === "cancelled" ? SCANNED_JOBS : limit;
  const rows = rowsOfPage(queue, request, scanned + 1);
  const jobs: JobInfo[] = [];
  let count = 0;
  for (let bytes = 0; count < Math.min(rows.length, scanned) && jobs.length < limit; count++) {
    const job = queue.jobs.get((rows[count] as Row)[1]) as JobRecord;
    if (state === "cancelled" && job.state !== state) continue;
    const info = jobInfo(catalog, queue, job, true);
    bytes += encodedSize(info);
    if (bytes > JOB_BATCH_BYTES && jobs.length > 0) break;
    jobs.push(info);
  }
  return { jobs, next: count < rows.length ? rows[count - 1]?.join(".") ?? null : null };
}

function rowsOfPage(
  { jobs: { byState } }: StoredQueue,
  request: QueueRequest<"peek">,
  limit: number,
): Row[] {
  const { state = "ready", reverse = false } = request;
  // The ranks of ready jobs may be negative.
  const since = request.since || -Number.MAX_SAFE_INTEGER;
  const { after = reverse ? `${Number.MAX_SAFE_INTEGER}.0` : `${since}.0` } = request;
  const [, rank, serial] = /^(-?\d+)\.(\d+)$/.exec(after)?.map(Number) ?? [];
  if (rank === undefined || serial === undefined) {
    throw new ClusterError("BAD_REQUEST", '"after" must be the "next" of a page');
  }
  if (since > 0 && (state === "ready" || state === "waiting")) {
    throw new ClusterError("BAD_REQUEST", `"since" does not apply to ${state} jobs`);
  }
  const indexes = state === "done" || state === "cancelled"
    ? [byState.done, byState.archived]
    : [byState[state]];
  return indexes
    .flatMap((rows) =>
      reverse ? rows.before(limit, rank, serial) : rows.range(limit, rank, serial + 1)
    )
    .filter((row) => row[0] >= since)
    .sort((a, b) => (a[0] - b[0] || a[1] - b[1]) * (reverse ? -1 : 1));
}

/** A job's records from an index on, within `maxBytes` unless that leaves out `atLeast` of them. */
export function stepPage(
  catalog: Catalog,
  job: JobRecord,
  from: number,
  maxBytes: number,
  atLeast = 1,
): StepPage {
  const records: StepRecord[] = [];
  for (
    let bytes = 0, rows;
    hasRecords(job) && (rows = catalog.journal.records.of(job.serial, BATCH_JOBS, from)).length > 0;
  ) {
    for (const row of rows) {
      const [, index, blob] = row;
      bytes += bytesOf(row);
      if (bytes > maxBytes && records.length >= atLeast) return { records, next: index };
      const record = read<StepRecord>(catalog, blob);
      record.index = index;
      const isFailure = record.type === "backoff" || (record.type === "step" && "error" in record);
      if (isFailure && index < (job.flow?.clearedBefore ?? 0)) record.cleared = true;
      records.push(record);
      from = index + 1;
    }
  }
  return { records, next: null };
}

/**
 * Attaches payloads to the jobs of a take, leaving out those that a later entry took back. A large
 * delivery is `EncodedJson`.
 */
export function deliveriesOf(catalog: Catalog, queue: StoredQueue, { jobs }: Taken): Delivery[] {
  const held = jobs.filter(({ hold }) => queue.deliveries.holds.get(hold.serial) === hold);
  return held.map((taken) => {
    const payload = catalog.blobs.read(taken.job.blob) as string;
    if (payload.length < CARRIED_BYTES) {
      return deliveryOf(catalog, queue, taken, JSON.parse(payload));
    }
    // Both are objects, and have no key in common.
    const rest = `,${JSON.stringify(deliveryOf(catalog, queue, taken, {})).slice(1)}`;
    const bytes = taken.job.bytes - 1 + utf8Bytes(rest);
    return new EncodedJson(payload.slice(0, -1) + rest, bytes) as unknown as Delivery;
  });
}

/** Adds the fields of a delivery to `payload`. */
function deliveryOf(
  catalog: Catalog,
  queue: StoredQueue,
  { hold, job }: Taken["jobs"][number],
  payload: Partial<JobPayload>,
): Delivery {
  const delivery = payload as Delivery;
  delivery.id = catalog.idOf(job.serial);
  delivery.token = tokenOf(hold);
  delivery.attempt = 1;
  if (queue.record.options.transactional) delivery.transactional = true;
  if (hold.resource !== undefined) delivery.onePhase = hold.resource;
  const current = job.history || job.flow ? queue.jobs.get(job.serial) as JobRecord : job;
  const { history, flow } = current;
  const { replies, attempts } = queue.record.options;
  if (replies) {
    const isLast = (history?.failures ?? 0) + 1 >= attempts;
    const isFinal = replies === "first-failure" || (replies === "last-failure" && isLast);
    delivery.replies = isFinal ? "all" : "success";
  }
  if (hasRecords(current) || queue.keepsHistory(current) || flow?.isCancelled) {
    // The take has left no room in the reply for outcomes that arrived since.
    const bytes = Math.min(job.flow?.recordBytes ?? 0, DELIVERED_RECORD_BYTES);
    // A library may take an empty last page for a job that needs no replay.
    const isFetched = hasRecords(current)
      ? (flow?.records ?? 0) > DELIVERED_RECORDS
      : flow?.isCancelled;
    delivery.workflow = isFetched
      ? { records: [], next: 0 }
      : stepPage(catalog, current, 0, bytes, 0);
    if (flow?.isCancelled && !hold.isCancelled) delivery.workflow.cancelled = true;
  }
  if (history === undefined) return delivery;
  delivery.attempt += history.failures + history.crashes + history.losses;
  if (history.checkpoint !== 0) delivery.checkpoint = checkpointOf(catalog, current);
  if (history.isSuspect) delivery.suspect = true;
  return delivery;
}
