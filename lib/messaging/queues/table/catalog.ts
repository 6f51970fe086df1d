import type { BlobText, Millis } from "../../../base/core/mod.ts";
import { suggestion } from "../../../base/core/shapes/mod.ts";
import { bad, type Blobs, CommandError } from "../../../cluster/state/store/mod.ts";
import {
  type EnqueuedJob,
  MAX_DELAY_MS,
  MAX_JOBS,
  MAX_QUEUES,
  PUBLISHED_JOBS,
  REQUEST_WINDOW_MS,
  type ScheduleInfo,
} from "../protocol/mod.ts";
import {
  expiryTime,
  type JobChanges,
  type LoggedJob,
  payloadBytes,
  payloadText,
  type Stamp,
  type Stamped,
} from "./commands.ts";
import { DedupWindow, type Digest, digestOf } from "./dedup_window.ts";
import { Deliveries, type Ending, type Hold } from "./deliveries.ts";
import { Family } from "./family.ts";
import { flowOf } from "./flow.ts";
import { isActive, type JobRecord } from "./job_index.ts";
import { Journal } from "./journal.ts";
import { type QueueContext, QueueState } from "./queue_state.ts";
import { PatternIndex } from "../../pubsub/fanout/mod.ts";

/** Request ids remembered: a full window at more than 60,000 requests a second. */
const MAX_REQUESTS = 4_000_000;
/** Distinct hashes of groups: with a slot, one is still a safe integer. */
const GROUP_HASHES = 2 ** 47;

/** A queue with its consumers. */
export class StoredQueue extends QueueState {
  /** Its consumers and running jobs. */
  readonly deliveries: Deliveries = new Deliveries(this);
}

/** A schedule, as a snapshot holds it. It is replaced, never changed. */
export interface ScheduleRecord {
  /** What users see of it. */
  readonly info: Readonly<ScheduleInfo>;
  /** Changes whenever it is set, paused or resumed. */
  readonly revision: number;
  /** The principal that set it. */
  readonly definer: string | null;
}

/** The counters behind ids, as a snapshot holds them. */
export interface CatalogRecord {
  /** The next job serial, position, consumer number or schedule revision. */
  next: number;
  /** The key of the hash of ids. */
  salt: number;
  /** The expiry time of the last command. */
  time: Millis;
  /** The highest `uptime` of a command. */
  uptime: Millis;
  /** Each cluster epoch, with the first serial issued in it. Jobs keep their ids in later ones. */
  epochs: readonly (readonly [epoch: string, from: number])[];
}

/** What identifies a request. */
export type RequestKey =
  & Pick<Stamped<"put">, "principal" | "queue" | "requestId">
  & { readonly jobs?: readonly Pick<LoggedJob, "id">[] };

interface PlannedJob {
  readonly queue: StoredQueue;
  readonly job: LoggedJob;
  readonly serial: number;
  readonly text: BlobText;
  readonly bytes: number;
  readonly digest: Digest | undefined;
}

/** What a command adds to one queue. */
interface Demand {
  jobs: number;
  bytes: number;
  readonly ids: Map<string, number>;
}

/** All queues and schedules, the ids that they share, and the changes that span queues. */
export class Catalog implements QueueContext {
  /** The counters. */
  record: CatalogRecord = { next: 1, salt: 0, time: 0, uptime: 0, epochs: [] };
  /** The queues, by name. */
  readonly queues: Map<string, StoredQueue> = new Map();
  /** Deleted queues whose jobs are still being discarded, a batch at a time. */
  readonly deleted: StoredQueue[] = [];
  /** The schedules, by name. */
  readonly schedules: Map<string, ScheduleRecord> = new Map();
  /** The first serial of each recent put, or the count of another operation, by request id. */
  readonly requests: DedupWindow = new DedupWindow();
  /** Payloads, results, checkpoints and errors, each as JSON. */
  readonly blobs: Blobs;
  /** Records, attempts, logs and mailboxes. */
  readonly journal: Journal;
  /** Parents and children. */
  readonly family: Family = new Family(this);
  /** Whether the cluster has passed `WORKFLOWS_GATE`. */
  readonly hasWorkflows: () => boolean;
  /** Whether the log has raised the cluster version that far. */
  readonly hasVersion: (version: number) => boolean;

  /** An empty catalog. */
  constructor(blobs: Blobs, hasWorkflows: () => boolean, hasVersion: (version: number) => boolean) {
    this.blobs = blobs;
    this.journal = new Journal(blobs);
    this.hasWorkflows = hasWorkflows;
    this.hasVersion = hasVersion;
  }

  /** Whether a `tick` without a queue has jobs to delete or cancel. */
  get hasChores(): boolean {
    return this.deleted.length > 0 || this.family.isSpreading || this.journal.garbage.size > 0;
  }

  /** The queue of that name. */
  queue(name: string): StoredQueue | CommandError {
    return this.queues.get(name) ?? queueNotFound(name, this.queues.keys());
  }

  /** The schedule of that name. */
  schedule(name: string): ScheduleRecord | CommandError {
    return this.schedules.get(name) ?? scheduleNotFound(name, this.schedules.keys());
  }

  /** The job of that id. */
  job(queue: StoredQueue, id: string): JobRecord | CommandError {
    const serial = this.serialOf(id);
    const job = serial === undefined ? undefined : queue.jobs.get(serial);
    return job ?? new CommandError(
      "JOB_NOT_FOUND",
      `Queue "${queue.record.name}" has no job ${id}; finished jobs are kept only for a while`,
    );
  }

  /** The serial in a public id; `undefined` for any other string. */
  serialOf(id: string): number | undefined {
    const serial = Number(id.slice(id.lastIndexOf("-") + 1));
    return this.idOf(serial) === id ? serial : undefined;
  }

  /** The public id for a serial. */
  idOf(serial: number): string {
    return `${this.record.epochs.findLast((epoch) => epoch[1] <= serial)?.[0]}-${serial}`;
  }

  /** Whether a put has been applied before, and so needs no room. */
  isRepeated(put: RequestKey): boolean {
    const request = this.#digestOfRequest(put);
    return request !== undefined && this.requests.find(request, this.record.uptime) !== undefined;
  }

  /** Whether `once` has run an operation for this request id. */
  hasRun(key: RequestKey, operation: string): boolean {
    return this.isRepeated({ ...key, queue: `${key.queue}/${operation}` });
  }

  /** Whether all queues together may grow by that many jobs. */
  hasRoomFor(growth: number): boolean {
    // There cannot be more jobs than serials.
    if (this.record.next + growth <= MAX_JOBS) return true;
    let total = growth;
    for (const { jobs } of this.queues.values()) total += jobs.size;
    return total <= MAX_JOBS;
  }

  /** Runs a bulk operation once for each request id, and returns its count. */
  once(
    key: RequestKey,
    operation: string,
    run: () => number | CommandError,
  ): number | CommandError {
    const { uptime: now } = this.record;
    const request = this.#digestOfRequest({ ...key, queue: `${key.queue}/${operation}` });
    if (request === undefined) return run();
    const known = this.requests.find(request, now);
    if (known !== undefined) return known;
    if (!this.requests.makeRoom(1, MAX_REQUESTS, request, now)) {
      return new CommandError("OVERLOADED", "Too many queue requests a minute");
    }
    const count = run();
    if (typeof count === "number") this.requests.add(request, count, now + REQUEST_WINDOW_MS, now);
    return count;
  }

  /** Enqueues jobs, once for each request id. */
  put(command: Stamped<"put">): EnqueuedJob[] | CommandError {
    const { queue: name } = command;
    const queue = this.queue(name);
    if (queue instanceof CommandError) return queue;
    const { salt, next, uptime: now } = this.record;
    const request = this.#digestOfRequest(command);
    const first = request && this.requests.find(request, now);
    if (first !== undefined) {
      return command.jobs.map(({ id }, index) => {
        const known = id === undefined ? undefined : queue.ids.find(digestOf(id, salt), -Infinity);
        const serial = Math.min(known ?? Infinity, first + index);
        return { id: this.idOf(serial), duplicate: serial !== first + index };
      });
    }
    if (request !== undefined && !this.requests.makeRoom(1, MAX_REQUESTS, request, now)) {
      return new CommandError("OVERLOADED", "Too many put requests a minute: use batches");
    }
    const commit = this.prepare(command, command, undefined, name);
    if (commit instanceof CommandError) return commit;
    if (request !== undefined) {
      this.requests.add(request, next, now + REQUEST_WINDOW_MS, now);
    }
    return commit();
  }

  /** Patterns that cover all bindings. */
  boundPatterns(): string[] {
    const bound = new Set(
      this.queues.values().flatMap(({ record }) => record.options.topics ?? []),
    );
    return bound.size > MAX_QUEUES ? [">"] : [...bound];
  }

  /** For each topic, the names of the queues that are bound to it. */
  boundTo(topics: readonly string[]): string[][] {
    const index = new PatternIndex<string>();
    for (const [name, { record }] of this.queues) {
      for (const pattern of record.options.topics ?? []) index.add(pattern, name);
    }
    return topics.map((topic) => [...new Set(index.match(topic))].sort());
  }

  /** Enqueues events in all their queues or in none, once for each request id. */
  publish(command: Stamped<"publish">): { jobs: number } | CommandError {
    const { uptime: now } = this.record;
    const request = this.#digestOfRequest({ ...command, queue: "", jobs: [] });
    const known = request && this.requests.find(request, now);
    if (known !== undefined) return { jobs: known };
    const bound = this.boundTo(command.topics);
    if (bound.reduce((sum, { length }) => sum + length, 0) > PUBLISHED_JOBS) {
      return new CommandError("TOO_LARGE", `These events would make over ${PUBLISHED_JOBS} jobs`);
    }
    if (request !== undefined && !this.requests.makeRoom(1, MAX_REQUESTS, request, now)) {
      return new CommandError("OVERLOADED", "Too many publish requests a minute: use batches");
    }
    const jobs = command.jobs.flatMap((job, at) => {
      // All copies share one string, because the table does not limit their total size.
      const payload = payloadText(job);
      return bound[at]?.map((queue) => ({ ...job, payload, queue })) ?? [];
    });
    const commit = this.prepare({ jobs }, command, undefined);
    if (commit instanceof CommandError) return commit;
    if (request !== undefined) {
      this.requests.add(request, jobs.length, now + REQUEST_WINDOW_MS, now);
    }
    return { jobs: commit().length };
  }

  /**
   * Checks job operations without changing anything that can be observed.
   *
   * @returns a function that commits them and cannot fail. Call it in the same command, or never.
   */
  prepare(
    { done = [], jobs = [], parent = 0 }: JobChanges,
    stamp: Stamp,
    principal: string | undefined,
    defaultQueue = "",
  ): (() => EnqueuedJob[]) | CommandError {
    const demands = new Map<StoredQueue, Demand>();
    const demandOn = (queue: StoredQueue): Demand => {
      if (!demands.has(queue)) demands.set(queue, { jobs: 0, bytes: 0, ids: new Map() });
      return demands.get(queue) as Demand;
    };
    const settlements = new Map<Hold, () => void>();
    let growth = 0;
    for (const { queue: name, token, result = null, error, by = principal } of done) {
      const queue = this.queue(name);
      if (queue instanceof CommandError) return queue;
      const hold = queue.deliveries.held(token, by ?? undefined);
      if (hold instanceof CommandError) return hold;
      if (settlements.has(hold)) return bad(`Delivery ${token} is marked done twice`);
      const how: Ending = error === undefined
        ? { action: "done", token, result }
        : { action: "dead", token, error };
      settlements.set(hold, () => queue.deliveries.settle(hold, how, stamp));
      if (error !== undefined) continue;
      growth--;
      // A job makes room for its successor, so that a full queue can drain.
      demandOn(queue).jobs--;
      demandOn(queue).bytes -= (queue.jobs.get(hold.serial) as JobRecord).bytes;
    }
    const planned: PlannedJob[] = [];
    const enqueued: EnqueuedJob[] = [];
    for (const job of jobs) {
      const queue = this.queue(job.queue ?? defaultQueue);
      if (queue instanceof CommandError) return queue;
      if ((job.at ?? 0) > stamp.now + MAX_DELAY_MS) return bad('"at" must be within 366 days');
      // Duplicates use up a serial too: a repeated request finds its jobs by their offsets.
      const serial = this.record.next + enqueued.length;
      const demand = demandOn(queue);
      const { id } = job;
      const digest = id === undefined ? undefined : digestOf(id, this.record.salt);
      const known = digest &&
        (this.#holderOfId(queue, digest, job, stamp, settlements, parent) ??
          demand.ids.get(id as string));
      if (known !== undefined && parent !== 0) {
        return bad(
          `A child must not be a duplicate, but "${id}" is the id of job ${this.idOf(known)}`,
        );
      }
      enqueued.push({ id: this.idOf(known ?? serial), duplicate: known !== undefined });
      if (known !== undefined) continue;
      const text = payloadText(job);
      const bytes = payloadBytes(text);
      planned.push({ queue, job, serial, text, bytes, digest });
      demand.jobs++;
      demand.bytes += bytes;
      if (id !== undefined) demand.ids.set(id, serial);
    }
    return this.#checkDemands(demands, growth + planned.length, stamp) ?? (() => {
      for (const settle of settlements.values()) settle();
      for (const job of planned) this.#add(job, parent, stamp);
      this.record.next += jobs.length;
      return enqueued;
    });
  }

  /** The job of which a new one with that id would be a duplicate. */
  #holderOfId(
    queue: StoredQueue,
    digest: Digest,
    { reuseId }: LoggedJob,
    stamp: Stamp,
    ending: ReadonlyMap<Hold | undefined, unknown>,
    parent: number,
  ): number | undefined {
    const serial = queue.ids.find(digest, expiryTime(stamp));
    if (serial === undefined) return undefined;
    // A job that ends in this command hands its id to its successor, once its window has passed.
    // One that has ended hands it to a child, which would be refused as a duplicate.
    const handsOver = ending.has(queue.deliveries.holds.get(serial)) ||
      (parent !== 0 && !isActive(queue.jobs.get(serial)));
    if (handsOver && this.hasVersion(9)) {
      if ((queue.ids.rows.get(...digest)?.[3] ?? 0) <= expiryTime(stamp)) return undefined;
    }
    if (reuseId !== true) return serial;
    const state = queue.jobs.get(serial)?.state;
    if (state !== undefined) return state === "cancelled" ? undefined : serial;
    if (queue.freedIds.find(digest, -Infinity) === serial) return undefined;
    // Before the gate, `freedIds` stays empty. A job that is gone was purged all the same, unless
    // it was moved or the queue has forgotten a result.
    const { record: { totals }, jobs: { byState: { done, archived } } } = queue;
    const isPurged = totals.done + totals.cancelled === done.size + archived.size &&
      !this.queues.values().some(({ jobs }) => jobs.get(serial) !== undefined);
    return isPurged ? undefined : serial;
  }

  #digestOfRequest(
    { principal = "", queue, requestId, jobs = [] }: RequestKey,
  ): Digest | undefined {
    if (requestId === undefined) return undefined;
    // A retry's reply is rebuilt from the number of jobs and their ids, so those must match too.
    const ids = JSON.stringify(jobs.map(({ id }) => id ?? 0));
    return digestOf(`${principal} ${queue} ${ids}${requestId}`, this.record.salt);
  }

  #checkDemands(
    demands: Map<StoredQueue, Demand>,
    growth: number,
    stamp: Stamp,
  ): CommandError | undefined {
    for (const [queue, { jobs, bytes, ids }] of demands) {
      const refusal = checkRoom(queue, jobs, bytes);
      if (refusal !== undefined) return refusal;
      if (ids.size === 0) continue;
      const from = digestOf(String(stamp.seed), 0);
      if (!queue.ids.makeRoom(ids.size, queue.record.options.maxIds, from, expiryTime(stamp))) {
        return queueFull(queue, "maxIds", "deduplication ids");
      }
    }
    if (growth <= 0 || this.hasRoomFor(growth)) return undefined;
    return new CommandError("QUEUE_FULL", `All queues together hold at most ${MAX_JOBS} jobs`);
  }

  #add(
    { queue, job, serial, text, bytes, digest }: PlannedJob,
    parent: number,
    stamp: Stamp,
  ): void {
    const { now, trustedAt = now } = stamp;
    const at = Math.max(now, job.at ?? now + (job.delayMs ?? 0));
    const entry: JobRecord = {
      serial,
      position: serial,
      state: at > now ? "delayed" : "ready",
      priority: job.priority ?? 0,
      createdAt: now,
      at,
      expiresAt: job.ttlMs === undefined
        ? 0
        : Math.max(at, trustedAt + (job.delayMs ?? 0)) + job.ttlMs,
      key: job.key === undefined ? 0 : digestOf(job.key, this.record.salt)[0] + 1,
      blob: this.blobs.add(text),
      bytes,
      history: undefined,
      flow: undefined,
    };
    if (parent !== 0) flowOf(entry).parent = parent;
    if (digest !== undefined && this.hasWorkflows()) flowOf(entry).alias = digest[0] + 1;
    if (job.group !== undefined) {
      flowOf(entry).group = digestOf(job.group, this.record.salt)[0] % GROUP_HASHES + 1;
    }
    queue.jobs.add(entry);
    queue.record.totals.put++;
    if (digest === undefined) return;
    queue.ids.add(
      digest,
      serial,
      trustedAt + queue.record.options.dedupWindowMs,
      expiryTime(stamp),
    );
  }
}

/** The error for an unknown queue. */
export function queueNotFound(name: string, known: Iterable<string>): CommandError {
  const hint = suggestion(name, known) || `; create it with: muster queue create ${name}`;
  return new CommandError("QUEUE_NOT_FOUND", `There is no queue "${name}"${hint}`);
}

/** The error for an unknown schedule. */
export function scheduleNotFound(name: string, known: Iterable<string>): CommandError {
  const hint = suggestion(name, known);
  return new CommandError("SCHEDULE_NOT_FOUND", `There is no schedule "${name}"${hint}`);
}

/** Checks that a queue may grow by that many jobs and bytes. */
export function checkRoom(
  queue: StoredQueue,
  jobs: number,
  bytes: number,
): CommandError | undefined {
  const { maxJobs, maxBytes } = queue.record.options;
  if (jobs > 0 && queue.jobs.size + jobs > maxJobs) return queueFull(queue, "maxJobs", "jobs");
  if (bytes > 0 && queue.jobs.bytes + bytes > maxBytes) {
    return queueFull(queue, "maxBytes", "bytes");
  }
  return undefined;
}

function queueFull(
  { record }: StoredQueue,
  option: "maxJobs" | "maxBytes" | "maxIds",
  unit: string,
): CommandError {
  const limit = record.options[option];
  const flag = `--max-${option.slice(3).toLowerCase()}`;
  return new CommandError(
    "QUEUE_FULL",
    `Queue "${record.name}" would exceed its limit of ${limit} ${unit}; try again later, ` +
      `or raise it with: muster queue alter ${record.name} ${flag} N`,
    { option, limit },
  );
}
