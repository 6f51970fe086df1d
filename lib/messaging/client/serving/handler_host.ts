import {
  CALL_TIMEOUT_MAX_MS,
  CALL_TIMEOUT_MS,
  checkCallback,
  type Clock,
  ClusterError,
  isClusterError,
  isJsonObject,
  type Json,
  type Message,
  type Millis,
  type NodeId,
} from "../../../base/core/mod.ts";
import {
  type CallContext,
  type CallOptions,
  checkBody,
  checkCall,
  Forward,
  inheritedTracestate,
  metaOf,
  notTransactional,
  type OutgoingRequest,
  runHandler,
  sendableReply,
  ServedCall,
} from "../../../base/rpc/mod.ts";
import { errorMessage, failureOf } from "../../../base/wire/mod.ts";
import { CALLER_MESSAGES, type Lane, Pipe } from "../../../base/streams/mod.ts";
import type { Participant } from "../../transactions/client/mod.ts";
import { BRANCH_SERVICE } from "../../transactions/protocol/mod.ts";
import { CallsAhead } from "./calls_ahead.ts";

/**
 * Serves one call: the caller gets its result, or the error that it throws. Annotate `body` with
 * the type that you expect; nothing validates it at run time.
 */
export type Handler = { handle(body: unknown, context: CallContext): unknown }["handle"];

/** Handlers by service name. */
export type Handlers = Readonly<Record<string, Handler>>;

/** How a host reaches the node that sends it calls. */
export interface HostChannel {
  /** Runs the calls that are in transactions; absent if the handlers take part in none. */
  readonly participant?: Participant | undefined;
  /** Sends an answer; throws if it cannot be encoded. */
  send(message: Message): void;
  /** Carries the chunks of one stream. */
  lane(): Lane;
  /** Makes a call on behalf of the call with the id `parent`. */
  call(request: OutgoingRequest, parent: number): Promise<Json>;
}

/** A `call` message, which the node has validated. */
interface CallMessage extends Message {
  id: number;
  service: string;
  body?: Json;
  timeoutMs?: Millis;
  from?: NodeId;
  trace?: string;
  traceparent?: string;
  tracestate?: string;
  inbox?: string;
  tx?: string;
  branch?: string;
  branchTimeoutMs?: Millis;
  /** Workers get the principal as `client`. */
  client?: string;
  principal?: string;
}

/**
 * The service names of a program's handlers.
 *
 * @throws {TypeError} unless `handlers` is an object of one or more functions.
 */
export function servicesOf(handlers: Handlers): string[] {
  const names = isJsonObject(handlers) ? Object.keys(handlers) : [];
  if (names.length === 0) {
    throw new TypeError("Invalid handlers: pass functions by service name, like { greet }");
  }
  for (const name of names) checkCallback(`handler "${name}"`, handlers[name]);
  return names;
}

/** Runs handlers for the calls of one node, which bounds their number and enforces deadlines. */
export class HandlerHost {
  readonly #clock: Clock;
  readonly #handlers: Handlers;
  readonly #channel: HostChannel;
  readonly #running = new Map<unknown, ServedCall>();
  readonly #ahead: CallsAhead;

  /** Serves nothing until it receives a call. */
  constructor(clock: Clock, handlers: Handlers, channel: HostChannel) {
    this.#clock = clock;
    this.#handlers = handlers;
    this.#channel = channel;
    this.#ahead = new CallsAhead(
      clock,
      () => this.#running.size === 0,
      (ids) => channel.send({ type: "returned", ids }),
    );
  }

  /** Handles what a caller sends, and returns whether the message was of that kind. */
  receive(message: Message): boolean {
    if (message.type === "call") this.#accept(message as CallMessage);
    else if (message.type === "recall") this.#ahead.recall();
    else if (message.type === "cancel") {
      this.#running.get(message["id"])?.abandon(
        message["reason"] === "timeout"
          ? new ClusterError("TIMEOUT", "The caller's deadline passed")
          : new ClusterError("CANCELLED", "The caller gave up"),
      );
    } else if (CALLER_MESSAGES.includes(message.type)) {
      this.#running.get(message["id"])?.pipe?.receive(message, true);
    } else return false;
    return true;
  }

  /** Aborts the running handlers, because the node is gone. */
  end(): void {
    this.#ahead.recall();
    const reason = new ClusterError("UNREACHABLE", "The connection to the node is closed");
    for (const context of this.#running.values()) context.abandon(reason);
    this.#channel.participant?.end();
  }

  #accept(message: CallMessage): void {
    const { id, service, timeoutMs = CALL_TIMEOUT_MS } = message;
    // It may be withdrawn before it runs.
    const handler = Object.hasOwn(this.#handlers, service) ? this.#handlers[service] : undefined;
    const deadline = this.#clock.now() + timeoutMs;
    const start = (): void => void this.#serve(message, handler, deadline);
    if (message["ahead"] === true) this.#ahead.add(id, start);
    else start();
  }

  /** A cancelled call is answered too: it occupies a worker's slot until then. */
  async #serve(
    message: CallMessage,
    handler: Handler | undefined,
    deadline: Millis,
  ): Promise<void> {
    const { id, service, body = null, from, trace } = message;
    const context = new ServedCall(service, from, deadline, body, trace, {
      callWithin: (...call) => this.#callWithin(id, ...call),
    });
    context.traceparent = message.traceparent;
    context.client = message.inbox;
    context.meta = metaOf(message);
    context.tracestate = message.tracestate;
    context.principal = message.client ?? message.principal;
    context.tx = message.tx;
    context.branch = message.branch;
    if (message.branchTimeoutMs) context.branchTimeoutMs = message.branchTimeoutMs;
    // Handlers may destructure it.
    context.enlist = context.enlist.bind(context);
    context.call = context.call.bind(context);
    this.#running.set(id, context);
    let hasReturned = false;
    try {
      if (service !== BRANCH_SERVICE && handler === undefined) {
        throw new ClusterError("UNKNOWN_SERVICE", `This program has no handler for "${service}"`);
      }
      const reply = await (message["stream"] === true
        ? this.#runStream(id, body, context, handler)
        : this.#run(body, context, handler)) ?? null;
      hasReturned = !(reply instanceof Forward);
      if (!(reply instanceof Forward)) {
        return this.#channel.send({ type: "reply", id, body: sendableReply(service, reply) });
      }
      checkBody("The reply of", service, reply.body);
      this.#channel.send(reply.toMessage(id));
    } catch (thrown) {
      if (!(isClusterError(thrown) || context.isAbandoned)) logFailure(context, thrown);
      this.#channel.send({
        ...errorMessage(sendableFailure(service, thrown), { id }),
        // A queue that feeds this service does not retry such a job.
        ...hasReturned &&
          { details: { ...(thrown as ClusterError)?.details, invalidReply: service } },
      });
    } finally {
      this.#running.delete(id);
      this.#ahead.advance();
    }
  }

  #run(body: Json, context: ServedCall, handler: Handler | undefined): unknown {
    const { service, branch } = context;
    const { participant } = this.#channel;
    if (branch === undefined && service !== BRANCH_SERVICE) {
      return this.#handle(body, context, handler);
    }
    if (participant === undefined) throw notTransactional(service);
    return branch === undefined
      ? participant.control(body)
      : participant.run(context, () => this.#handle(body, context, handler));
  }

  #handle(body: Json, context: ServedCall, handler: Handler | undefined): unknown {
    const run = (): Json => handler?.call(this.#handlers, body, context) as Json;
    return runHandler(run, body, context);
  }

  async #runStream(
    id: number,
    body: Json,
    context: ServedCall,
    handler: Handler | undefined,
  ): Promise<unknown> {
    const pipe = context.pipe = new Pipe();
    const lane = this.#channel.lane();
    pipe.onFailure = (error) => context.abandon(error);
    pipe.attachCaller(id, lane);
    try {
      const result = await this.#run(body, context, handler);
      await lane.flushed?.();
      // A handler that stopped on its signal must not look as if it had finished.
      if (pipe.closedBy !== undefined) throw pipe.closedBy;
      return result;
    } finally {
      await lane.flushed?.();
      pipe.close();
    }
  }

  async #callWithin(
    parent: number,
    context: CallContext,
    service: string,
    body: Json = null,
    options: CallOptions = {},
  ): Promise<Json> {
    checkCall(service, options);
    const leftMs = Math.max(1, Math.ceil(context.deadline - this.#clock.now()));
    const defaultMs = Math.min(leftMs, CALL_TIMEOUT_MAX_MS);
    const { signal, timeoutMs = defaultMs, traceparent = context.traceparent } = options;
    return await this.#channel.call({
      ...options,
      service,
      body,
      trace: options.trace ?? context.trace,
      traceparent,
      tracestate: options.tracestate ?? inheritedTracestate(context, traceparent),
      timeoutMs: Math.min(timeoutMs, leftMs),
      signal: signal === undefined ? context.signal : AbortSignal.any([signal, context.signal]),
    }, parent);
  }
}

/** The error for the caller. Details that are not JSON are a bug in the handler. */
function sendableFailure(service: string, thrown: unknown): ClusterError {
  const error = failureOf(`Service "${service}"`, thrown);
  try {
    JSON.stringify(error.details);
    return error;
  } catch (cause) {
    return failureOf(`Encoding the ${error.code} error of "${service}"`, cause);
  }
}

/** Prints what a handler threw. The trace of a job's call is the job's id. */
function logFailure({ service, trace }: CallContext, thrown: unknown): void {
  const call = `A call of "${service}"${trace === undefined ? "" : ` (trace ${trace})`}`;
  try {
    console.error("muster: %s failed:", call, thrown);
  } catch {
    // Printing a value runs its code, which may throw.
  }
}
