import { ClusterError, type Json, type Millis, utf8Bytes } from "../../core/mod.ts";
import { CommandError } from "../../state/store/mod.ts";
import { type Allows, scheduleProblem } from "../authorization.ts";
import {
  type Delivery,
  JOB_BATCH_BYTES,
  type JobInfo,
  type JobPage,
  type JobPayload,
  type QueueInfo,
  type QueueRequest,
  type ScheduleInfo,
} from "../protocol/mod.ts";
import {
  type Catalog,
  type JobRecord,
  type ScheduleRecord,
  type StoredQueue,
  type Taken,
  tokenOf,
} from "../table/mod.ts";

/** Jobs in a page unless the request says otherwise. */
const PAGE_JOBS = 20;

/** Returns a result of the table, or throws its error. */
export function orThrow<T>(result: T | CommandError): T {
  if (result instanceof CommandError) throw ClusterError.from(result.error);
  return result;
}

function read<T = Json>({ blobs }: Catalog, blob: number): T {
  return JSON.parse(blobs.read(blob) as string);
}

/** Describes a queue. */
export function queueInfo(
  { record, jobs, deliveries }: StoredQueue,
  now: Millis,
  durable: boolean,
): QueueInfo {
  const { name, options, paused, totals: { done, ...totals } } = record;
  const { ready, delayed, running, dead } = jobs.byState;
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
    },
    totals,
    bytes: jobs.bytes,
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
  const { failures = 0, crashes = 0, losses = 0, reason, error = 0, checkpoint = 0 } =
    job.history ?? {};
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
  if (state === "done") info.result = blob === 0 ? null : read(catalog, blob);
  else if (withPayload && blob !== 0) Object.assign(info, read<JobPayload>(catalog, blob));
  if (withPayload && checkpoint !== 0) info.checkpoint = read(catalog, checkpoint);
  return info;
}

/** Lists jobs from a cursor, which stays valid when its job is gone. */
export function jobPage(catalog: Catalog, request: QueueRequest<"peek">): JobPage {
  const { state = "ready", after = "0.0", limit = PAGE_JOBS } = request;
  const queue = orThrow(catalog.queue(request.queue));
  const [, rank, serial] = /^(\d+)\.(\d+)$/.exec(after) ?? [];
  if (rank === undefined) {
    throw new ClusterError("BAD_REQUEST", '"after" must be the "next" of a page');
  }
  const rows = queue.jobs.byState[state].range(limit + 1, Number(rank), Number(serial) + 1);
  const jobs: JobInfo[] = [];
  let bytes = 0;
  for (const row of rows.slice(0, limit)) {
    const info = jobInfo(catalog, queue, queue.jobs.get(row[1]) as JobRecord, true);
    bytes += utf8Bytes(JSON.stringify(info));
    if (bytes > JOB_BATCH_BYTES && jobs.length > 0) break;
    jobs.push(info);
  }
  return {
    jobs,
    next: jobs.length < rows.length ? rows[jobs.length - 1]?.join(".") ?? null : null,
  };
}

/** Attaches payloads to the jobs of a take, leaving out those that a later entry took back. */
export function deliveriesOf(catalog: Catalog, queue: StoredQueue, { jobs }: Taken): Delivery[] {
  const held = jobs.filter(({ hold }) => queue.deliveries.holds.get(hold.serial) === hold);
  return held.map(({ hold, job }) => {
    const delivery = read<Delivery>(catalog, job.blob);
    delivery.id = catalog.idOf(job.serial);
    delivery.token = tokenOf(hold);
    delivery.attempt = 1;
    if (queue.record.options.transactional) delivery.transactional = true;
    const history = job.history && queue.jobs.get(job.serial)?.history;
    if (history === undefined) return delivery;
    delivery.attempt += history.failures + history.crashes + history.losses;
    if (history.checkpoint !== 0) delivery.checkpoint = read(catalog, history.checkpoint);
    if (history.isSuspect) delivery.suspect = true;
    return delivery;
  });
}
