import {
  CALL_KEY_CHARACTERS,
  CALL_TIMEOUT_MAX_MS,
  type CarriedPaths,
  checkOptions,
  checkSignal,
  ClusterError,
  isInteger,
  isNonEmptyString,
  type Json,
  jsonFault,
  type JsonObject,
  MESSAGE_DEPTH,
  messageOf,
  type Millis,
  nestingFault,
  type NodeId,
  type OptionNames,
  parsedJson,
  type Rights,
  type Sendable,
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
import { metaIgnored, needsMeta } from "./meta.ts";

/** Serves the calls of one service: the caller gets its result, or the error that it throws. */
export type ServiceHandler = (
  body: Json,
  context: CallContext,
) => Json | void | Promise<Json | void>;

/** Lets a message's whole body stay `EncodedJson`. */
export const WHOLE_BODY: CarriedPaths = ["body"];

/** Runs a handler of this library, which sees a call's body but not its `meta`. */
export function runHandler(
  handler: ServiceHandler,
  body: Json,
  context: CallContext & Pick<InternalCallOptions, "pipe" | "meta">,
): ReturnType<ServiceHandler> {
  if (needsMeta(context)) throw metaIgnored(context.service);
  return resultOfHandler(handler(parsedJson(body), context), context);
}

/**
 * Converts a handler's result to a native promise if it is a generator or a thenable, such as a
 * query builder.
 */
export function resultOfHandler(
  result: ReturnType<ServiceHandler> | Sendable,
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

/** How much a database transaction sees of concurrent ones, as in SQL. */
export type IsolationLevel = "read committed" | "repeatable read" | "serializable";

/** The options of `enlist`. They apply to a resource's first enlistment in a transaction. */
export interface EnlistOptions {
  /** The isolation level. Default: the connection's. */
  readonly isolation?: IsolationLevel | undefined;
}

/**
 * Records whether a call's handler started. Only the serving node knows this: it is never inferred,
 * nor taken from an error that the handler throws.
 */
export interface CallFate {
  /** True only if the handler has certainly not started, so that a retry is safe. */
  isUnstarted: boolean;
  /** The service's counters, set once this node serves the call itself. */
  counts?: ServiceCounts | undefined;
}

/** The options of a client's call that affect routing and retries. */
export interface ClientCallOptions extends Pick<CallOptions, "node" | "key" | "idempotent"> {
  /** Whether the client set a timeout. If not, the service's policy may shorten the default. */
  readonly hasTimeout: boolean;
}

/** A handler's view of the call that it serves. */
export interface CallContext {
  /** The service that was called. */
  readonly service: string;
  /** The calling member, which may be this node; `undefined` for a client. */
  readonly from: NodeId | undefined;
  /** When the call times out, in milliseconds on this node's monotonic clock. */
  readonly deadline: Millis;
  /** Aborted when the caller cancels, times out or disconnects, or when this node leaves. */
  readonly signal: AbortSignal;
  /** Whether the caller has stopped waiting for the reply. */
  readonly isAbandoned: boolean;
  /** The caller's `trace` option, if any. */
  readonly trace: string | undefined;
  /**
   * The call's W3C `traceparent`, if any. Use it for the handler's own spans and for requests to
   * other systems.
   */
  readonly traceparent: string | undefined;
  /** The W3C `tracestate` that accompanies `traceparent`. */
  readonly tracestate?: string | undefined;
  /**
   * In a secured cluster, the calling client as `client:TOKEN-ID` or `program:NAME`; `undefined`
   * for members. A member that proxies the call vouches for it.
   */
  readonly principal: string | undefined;
  /** The private topic of the client that called, if it has asked for notifications. */
  readonly client?: string | undefined;
  /** Publishes an event within this call's trace; with `wait`, as `publishAndWait` does. */
  publish(topic: string, body?: unknown, options?: { wait?: boolean }): Promise<void>;
  /**
   * Makes a nested call. It gets at most this call's remaining time, is cancelled with this call,
   * and inherits its `trace` and `traceparent`.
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
  enlist(resource: string, options?: EnlistOptions): Promise<SqlSession>;
  /** Enlists a `pg` or `mysql2/promise` connection of your own, which Muster also releases. */
  enlist<Connection>(
    resource: string,
    connect: () => Connection | Promise<Connection>,
    options?: EnlistOptions,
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
}

/** The system service that publishes events. */
export const PUBLISH_SERVICE = "muster.publish";
/** The system service that streams the events of a subscription. */
export const SUBSCRIBE_SERVICE = "muster.subscribe";

/** Whether a service is internal to the cluster, and so available while the node is a member. */
export function isClusterService(service: string): boolean {
  return service.startsWith("muster.");
}

/** Options for a call. */
export interface CallOptions {
  /**
   * The token of the transaction that the call belongs to, which Muster sets. Pass `null` to keep a
   * nested call out of its handler's transaction.
   */
  tx?: string | null | undefined;
  /** The target member, by name, address or id. Default: any member that offers the service. */
  node?: string | undefined;
  /** The timeout in milliseconds, an integer. Default: the service's policy, or 5,000. */
  timeoutMs?: Millis | undefined;
  /** Cancels the call. */
  signal?: AbortSignal | undefined;
  /** Calls with the same key go to the same member while it is available. 1 to 256 characters. */
  key?: string | undefined;
  /**
   * Whether the call is safe to repeat. If so, it is retried on another member even when it may
   * already have run. Default: the service's policy, or false.
   */
  idempotent?: boolean | undefined;
  /** An opaque string of up to 256 characters for `context.trace`. Nested calls inherit it. */
  trace?: string | undefined;
  /**
   * The W3C `traceparent` of the call; a malformed one is ignored. By default a tracing node starts
   * a trace for a sample of its calls; `""` excludes this call.
   */
  traceparent?: string | undefined;
  /** The W3C `tracestate` that accompanies `traceparent`. */
  tracestate?: string | undefined;
}

/** Options for a stream. */
export interface StreamOptions extends Omit<CallOptions, keyof StreamLimits>, StreamLimits {}

/** Call options that only the library sets. */
export interface InternalCallOptions extends CallOptions {
  /** Makes the call a stream. */
  pipe?: Pipe | undefined;
  /** Becomes the handler's `context.client`. */
  inbox?: string | undefined;
  /** Passed to the handler beside the body. */
  meta?: JsonObject | undefined;
  /** How often the call has been forwarded. */
  forwards?: number | undefined;
  /** The client on whose behalf a forwarded call is made. */
  principal?: string | undefined;
  /** That client's rights, which limit what this node's system services show it. */
  rights?: Rights | undefined;
  /** Records whether the handler started, before the call fails. */
  fate?: CallFate | undefined;
  /** Identifies a client or worker, whose calls must not overtake its handed-off ones. */
  caller?: object | undefined;
  /** See `OutgoingRequest.carried`. */
  carried?: CarriedPaths | undefined;
}

/** Middleware sees the internal options, and may pass them on. */
const CALL_OPTIONS: OptionNames<InternalCallOptions> = {
  tx: true,
  node: true,
  timeoutMs: true,
  signal: true,
  key: true,
  idempotent: true,
  trace: true,
  traceparent: true,
  tracestate: true,
  pipe: false,
  inbox: false,
  meta: false,
  forwards: false,
  principal: false,
  rights: false,
  fate: false,
  caller: false,
  carried: false,
};
const STREAM_OPTIONS: OptionNames<InternalCallOptions & StreamOptions> = {
  ...CALL_OPTIONS,
  idleMs: true,
};

/** Throws a `TypeError` for an option that a call does not have, or a stream if it is one. */
export function checkCallOptions(
  options: InternalCallOptions | undefined,
  isStream: boolean = options?.pipe !== undefined,
): void {
  checkOptions(isStream ? "stream" : "call", options, isStream ? STREAM_OPTIONS : CALL_OPTIONS);
}

/** The longest timeout of a stream or of a plain call. */
export function longestTimeoutMs(isStream: boolean): Millis {
  return isStream ? STREAM_TIMEOUT_MS : CALL_TIMEOUT_MAX_MS;
}

/**
 * Validates a call's service name and options.
 *
 * @throws {TypeError} or `RangeError`, naming the invalid option.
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

/** The maximum nesting of a body; the enclosing message takes one level. */
const BODY_LEVELS = MESSAGE_DEPTH - 1;

/**
 * Checks that the body of a call or reply can be sent. `what` and `service` name it in the error.
 *
 * @throws {ClusterError} `BAD_REQUEST` if it is nested too deeply, has a `__proto__` key, or has a
 * value that JSON cannot represent.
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
 * The error for a call that could not be sent. Anything but a `ClusterError` comes from serializing
 * the body, such as a `BigInt` or a `toJSON` that throws.
 */
export function unsendable(service: string, thrown: unknown): ClusterError {
  if (thrown instanceof ClusterError) return thrown;
  const reason = `The body for "${service}" is not JSON: ${messageOf(thrown)}`;
  return new ClusterError("BAD_REQUEST", reason, { cause: thrown });
}
