import {
  type Clock,
  type ClusterError,
  encodeJson,
  isInDoubt,
  type Millis,
} from "../../../base/core/mod.ts";
import type {
  EnqueuedJob,
  NewJob,
  QueueCaller,
  QueueReply,
  QueueRequest,
} from "../protocol/mod.ts";
import type { Database } from "./database.ts";
import { type EncodedJobs, idsOfRow, packJobs } from "./packing.ts";
import { PutLine } from "./put_line.ts";

/** Characters of payloads that may wait for the database: seconds of full load. */
const WAITING_CHARACTERS = 2 ** 26;
/** What a waiting request counts beyond its payloads. */
const REQUEST_CHARACTERS = 1_024;

/** Encodes jobs. Ids, keys and groups become JSON strings, which text columns can always hold. */
export function encodeJobs(
  jobs: readonly NewJob[],
  caller: QueueCaller,
  traceparents: readonly (string | null)[] = [],
): EncodedJobs {
  const { principal, traceparent } = caller;
  return {
    jobs: jobs.map(({ id, key, priority, delayMs, at, ttlMs, group, reuseId }) => (
      {
        id: id && JSON.stringify(id),
        key: key && JSON.stringify(key),
        priority,
        delayMs,
        at,
        ttlMs,
        group: group && JSON.stringify(group),
        reuseId,
      }
    )),
    lines: jobs.map(({ body, key, group, id }, index) =>
      encodeJson({
        body,
        key,
        group,
        dedupId: id,
        principal,
        traceparent: traceparents[index] ?? traceparent,
      })
    ),
  };
}

/** Encodes jobs for several queues: each put has a range of the lines, and its jobs' positions. */
export function encodePuts(
  jobs: readonly (NewJob & { queue: string })[],
  caller: QueueCaller,
): { puts: { queue: string }[]; lines: string[] } {
  const lines: string[] = [];
  const groups = Map.groupBy(jobs.entries(), ([, { queue }]) => queue);
  const puts = Array.from(groups, ([queue, group]) => {
    const encoded = encodeJobs(group.map(([, job]) => job), caller);
    const positions = group.map(([index]) => index + 1);
    const first = lines.length + 1;
    return { queue, jobs: encoded.jobs, positions, first, last: lines.push(...encoded.lines) };
  });
  return { puts, lines };
}

/** Decodes an id that `add_jobs` returned. */
export function enqueuedJob(id: string): EnqueuedJob {
  return id.startsWith("=") ? { id: id.slice(1), duplicate: true } : { id, duplicate: false };
}

function replyOf(rows: readonly string[]): QueueReply<"put"> {
  const jobs: EnqueuedJob[] = [];
  const reply: QueueReply<"put"> = { jobs };
  for (const [index, row] of rows.entries()) {
    const [first = "", span] = row.split("+");
    if (row.startsWith("!")) (reply.refused ??= {})[index] = JSON.parse(row.slice(1));
    else if (span === undefined) jobs.push(enqueuedJob(row));
    else for (const id of idsOfRow(first, Number(span))) jobs.push({ id, duplicate: false });
  }
  return reply;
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
  /** If its jobs are refused each on its own: their rows, not packed. */
  readonly singly: EncodedJobs | undefined;
  readonly characters: number;
  readonly giveUpAt: Millis;
}

/** The puts in progress, in a line for each queue. */
export class Puts {
  readonly #database: Database;
  readonly #clock: Clock;
  readonly #puts = new Map<PutCall, Put>();
  readonly #lines = new Map<string, PutLine<Put, QueueReply<"put">>>();
  #characters = 0;

  /** Nothing waits yet. */
  constructor(database: Database, clock: Clock) {
    this.#database = database;
    this.#clock = clock;
  }

  /** Tries a put once. It keeps its place until `end`. */
  attempt(request: QueueRequest<"put">, call: PutCall): Promise<QueueReply<"put">> {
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

  #admit({ queue, jobs, requestId, each, traceparents }: QueueRequest<"put">, call: PutCall): Put {
    if (this.#characters > WAITING_CHARACTERS) {
      throw this.#database.error("OVERLOADED", "too many puts are waiting");
    }
    const { caller, giveUpAt } = call;
    const encoded = encodeJobs(jobs, caller, traceparents);
    const [rows, singly] = [packJobs(encoded), each ? encoded : undefined];
    const characters = rows.lines.reduce((sum, line) => sum + line.length, REQUEST_CHARACTERS);
    const put = { queue, id: requestKey(requestId, caller), characters, giveUpAt, singly, ...rows };
    this.#characters += characters;
    this.#puts.set(call, put);
    return put;
  }

  async #commit(queue: string, group: Put[]): Promise<QueueReply<"put">[]> {
    try {
      return await this.#call(queue, group);
    } catch (error) {
      const [put] = group;
      const isRefused = !(error as ClusterError).retryable && !isInDoubt(error);
      if (!isRefused || group.length > 1 || put?.singly === undefined) throw error;
      return await this.#call(queue, [{ ...put, ...put.singly }], true);
    }
  }

  async #call(queue: string, group: Put[], each?: true): Promise<QueueReply<"put">[]> {
    let count = 0;
    const requests = group.map(({ id, jobs }) => (
      { id, first: count + 1, last: count += jobs.length }
    ));
    const ids = await this.#database.call<string[]>(
      "put",
      { queue, requests, each, jobs: group.flatMap(({ jobs }) => jobs) },
      {
        lines: group.flatMap(({ lines }) => lines),
        giveUpAt: Math.min(...group.map(({ giveUpAt }) => giveUpAt)),
      },
    );
    // A request that comes alone may get an earlier attempt's reply, which has other rows.
    if (group.length === 1) return [replyOf(ids)];
    return requests.map(({ first, last }) => replyOf(ids.slice(first - 1, last)));
  }
}
