import {
  CALL_KEY_CHARACTERS,
  CALL_TIMEOUT_MS,
  ClusterError,
  encodeJson,
  isInteger,
  isNonEmptyString,
  type Json,
  type JsonObject,
  type Millis,
  SERVICE_NAME_CHARACTERS,
  TRACE_CHARACTERS,
} from "../../../base/core/mod.ts";
import {
  type CallOptions,
  type CallTracker,
  inheritedTracestate,
  type InternalCallOptions,
  isSystemService,
  isTraceparent,
  longestTimeoutMs,
  metaOf,
  trustedInbox,
  WHOLE_BODY,
} from "../../../base/rpc/mod.ts";
import { errorMessage, failureOf } from "../../../base/wire/mod.ts";
import { CALLS_OF_WORKER, DETACHED_CALLS } from "../limits.ts";
import type { CallNumber } from "../supervision/mod.ts";
import { Pipe, STREAM_TIMEOUT_MS } from "../../../base/streams/mod.ts";

/** The defaults for a call without a parent. */
const NO_PARENT: ParentCall = {
  timeoutMs: Infinity,
  trace: undefined,
  traceparent: undefined,
};

/** Calls a service for a worker, with a client's access to system services. */
export type CallForWorker = (service: string, body: Json, options: CallOptions) => Promise<Json>;

/** What nested calls inherit from the call that a worker serves. */
export interface ParentCall {
  /** The token of its transaction. */
  readonly tx?: string | undefined;
  /** Tracks the nested calls in that transaction. */
  readonly nestedCalls?: CallTracker | undefined;
  /** The time left until its deadline. */
  readonly timeoutMs: Millis;
  readonly trace?: string | undefined;
  /** `""` if the parent is not traced, so that nested calls start no trace either. */
  readonly traceparent: string | undefined;
  readonly tracestate?: string | undefined;
}

/** A call that a worker makes. */
interface OwnCall {
  readonly parent: CallNumber | undefined;
  readonly giveUp: AbortController;
  /** Whether it continues after the worker has ended. */
  readonly isDetached: boolean;
  /** Present if it is a stream. */
  pipe?: Pipe;
}

/**
 * The calls that one worker makes. A nested call gets at most its parent's remaining time, and is
 * cancelled with it.
 */
export class WorkerCalls {
  readonly #parentOf: (call: CallNumber) => ParentCall | undefined;
  readonly #make: CallForWorker;
  readonly #write: (line: string) => void;
  /** Calls in flight, by the worker's ids. */
  readonly #under = new Map<number, OwnCall>();
  readonly #outliving: Set<AbortController>;

  /**
   * `parentOf` returns `undefined` for an unknown or abandoned call. `write` sends a line.
   * `outliving` holds the detached calls of the program's ended workers.
   */
  constructor(
    parentOf: (call: CallNumber) => ParentCall | undefined,
    make: CallForWorker,
    write: (line: string) => void,
    outliving: Set<AbortController> = new Set(),
  ) {
    this.#outliving = outliving;
    this.#parentOf = parentOf;
    this.#make = make;
    this.#write = write;
  }

  /** The trace id of a call that the worker serves. */
  traceOf(call: unknown): string | undefined {
    const { traceparent } = (isInteger(call) ? this.#parentOf(call) : undefined) ?? NO_PARENT;
    return isTraceparent(traceparent) ? traceparent.slice(3, 35) : undefined;
  }

  /** Cancels the nested calls of an abandoned call. */
  abandon(call: CallNumber): void {
    for (const own of this.#under.values()) if (own.parent === call) own.giveUp.abort();
  }

  /** Cancels all but detached calls, because the worker has ended. */
  end(): void {
    for (const { isDetached, giveUp } of this.#under.values()) {
      if (isDetached && this.#outliving.size < DETACHED_CALLS) this.#outliving.add(giveUp);
      else giveUp.abort();
    }
    this.#under.clear();
  }

  /** Makes the call that a message asks for, and answers it with its `id`; a `fault` refuses it. */
  call(message: JsonObject, fault?: string): void {
    const { id, service, body, node, parent, key, idempotent, traceparent } = message;
    const { trace, tracestate } = message;
    const isStream = message["stream"] === true;
    const { timeoutMs = isStream ? STREAM_TIMEOUT_MS : CALL_TIMEOUT_MS } = message;
    // Without an id, no response is possible.
    if (!isInteger(id)) return;
    const served = parent === undefined ? NO_PARENT : this.#parentOf(parent as number);
    const objection = fault !== undefined
      ? new ClusterError("BAD_REQUEST", fault)
      : this.#objectionTo(message, id, served);
    if (objection !== undefined) {
      return this.#answer({ ...errorMessage(objection, { id }), started: false });
    }
    const giveUp = new AbortController();
    const meta = metaOf(message);
    const isDetached = meta?.["detached"] === true && parent === undefined && !isStream;
    const own: OwnCall = { parent: parent as number | undefined, giveUp, isDetached };
    const fate = { isUnstarted: true };
    this.#under.set(id, own);
    const { tx = served?.tx } = message;
    const options: InternalCallOptions = {
      meta,
      inbox: trustedInbox(message["inbox"]),
      fate,
      caller: this,
      carried: isSystemService(service as string) ? undefined : WHOLE_BODY,
      ...(tx === undefined ? {} : { tx: tx as string | null }),
      timeoutMs: Math.min(timeoutMs as number, served?.timeoutMs as number),
      signal: giveUp.signal,
      traceparent: isTraceparent(traceparent) ? traceparent : served?.traceparent,
      tracestate: tracestate as string | undefined ??
        (isTraceparent(traceparent)
          ? inheritedTracestate(served ?? {}, traceparent)
          : served?.tracestate),
      trace: (trace ?? served?.trace) as string | undefined,
      key: key as string | undefined,
      idempotent: idempotent as boolean | undefined,
      ...(isNonEmptyString(node, 300) ? { node } : {}),
    };
    const make = (all: InternalCallOptions): Promise<Json> => {
      try {
        return this.#make(service as string, (body ?? null) as Json, all);
      } catch (error) {
        return Promise.reject(error);
      }
    };
    const run = () =>
      isStream
        ? this.#stream(id, own, message["idleMs"], (pipe) => make({ ...options, pipe }))
        : make(options);
    // A subscription is no work of the transaction, and ends only by being cancelled.
    const isTracked = tx === served?.tx && !(isStream && isSystemService(service as string));
    const answer = (isTracked && served?.nestedCalls?.track(service as string, run)) ||
      run();
    answer.then(
      (reply) => this.#finish(id, own, { type: "reply", id, body: reply }),
      (error) => {
        const failure = errorMessage(failureOf(`The call to "${service}"`, error), { id });
        this.#finish(id, own, fate.isUnstarted ? { ...failure, started: false } : failure);
      },
    );
  }

  async #stream(
    id: number,
    own: OwnCall,
    idleMs: unknown,
    make: (pipe: Pipe) => Promise<Json>,
  ): Promise<Json> {
    const pipe = own.pipe = new Pipe(idleMs);
    pipe.attachCaller(id, { send: (message) => this.#answer(message) });
    pipe.onFailure = (error) => {
      this.#finish(id, own, errorMessage(error, { id }));
      own.giveUp.abort();
    };
    try {
      return await make(pipe);
    } finally {
      pipe.close();
    }
  }

  /** A stream that the worker has opened. */
  pipeOf(id: unknown): Pipe | undefined {
    return this.#under.get(id as number)?.pipe;
  }

  /** Handles the worker's `cancel`. The call gets no response. */
  cancel({ id }: JsonObject): void {
    const own = this.#under.get(id as number);
    if (own === undefined) return;
    this.#under.delete(id as number);
    own.giveUp.abort();
  }

  #objectionTo(
    message: JsonObject,
    id: number,
    served: ParentCall | undefined,
  ): ClusterError | undefined {
    const { service, parent, timeoutMs = CALL_TIMEOUT_MS } = message;
    const bad = (reason: string) => new ClusterError("BAD_REQUEST", reason);
    if (this.#under.has(id)) return bad(`Call ${id} is already in flight`);
    if (!isNonEmptyString(service, SERVICE_NAME_CHARACTERS)) {
      return bad('A call needs the name of a "service"');
    }
    const { key = "-", trace = "-", idempotent = false } = message;
    if (!isNonEmptyString(key, CALL_KEY_CHARACTERS)) {
      return bad(`"key" must be a string of 1 to ${CALL_KEY_CHARACTERS} characters`);
    }
    if (!isNonEmptyString(trace, TRACE_CHARACTERS)) {
      return bad(`"trace" must be a string of 1 to ${TRACE_CHARACTERS} characters`);
    }
    if (typeof idempotent !== "boolean") return bad('"idempotent" must be true or false');
    const longestMs = longestTimeoutMs(message["stream"] === true);
    if (!isInteger(timeoutMs, 1, longestMs)) {
      return bad(`"timeoutMs" must be 1 to ${longestMs} milliseconds`);
    }
    if (served === undefined) {
      return bad(`"parent" ${JSON.stringify(parent)} is not a call that this worker serves`);
    }
    return this.#under.size < CALLS_OF_WORKER
      ? undefined
      : new ClusterError("OVERLOADED", `${CALLS_OF_WORKER} calls of this worker are in flight`);
  }

  #finish(id: number, own: OwnCall, answer: JsonObject): void {
    if (own.isDetached) this.#outliving.delete(own.giveUp);
    // A cancelled call gets no response, and its id may have been reused.
    if (this.#under.get(id) !== own) return;
    this.#under.delete(id);
    this.#answer(answer);
  }

  #answer(message: JsonObject): void {
    this.#write(encodeJson(message));
  }
}
