import { type ClusterError, isInDoubt, type Millis } from "../../core/mod.ts";
import {
  BATCH_JOBS,
  type EnqueuedJob,
  JOB_BATCH_BYTES,
  type NewJob,
  type QueueCaller,
  type QueueRequest,
} from "../protocol/mod.ts";
import type { Database } from "./database.ts";
import { type EncodedJobs, idsOfRow, packJobs } from "./packing.ts";

/** Characters of payloads that may wait for the database: seconds of full load. */
const WAITING_CHARACTERS = 2 ** 26;
/** What a waiting request counts beyond its payloads. */
const REQUEST_CHARACTERS = 1_024;

/** Encodes jobs. Ids and keys become JSON strings, which text columns can always hold. */
export function encodeJobs(jobs: readonly NewJob[], caller: QueueCaller): EncodedJobs {
  const { principal, traceparent } = caller;
  return {
    jobs: jobs.map(({ id, key, priority, delayMs, at, ttlMs }) => (
      {
        id: id && JSON.stringify(id),
        key: key && JSON.stringify(key),
        priority,
        delayMs,
        at,
        ttlMs,
      }
    )),
    lines: jobs.map(({ body, key, id }) =>
      JSON.stringify({ body, key, dedupId: id, principal, traceparent })
    ),
  };
}

/** Decodes an id that `add_jobs` returned. */
export function enqueuedJob(id: string): EnqueuedJob {
  return id.startsWith("=") ? { id: id.slice(1), duplicate: true } : { id, duplicate: false };
}

function enqueuedJobs(rows: readonly string[]): EnqueuedJob[] {
  const jobs: EnqueuedJob[] = [];
  for (const row of rows) {
    const [first = "", span] = row.split("+");
    if (span === undefined) jobs.push(enqueuedJob(row));
    else for (const id of idsOfRow(first, Number(span))) jobs.push({ id, duplicate: false });
  }
  return jobs;
}

/** A request id, scoped to its principal. */
export function requestKey(id: string | undefined, { principal }: QueueCaller): string | undefined {
  return id && `${principal ?? ""} ${JSON.stringify(id)}`;
}

interface Put extends EncodedJobs {
  readonly id: string | undefined;
  readonly characters: number;
  readonly giveUpAt: Millis;
  readonly resolve: (jobs: EnqueuedJob[]) => void;
  readonly reject: (error: unknown) => void;
}

/** Group commit: the puts that reach a queue during one transaction share the next, in order. */
export class Puts {
  readonly #database: Database;
  readonly #waiting = new Map<string, Put[]>();
  #characters = 0;

  /** Nothing waits yet. */
  constructor(database: Database) {
    this.#database = database;
  }

  /** Tries a put once. */
  add(request: QueueRequest<"put">, caller: QueueCaller, giveUpAt: Millis): Promise<EnqueuedJob[]> {
    const { queue } = request;
    const { jobs, lines } = packJobs(encodeJobs(request.jobs, caller));
    const characters = lines.reduce((sum, line) => sum + line.length, REQUEST_CHARACTERS);
    if (this.#characters > WAITING_CHARACTERS) {
      throw this.#database.error("OVERLOADED", "too many puts are waiting");
    }
    this.#characters += characters;
    if (!this.#waiting.has(queue)) {
      this.#waiting.set(queue, []);
      queueMicrotask(() => void this.#drain(queue));
    }
    const id = requestKey(request.requestId, caller);
    return new Promise<EnqueuedJob[]>((resolve, reject) => {
      this.#waiting.get(queue)?.push({ jobs, lines, id, characters, giveUpAt, resolve, reject });
    }).finally(() => this.#characters -= characters);
  }

  async #drain(queue: string): Promise<void> {
    const waiting = this.#waiting.get(queue) as Put[];
    while (waiting.length > 0) {
      let [jobs, characters] = [0, 0];
      const end = waiting.findIndex((put) =>
        (jobs += put.jobs.length) > BATCH_JOBS ||
        (characters += put.characters) > 2 * JOB_BATCH_BYTES
      );
      await this.#commit(queue, waiting.splice(0, end < 0 ? Infinity : Math.max(1, end)));
    }
    this.#waiting.delete(queue);
  }

  async #commit(queue: string, group: Put[]): Promise<void> {
    let count = 0;
    const requests = group.map(({ id, jobs }) => (
      { id, first: count + 1, last: count += jobs.length }
    ));
    try {
      const ids = await this.#database.call<string[]>(
        "put",
        { queue, requests, jobs: group.flatMap(({ jobs }) => jobs) },
        {
          lines: group.flatMap(({ lines }) => lines),
          giveUpAt: Math.min(...group.map(({ giveUpAt }) => giveUpAt)),
        },
      );
      requests.forEach(({ first, last }, index) =>
        group[index]?.resolve(enqueuedJobs(ids.slice(first - 1, last)))
      );
    } catch (error) {
      const isShared = isInDoubt(error) || (error as ClusterError).code === "QUEUE_NOT_FOUND";
      if (group.length === 1 || isShared) return group.forEach(({ reject }) => reject(error));
      // One request's refusal must not fail the others.
      await this.#commit(queue, group.slice(0, group.length >> 1));
      await this.#commit(queue, group.slice(group.length >> 1));
    }
  }
}
