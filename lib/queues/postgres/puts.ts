import type { Clock, Millis } from "../../core/mod.ts";
import type { EnqueuedJob, NewJob, QueueCaller, QueueRequest } from "../protocol/mod.ts";
import type { Database } from "./database.ts";
import { type EncodedJobs, idsOfRow, packJobs } from "./packing.ts";
import { PutLine } from "./put_line.ts";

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

/** A put request, the same object for all of its attempts. */
export interface PutCall {
  readonly caller: QueueCaller;
  readonly giveUpAt: Millis;
}

interface Put extends EncodedJobs {
  readonly queue: string;
  readonly id: string | undefined;
  readonly characters: number;
  readonly giveUpAt: Millis;
}

/** The puts in progress, in a line for each queue. */
export class Puts {
  readonly #database: Database;
  readonly #clock: Clock;
  readonly #puts = new Map<PutCall, Put>();
  readonly #lines = new Map<string, PutLine<Put, EnqueuedJob[]>>();
  #characters = 0;

  /** Nothing waits yet. */
  constructor(database: Database, clock: Clock) {
    this.#database = database;
    this.#clock = clock;
  }

  /** Tries a put once. It keeps its place until `end`. */
  attempt(request: QueueRequest<"put">, call: PutCall): Promise<EnqueuedJob[]> {
    const { queue } = request;
    const put = this.#puts.get(call) ?? this.#admit(request, call);
    let line = this.#lines.get(queue);
    if (line === undefined) {
      line = new PutLine((group) => this.#commit(queue, group), this.#clock);
      this.#lines.set(queue, line);
    }
    return line.attempt(put);
  }

  /** There will be no further attempt. */
  end(call: PutCall): void {
    const put = this.#puts.get(call);
    if (put === undefined) return;
    this.#puts.delete(call);
    this.#characters -= put.characters;
    const line = this.#lines.get(put.queue);
    line?.leave(put);
    if (line?.size === 0) this.#lines.delete(put.queue);
  }

  #admit({ queue, jobs, requestId }: QueueRequest<"put">, call: PutCall): Put {
    if (this.#characters > WAITING_CHARACTERS) {
      throw this.#database.error("OVERLOADED", "too many puts are waiting");
    }
    const { caller, giveUpAt } = call;
    const rows = packJobs(encodeJobs(jobs, caller));
    const characters = rows.lines.reduce((sum, line) => sum + line.length, REQUEST_CHARACTERS);
    const put = { queue, id: requestKey(requestId, caller), characters, giveUpAt, ...rows };
    this.#characters += characters;
    this.#puts.set(call, put);
    return put;
  }

  async #commit(queue: string, group: Put[]): Promise<EnqueuedJob[][]> {
    let count = 0;
    const requests = group.map(({ id, jobs }) => (
      { id, first: count + 1, last: count += jobs.length }
    ));
    const ids = await this.#database.call<string[]>(
      "put",
      { queue, requests, jobs: group.flatMap(({ jobs }) => jobs) },
      {
        lines: group.flatMap(({ lines }) => lines),
        giveUpAt: Math.min(...group.map(({ giveUpAt }) => giveUpAt)),
      },
    );
    return requests.map(({ first, last }) => enqueuedJobs(ids.slice(first - 1, last)));
  }
}
