import {
  CALL_KEY_CHARACTERS,
  CALL_TIMEOUT_MAX_MS,
  checkSignal,
  ClusterError,
  isInteger,
  isNonEmptyString,
  type Json,
  jsonFault,
  MESSAGE_DEPTH,
  messageOf,
  type Millis,
  nestingFault,
  type NodeId,
  type SqlSession,
  TRACE_CHARACTERS,
} from "../core/mod.ts";
import type { ServiceCounts } from "./service_counts.ts";
import {
  type ChunkSource,
  collectChunks,
  isChunkSource,
  type Pipe,
  type Stream,
  STREAM_TIMEOUT_MS,
  streamChunks,
  type StreamLimits,
} from "../streams/mod.ts";
import { Forward } from "./forward.ts";

/** Serves the calls of one service: the caller gets its result, or the error that it throws. */
export type ServiceHandler = (
  body: Json,
  context: CallContext,
) => Json | void | Promise<Json | void>;

/**
 * What a handler gave, as a promise whenever it has to be waited for. Query builders, and promises
 * of other makes, have nothing of a promise but its `then`.
 */
export function resultOfHandler(
  result: ReturnType<ServiceHandler>,
  context: CallContext & Pick<InternalCallOptions, "pipe">,
): ReturnType<ServiceHandler> {
  if (typeof result !== "object" || result === null || result instanceof Promise) return result;
  const { then } = result as { readonly then?: unknown };
  if (typeof then === "function") return Promise.resolve(result);
  return isChunkSource(result) ? runGenerator(result, context) as Promise<Json> : result;
}

async function runGenerator(
  source: ChunkSource,
  context: CallContext & Pick<InternalCallOptions, "pipe">,
): Promise<unknown> {
  if (context.pipe !== undefined) return await streamChunks(source, context.pipe, context.signal);
  const { chunks, result } = await collectChunks(source, context);
  if (!(result instanceof Forward)) return chunks;
  if (chunks.length > 0) throw lateForward(context.service);
  return result;
}

/** The error for a handler that forwards a call after it has begun to stream. */
export function lateForward(service: string): ClusterError {
  const reason = `"${service}" cannot forward a call after it has sent or read a chunk`;
  return new ClusterError("HANDLER_FAILED", reason);
}

/**
 * What became of a call, beside its answer.
 *
 * Only the node that serves a call knows whether any of its handler has run, and nobody guesses it:
 * what a handler itself says of it never gets here.
 */
export interface CallFate {
  /** Whether the call failed, and certainly before any of its handler ran. */
  isUnstarted: boolean;
  /** Who counts it, from when this node itself serves it. */
  counts?: ServiceCounts | undefined;
}

/** What a client says of a call beside its body, for the choice of the member that serves it. */
export interface ClientWish extends Pick<CallOptions, "node" | "key" | "idempotent"> {
  /** Whether it says when it gives up: else the service's policy may shorten it. */
  readonly hasTimeout: boolean;
}

/** What a handler may know of the call that it serves. */
export interface CallContext {
  /** The service that was called. */
  readonly service: string;
  /** The member that called, perhaps this node itself; `undefined` for a client. */
  readonly from: NodeId | undefined;
  /** When the caller gives up, on this node's monotonic clock. */
  readonly deadline: Millis;
  /** Aborted when the caller cancels, its deadline passes, its link breaks or this node leaves. */
  readonly signal: AbortSignal;
  /** Whether nobody waits for the answer any more. */
  readonly isAbandoned: boolean;
  /** The `trace` that the caller gave with its call, if any. */
  readonly trace: string | undefined;
  /**
   * The trace that the call belongs to, as the `traceparent` of the W3C's Trace Context: for spans
   * of the handler's own, and for what it asks of others than the cluster. `undefined` without one.
   */
  readonly traceparent: string | undefined;
  /** The W3C `tracestate` that accompanies `traceparent`. */
  readonly tracestate?: string | undefined;
  /**
   * In a secured cluster the program that called, as `client:TOKEN-ID`; `undefined` for members. A
   * member that passes a call on vouches for that.
   */
  readonly principal: string | undefined;
  /** The private topic of the client that called, if it has asked for notifications. */
  readonly client?: string | undefined;
  /** Publishes an event within this call's trace; with `wait`, as `publishAndWait` does. */
  publish(topic: string, body?: unknown, options?: { wait?: boolean }): Promise<void>;
  /**
   * Calls another service on behalf of this call: the new call has at most the time that is left of
   * this one, is cancelled with it, and inherits its `trace` and `traceparent`.
   *
   * @returns the reply's body.
   * @throws {ClusterError} as `Node.call`.
   */
  call<Reply = Json, Body = unknown>(
    service: string,
    body?: Body,
    options?: CallOptions,
  ): Promise<NoInfer<Reply>>;
  /** In a distributed transaction: the id of this participant's branch, as its hooks get it. */
  readonly branch?: string | undefined;
  /**
   * Returns this transaction's connection to one of the node's `resources`. Muster begins, prepares
   * and finishes the database transaction.
   *
   * @throws {ClusterError} `BAD_REQUEST` if the call is not in a transaction.
   */
  enlist(resource: string): Promise<SqlSession>;
  /** The same with a connection of `pg` or `mysql2/promise`, which Muster also releases. */
  enlist<Connection>(
    resource: string,
    connect: () => Connection | Promise<Connection>,
  ): Promise<Connection>;
  /** Opens a stream on behalf of this call, as `call` makes a call. */
  stream<Output = Json, Result = Json>(
    service: string,
    body?: unknown,
    options?: StreamOptions,
  ): Stream<Output, Result>;
  /** The chunks that the caller sends; none in a plain call. It throws if the caller is lost. */
  readonly incoming: AsyncIterable<Json>;
  /**
   * Hands the call over to another service: `return context.forward(service, body)`. The handler is
   * then free, and the caller gets that service's answer. A call is forwarded at most 8 times.
   *
   * @returns an opaque value, which the handler must return as it is.
   */
  forward(service: string, body?: unknown): Json;
  /**
   * Aborts `signal` with that reason, as if the caller had stopped waiting.
   *
   * @deprecated Throw from the handler to end a call.
   */
  abandon(reason: ClusterError): void;
}

/** The system service that publishes events. */
export const PUBLISH_SERVICE = "muster.publish";
/** The system service that streams the events of a subscription. */
export const SUBSCRIBE_SERVICE = "muster.subscribe";

/** Whether a service is the cluster's own: it is there for as long as the node is a member. */
export function isClusterService(service: string): boolean {
  return service.startsWith("muster.");
}

/** How a call is made. */
export interface CallOptions {
  /** `null` keeps the call out of its caller's transaction. Muster sets it to the token of that. */
  tx?: string | null | undefined;
  /**
   * The member that is to serve it, by name, address or id. Default: any that offers the service.
   */
  node?: string | undefined;
  /** Whole milliseconds until it fails. Default: what the service's policy says, or 5,000. */
  timeoutMs?: Millis | undefined;
  /** Cancels the call. */
  signal?: AbortSignal | undefined;
  /**
   * Calls with the same key go to the same member, for as long as it is there: 1 to 256 characters.
   */
  key?: string | undefined;
  /**
   * Whether it is harmless to do it twice: then it is retried, elsewhere, even when it may already
   * have been done. Default: what the service's policy says, or false.
   */
  idempotent?: boolean | undefined;
  /**
   * A text of at most 256 characters for the handler's context, which its own calls inherit; only
   * programs give it a meaning.
   */
  trace?: string | undefined;
  /**
   * The trace that the call belongs to, as the `traceparent` of the W3C's Trace Context; one that
   * is malformed is ignored. Default: a node that traces begins a trace with some of its calls;
   * `""`: not with this one.
   */
  traceparent?: string | undefined;
  /** The W3C `tracestate` that accompanies `traceparent`. */
  tracestate?: string | undefined;
}

/** How a stream is opened. */
export interface StreamOptions extends Omit<CallOptions, keyof StreamLimits>, StreamLimits {}

/** What the library itself adds to the options of a call. */
export interface InternalCallOptions extends CallOptions {
  /** Makes the call a stream. */
  pipe?: Pipe | undefined;
  /** Becomes the handler's `context.client`. */
  inbox?: string | undefined;
  /** How often the call has been forwarded. */
  forwards?: number | undefined;
  /** The client on whose behalf a forwarded call is made. */
  principal?: string | undefined;
}

/** The longest timeout of a stream or of a plain call. */
export function longestTimeoutMs(isStream: boolean): Millis {
  return isStream ? STREAM_TIMEOUT_MS : CALL_TIMEOUT_MAX_MS;
}

/**
 * Checks what a program says of a call.
 *
 * @throws {TypeError} or `RangeError`, naming what is wrong.
 */
export function checkCall(
  service: string,
  { node, timeoutMs, signal, key, trace, pipe, tx }: InternalCallOptions,
): void {
  if (tx !== undefined && tx !== null && typeof tx !== "string") {
    throw new TypeError("Invalid tx: use tx.call() in a transaction, or null to stay out of it");
  }
  if (typeof service !== "string") throw new TypeError("Invalid service: expected a name");
  if (node !== undefined && typeof node !== "string") {
    throw new TypeError("Invalid node: expected the name, address or id of a member");
  }
  checkSignal(signal);
  const longestMs = longestTimeoutMs(pipe !== undefined);
  if (timeoutMs !== undefined && !isInteger(timeoutMs, 1, longestMs)) {
    throw new RangeError(`Invalid timeoutMs ${timeoutMs}: expected 1 to ${longestMs}`);
  }
  if (key !== undefined && !isNonEmptyString(key, CALL_KEY_CHARACTERS)) {
    throw new RangeError(
      `Invalid key: expected a string of 1 to ${CALL_KEY_CHARACTERS} characters`,
    );
  }
  if (trace !== undefined && !isNonEmptyString(trace, TRACE_CHARACTERS)) {
    throw new RangeError(`Invalid trace: expected a string of 1 to ${TRACE_CHARACTERS} characters`);
  }
}

/** Levels of a body: its message is one itself. */
const BODY_LEVELS = MESSAGE_DEPTH - 1;

/**
 * Checks that a body, of a call or of a reply, may travel.
 *
 * @param what and `service` name it in the error.
 * @throws {ClusterError} `BAD_REQUEST` when it is nested too deep, has a key `__proto__`, or has a
 * value that JSON cannot carry.
 */
export function checkBody(what: string, service: string, body: unknown): void {
  if (isChunkSource(body)) {
    const advice = "to stream it, use `yield*` in a generator handler, or `send` its chunks";
    throw new ClusterError("BAD_REQUEST", `${what} "${service}" is an iterator: ${advice}`);
  }
  const fault = jsonFault(body, BODY_LEVELS);
  if (fault === undefined) return;
  // The cluster's own reports may send an unknown figure as null.
  const isReport = isClusterService(service) && service !== PUBLISH_SERVICE;
  if (isReport && nestingFault(body, BODY_LEVELS) === undefined) return;
  throw new ClusterError("BAD_REQUEST", `${what} "${service}" ${fault}`);
}

/**
 * Why a call was not sent, for its caller. What is not a cluster's error was thrown as its body
 * became text: by a `BigInt`, or by a function of its own.
 */
export function unsendable(service: string, thrown: unknown): ClusterError {
  if (thrown instanceof ClusterError) return thrown;
  const reason = `The body for "${service}" is not JSON: ${messageOf(thrown)}`;
  return new ClusterError("BAD_REQUEST", reason, { cause: thrown });
}
