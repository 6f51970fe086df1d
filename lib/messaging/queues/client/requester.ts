import {
  checkSignal,
  type Clock,
  ClusterError,
  copyToSend,
  EncodedJson,
  isInteger,
  type Json,
  type Millis,
  type Ports,
  RequestYielder,
} from "../../../base/core/mod.ts";
import {
  type AskOptions,
  encodedCopy,
  MEMBER_VALUES,
  REMOTE_VALUES,
  type ValuePassing,
} from "../../../cluster/state/access/mod.ts";
import { LONE_CHARACTERS, PutBatcher } from "./put_batcher.ts";
import {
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

/** Leaves the check of a body's text to the node, if a refusal there cannot fail another put. */
const REMOTE_BODIES: ValuePassing = {
  ...REMOTE_VALUES,
  fromText: (text) =>
    (text.length > LONE_CHARACTERS ? REMOTE_VALUES : MEMBER_VALUES).fromText(text),
};

/**
 * Copies a program's request as it would travel, and validates it. Large bodies and results become
 * `EncodedJson`, so they are encoded only here.
 *
 * @throws {ClusterError} `BAD_REQUEST` or `TOO_LARGE`.
 */
export function copyRequest<Request extends QueueRequest>(
  request: Request,
  passing: ValuePassing = MEMBER_VALUES,
): Request {
  const copy = request.op === "put"
    ? copyAround(request, "jobs", "body", passing)
    : request.op === "settle"
    ? copyAround(request, "settle", "result", passing)
    : copyToSend(request);
  return parseQueueRequest(copy) as Request;
}

/**
 * Like `copyToSend`, but copies a field of each item in a list on its own, so that a large one can
 * stay encoded. After the first small one, copying the rest together is faster.
 */
function copyAround(request: object, list: string, field: string, passing: ValuePassing): unknown {
  const items = (request as Record<string, unknown>)[list];
  if (!Array.isArray(items)) return copyToSend(request);
  const values: Json[] = [];
  const rest = [...items];
  for (const item of items) {
    // An accessor or a class may do anything, which is for `copyToSend` to judge.
    if (item?.constructor !== Object || "toJSON" in item) break;
    const value = encodedCopy(Object.getOwnPropertyDescriptor(item, field)?.value, passing);
    if (value === undefined || value === null) break;
    rest[values.length] = { ...item, [field]: null };
    values.push(value);
    if (!(value instanceof EncodedJson)) break;
  }
  const copy = copyToSend({ ...request, [list]: rest });
  values.forEach((value, index) => copy[list]![index][field] = value);
  return copy;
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
  readonly #passing: ValuePassing;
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
    this.#passing = engine.isRemote ? REMOTE_BODIES : MEMBER_VALUES;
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
    return await this.send(copyRequest(request, this.#passing), options);
  }

  /** Copies, validates and enqueues one job, in one request with the other puts of this turn. */
  put(queue: string, job: NewJob): Promise<EnqueuedJob> {
    const { jobs } = copyRequest({ op: "put", queue, jobs: [job] }, this.#passing);
    return this.#puts.put(queue, jobs[0] as NewJob);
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
