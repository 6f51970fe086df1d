import {
  carriedJson,
  checkSignal,
  type Clock,
  ClusterError,
  copyToSend,
  type EncodedJson,
  encodeJson,
  isInteger,
  jsonFault,
  type Millis,
  type Ports,
  RequestYielder,
} from "../../../base/core/mod.ts";
import type { AskOptions } from "../../../cluster/state/access/mod.ts";
import { PutBatcher } from "./put_batcher.ts";
import {
  BODY_DEPTH,
  type EnqueuedJob,
  type NewJob,
  parseQueueRequest,
  type QueueEngine,
  type QueueReply,
  type QueueRequest,
  REQUEST_WINDOW_MS,
  waitOf,
} from "../protocol/mod.ts";

/** The pause after a request failed despite its own retries. */
export const RETRY_PAUSE_MS = 250;

/**
 * Copies a program's request as it would travel, and validates it. Large bodies and results become
 * `EncodedJson`, so they are encoded only here.
 *
 * @throws {ClusterError} `BAD_REQUEST` or `TOO_LARGE`.
 */
export function copyRequest<Request extends QueueRequest>(request: Request): Request {
  return parseQueueRequest(copyToSend(withEncoded(request))) as Request;
}

function withEncoded(request: QueueRequest): unknown {
  if (request.op === "settle") {
    return { ...request, settle: encodeEach(request.settle, "result") };
  }
  return request.op === "put" ? { ...request, jobs: encodeEach(request.jobs, "body") } : request;
}

/** Encodes a field of each item, up to the first that is small or that `copyRequest` will refuse. */
function encodeEach(items: unknown, field: string): unknown {
  if (!Array.isArray(items)) return items;
  const encoded: unknown[] = [];
  for (const item of items) {
    const value = item?.constructor === Object ? encodedToSend(item[field], BODY_DEPTH) : undefined;
    if (value === undefined) break;
    encoded.push({ ...item, [field]: value });
  }
  return encoded.length === 0 ? items : encoded.concat(items.slice(encoded.length));
}

function encodedToSend(value: unknown, levels: number): EncodedJson | undefined {
  try {
    return jsonFault(value, levels) === undefined
      ? carriedJson(encodeJson(value), levels)
      : undefined;
  } catch {
    return undefined;
  }
}

/** Sends a program's requests to an engine that retries them. */
export class Requester {
  /** The clock of this process. */
  readonly clock: Clock;
  readonly #ids: Ports["ids"];
  readonly #engine: QueueEngine;
  readonly #timeoutMs: Millis;
  readonly #yielder: RequestYielder;
  readonly #puts: PutBatcher;
  #prefix: string | undefined;
  #requests = 0;

  /** `timeoutMs` applies to requests that have none of their own. */
  constructor(
    { clock, ids }: Pick<Ports, "clock" | "ids">,
    engine: QueueEngine,
    timeoutMs: Millis,
  ) {
    this.clock = clock;
    this.#ids = ids;
    this.#engine = engine;
    this.#timeoutMs = timeoutMs;
    this.#yielder = new RequestYielder(clock);
    this.#puts = new PutBatcher({
      clock,
      timeoutMs,
      nextId: () => this.nextId(),
      send: (request, timeoutMs) => this.#execute(request, { timeoutMs }),
    });
  }

  /** A request id that no other process uses. */
  nextId(): string {
    return `${this.#prefix ??= this.#ids.next()}.${++this.#requests}`;
  }

  /** Copies, validates and sends a request. */
  async ask<Request extends QueueRequest>(
    request: Request,
    options?: AskOptions,
  ): Promise<QueueReply<Request["op"]>> {
    return await this.send(copyRequest(request), options);
  }

  /** Copies, validates and enqueues one job, in one request with the other puts of this turn. */
  put(queue: string, job: NewJob): Promise<EnqueuedJob> {
    return this.#puts.put(queue, copyRequest({ op: "put", queue, jobs: [job] }).jobs[0] as NewJob);
  }

  /** Sends a valid request that shares no object with the program. */
  send<Request extends QueueRequest>(
    request: Request,
    options: AskOptions = {},
  ): Promise<QueueReply<Request["op"]>> {
    this.#puts.flush();
    return this.#execute(request, options);
  }

  async #execute<Request extends QueueRequest>(
    request: Request,
    options: AskOptions,
  ): Promise<QueueReply<Request["op"]>> {
    const { timeoutMs = this.#timeoutMs + waitOf(request), signal, traceparent } = options;
    checkSignal(signal);
    if (!isInteger(timeoutMs, 1)) {
      throw new RangeError(`Invalid timeoutMs ${timeoutMs}: expected a positive integer`);
    }
    if (signal?.aborted) {
      throw new ClusterError("CANCELLED", "The request was cancelled", { cause: signal.reason });
    }
    const caller = { timeoutMs: Math.min(timeoutMs, REQUEST_WINDOW_MS / 2), signal, traceparent };
    return await this.#yielder.take(() => this.#engine.execute(request, caller));
  }
}
