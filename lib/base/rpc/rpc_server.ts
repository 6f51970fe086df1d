import {
  CALL_KEY_CHARACTERS,
  CALL_TIMEOUT_MS,
  type CarriedPaths,
  type Clock,
  ClusterError,
  isInteger,
  isNonEmptyString,
  type Json,
  type LinkFailure,
  type Message,
  type Millis,
  type Need,
  NO_NEEDS,
  OWNER_CHARACTERS,
  RenewedMap,
  SERVICE_NAME_CHARACTERS,
  TRACE_CHARACTERS,
  turnOf,
  unsupported,
} from "../core/mod.ts";
import {
  ABANDONED_PER_TURN,
  CALL_CHARACTERS_PER_LINK,
  CALLS_PER_CLIENT,
  CALLS_PER_LINK,
  MEMBER_CHARACTERS,
  WAITING_REPLY_CHARACTERS,
} from "./limits.ts";
import {
  accessFault,
  type Connection,
  type MessageHandler,
  type SlotState,
} from "../transport/mod.ts";
import { errorMessage, failureOf } from "../wire/mod.ts";
import {
  type CallFate,
  checkBody,
  type ClientCallOptions,
  isClusterService,
  longestTimeoutMs,
  type ServiceHandler,
  WHOLE_BODY,
} from "./call_context.ts";
import { sendableReply } from "./results.ts";
import { ownInbox, trustedInbox } from "./inbox.ts";
import { metaOf, needsMeta } from "./meta.ts";
import { isTraceparent, tracestateOf } from "./call_tracer.ts";
import type { DrainingCalls } from "./draining_calls.ts";
import { DeadlineSweep, type Swept } from "./deadline_sweep.ts";
import { IncomingCall } from "./incoming_call.ts";
import { type ReplyBudget, ReplyQueue } from "./reply_queue.ts";
import { ServedCall } from "./served_call.ts";
import type { ServiceRegistry } from "./service_registry.ts";
import {
  Outbox,
  Pipe,
  STREAM_TIMEOUT_MS,
  STREAMS_PER_CLIENT,
  STREAMS_PER_MEMBER,
} from "../streams/mod.ts";
import { Forward } from "./forward.ts";
import { TX_CHARACTERS } from "./participation.ts";
import { allowanceOf } from "./waiting_calls.ts";

/** The incoming calls of one connection. */
export class IncomingCalls implements SlotState, Swept {
  /** The connection that carries the calls. */
  readonly connection: Connection;
  /** Sends the replies. */
  readonly replies: ReplyQueue;
  /** The calls that the peer still waits for, by id. */
  readonly waitedFor: RenewedMap<number, ServedCall> = new RenewedMap();
  /** Running handlers, including those of abandoned calls. Invariant: `>= waitedFor.size`. */
  running = 0;
  /** The total message length of the running calls. */
  characters = 0;
  /** How many of those are streams. */
  streams = 0;
  /** Whether a call was answered after this node announced that it is leaving. */
  isAnsweredLate = false;
  /** Whether a listener is set to recheck access when the peer's rights change. */
  isFollowed = false;

  /** Starts empty. */
  constructor(connection: Connection) {
    this.connection = connection;
    this.replies = new ReplyQueue(connection.link);
  }

  get size(): number {
    return this.waitedFor.size;
  }

  get owed(): number {
    return this.waitedFor.size + this.replies.size + (this.isAnsweredLate ? 1 : 0);
  }
}

/** Serves incoming calls: a member's locally, a client's through the registry's `chooser`. */
export class RpcServer implements MessageHandler {
  readonly from = "anyone";
  readonly needs: readonly Need[] = NO_NEEDS;
  /** When the last response was sent while leaving. */
  lastAnswerAt: Millis = -Infinity;
  /** Counts of successful calls, failed calls and malformed `traceparent` fields. */
  readonly counters = { served: 0, failed: 0, malformedTraceparents: 0 };
  readonly #clock: Clock;
  readonly #registry: ServiceRegistry;
  readonly #draining: DrainingCalls;
  readonly #sweep: DeadlineSweep<IncomingCalls>;
  readonly #budget: ReplyBudget = { characters: WAITING_REPLY_CHARACTERS };

  /** `draining` is notified of each call that ends, for draining. */
  constructor(clock: Clock, registry: ServiceRegistry, draining: DrainingCalls) {
    this.#clock = clock;
    this.#registry = registry;
    this.#draining = draining;
    this.#sweep = new DeadlineSweep(clock, (calls, now) => this.#expire(calls, now));
  }

  /** The calls that callers still wait for, other than watches, which may never end. */
  get waitedFor(): ServedCall[] {
    return [...this.#sweep.watched].flatMap(({ waitedFor }) =>
      [...waitedFor.values()].filter((context) => !context.isWatch)
    );
  }

  /** Where a call's large values may stay encoded: its service decides. */
  carried({ service }: Message): CarriedPaths | undefined {
    return typeof service === "string" ? this.#registry.carriedBy(service) : undefined;
  }

  /** Abandons the calls that the leaving node was draining. */
  abandon(reason: ClusterError): void {
    for (const { waitedFor } of this.#sweep.watched) {
      for (const context of waitedFor.values()) {
        if (this.#draining.has(context)) context.abandon(reason);
      }
    }
  }

  /**
   * Starts a call's handler at once, and sends its result or error unless the caller has given up
   * by then. `characters` is the length of the message.
   */
  receive(connection: Connection, message: Message, characters: number): void {
    const isStream = message["stream"] === true;
    const longestMs = longestTimeoutMs(isStream);
    const { id, service, timeoutMs = isStream ? STREAM_TIMEOUT_MS : CALL_TIMEOUT_MS, trace } =
      message;
    if (!isInteger(id)) return refuse(connection, {}, 'A call needs an integer "id"');
    if (!isNonEmptyString(service, SERVICE_NAME_CHARACTERS)) {
      return refuse(connection, { id }, 'A call needs the name of a "service"');
    }
    if (!isInteger(timeoutMs, 1, longestMs)) {
      return refuse(
        connection,
        { id },
        `"timeoutMs" must be 1 to ${longestMs} milliseconds`,
      );
    }
    const calls = connection.slot(IncomingCalls);
    const call = new IncomingCall(id, service, characters, timeoutMs);
    const tx = message["tx"] ?? undefined;
    const allowance = allowanceOf(service, message["body"], isStream);
    // Check before starting anything, so that a rejected call can be retried elsewhere.
    const objection = objectionTo(calls, id, characters, allowance) ??
      objectionToText("trace", trace, TRACE_CHARACTERS) ?? objectionToText("tx", tx, TX_CHARACTERS);
    if (objection !== undefined) return this.#fail(calls, call, objection);
    const body = (message["body"] ?? null) as Json;
    const context = new ServedCall(
      service,
      connection.peer.node,
      turnOf(this.#clock) + timeoutMs,
      body,
      trace as string | undefined,
      this.#registry.chooser,
    );
    context.principal = principalOf(connection, message);
    context.tx = tx as string | undefined;
    context.client = inboxOf(connection, message);
    context.meta = metaOf(message);
    if (!isClusterService(service)) context.carried = WHOLE_BODY;
    call.context = context;
    let result: ReturnType<ServiceHandler>;
    try {
      result = isStream
        ? this.#serveStream(calls, message, body, context, call)
        : this.#serve(connection, message, body, context, call);
    } catch (error) {
      return this.#fail(calls, call, error);
    }
    if (result instanceof Promise) this.#answerLater(calls, call, context, result);
    else this.#reply(calls, call, result);
  }

  async #serveStream(
    calls: IncomingCalls,
    message: Message,
    body: Json,
    context: ServedCall,
    call: IncomingCall,
  ): Promise<Json | void> {
    const { connection } = calls;
    const most = connection.peer.role === "client" ? STREAMS_PER_CLIENT : STREAMS_PER_MEMBER;
    if (calls.streams >= most) {
      throw new ClusterError(
        "OVERLOADED",
        `The limit of ${most} streams per connection is reached`,
      );
    }
    const pipe = context.pipe = new Pipe(message["idleMs"]);
    const lane = connection.slot(Outbox).lane(this.#clock);
    context.remote = connection.link.remote;
    context.connection = connection;
    pipe.attachCaller(call.id, lane);
    this.#registry.streams.add(pipe);
    calls.streams++;
    // Deferred, because the call is not registered until this method has returned.
    pipe.onFailure = (error) => queueMicrotask(() => this.#abort(calls, call.id, context, error));
    try {
      return await this.#serve(connection, message, body, context, call);
    } finally {
      await lane.flushed();
      calls.streams--;
      pipe.close();
    }
  }

  /** Takes an `input`, an `end` or a `credit` for a stream that is being served. */
  receiveStream(connection: Connection, message: Message): void {
    this.pipeOf(connection, message)?.receive(message, connection.peer.role === "member");
  }

  /** The served stream that a message belongs to. */
  pipeOf(connection: Connection, { id }: Message): Pipe | undefined {
    return connection.slot(IncomingCalls).waitedFor.get(id as number)?.pipe;
  }

  #serve(
    connection: Connection,
    message: Message,
    body: Json,
    context: ServedCall,
    fate: CallFate,
  ): ReturnType<ServiceHandler> {
    if (connection.peer.role === "member") {
      this.#registry.checkOpen(context.service);
      if (connection.link.standing !== undefined) this.#checkAccess(connection, body, context);
      context.traceparent = this.#traceparentOf(message);
      context.tracestate = tracestateOf(context.traceparent, message["tracestate"]);
      return this.#registry.serve(body, context, fate);
    }
    this.#registry.checkClient(context.service);
    context.connection = connection;
    context.remote = connection.link.remote;
    if (connection.peer.rights !== undefined) this.#checkAccess(connection, body, context);
    // Only authorized callers get here: others must not be able to start traces.
    context.traceparent = this.#traceparentOf(message);
    context.tracestate = tracestateOf(context.traceparent, message["tracestate"]);
    const { chooser } = this.#registry;
    // The client may not know yet that this node is leaving; another member can serve the call.
    if (chooser !== undefined) return chooser.serve(body, context, fate, clientOptionsOf(message));
    this.#registry.checkOpen(context.service);
    return this.#registry.serve(body, context, fate);
  }

  #traceparentOf({ traceparent }: Message): string | undefined {
    if (traceparent === undefined || isTraceparent(traceparent)) return traceparent;
    this.counters.malformedTraceparents++;
    return undefined;
  }

  /** Throws a `ClusterError` if the peer may not make this call. */
  #checkAccess(connection: Connection, body: Json, context: ServedCall): void {
    const registry = this.#registry;
    const { service } = context;
    const needs = registry.needsOf(service, body);
    const fault = accessFault(connection, registry.callersOf(service), needs);
    if (fault !== undefined) throw fault;
    context.needs = needs;
    context.rights = connection.peer.rights;
  }

  /** Aborts the pending calls that a client's changed rights no longer allow. */
  #judgeAgain(calls: IncomingCalls): void {
    const { connection, waitedFor } = calls;
    for (const [id, context] of [...waitedFor]) {
      const { service, needs } = context;
      const fault = accessFault(connection, this.#registry.callersOf(service), needs);
      if (fault !== undefined) this.#abort(calls, id, context, fault);
    }
  }

  /** Answers a call with an error, without waiting for its handler. */
  #abort(calls: IncomingCalls, id: number, context: ServedCall, error: ClusterError): void {
    if (calls.waitedFor.get(id) !== context) return;
    calls.waitedFor.delete(id);
    context.abandon(error);
    this.#draining.over(context);
    this.counters.failed++;
    calls.replies.send(errorMessage(error, { id }), this.#budget);
  }

  #answerLater(
    calls: IncomingCalls,
    call: IncomingCall,
    context: ServedCall,
    result: Promise<Json | void>,
  ): void {
    if (!calls.isFollowed) {
      calls.isFollowed = true;
      calls.connection.peer.rights?.onChange.subscribe(() => this.#judgeAgain(calls));
    }
    calls.waitedFor.set(call.id, context);
    calls.running++;
    calls.characters += call.characters;
    call.begin();
    this.#sweep.watch(calls, context.deadline);
    const end = (answer: () => void) => {
      if (finish(calls, call, context)) answer();
      else call.end(this.#clock, context.abandonedBy);
      this.#draining.over(context);
    };
    result.then(
      (body) => end(() => this.#reply(calls, call, body)),
      (error) => end(() => this.#fail(calls, call, error)),
    );
  }

  #reply(calls: IncomingCalls, call: IncomingCall, body: Json | void): void {
    try {
      if (!(body instanceof Forward)) body = sendableReply(call.service, body);
      calls.replies.send(replyMessage(calls.connection, call.id, body), this.#budget);
    } catch (error) {
      return this.#fail(calls, call, error);
    }
    this.counters.served++;
    call.end(this.#clock);
    this.#answeredAt(calls);
  }

  #fail(calls: IncomingCalls, call: IncomingCall, thrown: unknown): void {
    const error = failureOf(`Service "${call.service}"`, thrown);
    const message = errorMessage(error, { id: call.id });
    if (call.isUnstarted) message["started"] = false;
    this.counters.failed++;
    calls.replies.send(message, this.#budget);
    call.end(this.#clock, error.code, error.message);
    this.#answeredAt(calls);
  }

  #answeredAt(calls: IncomingCalls): void {
    if (!this.#draining.isLeaving) return;
    this.lastAnswerAt = this.#clock.now();
    calls.isAnsweredLate = true;
  }

  /** Handles a `cancel` message. */
  cancel(connection: Connection, message: Message): void {
    const { waitedFor } = connection.slot(IncomingCalls);
    const context = waitedFor.get(message["id"] as number);
    if (context === undefined) return;
    waitedFor.delete(message["id"] as number);
    context.abandon(new ClusterError("CANCELLED", "The caller cancelled the call"));
    this.#draining.over(context);
  }

  /** Abandons the calls of a closed connection. */
  closed(connection: Connection, failure: LinkFailure): void {
    const calls = connection.slot(IncomingCalls);
    this.#sweep.forget(calls);
    const contexts = [...calls.waitedFor.values()];
    calls.waitedFor.clear();
    calls.replies.clear();
    if (contexts.length === 0) return;
    const reason = `The caller's connection closed: ${failure.message}`;
    this.#abandonInTurns(contexts, new ClusterError("UNREACHABLE", reason));
  }

  /** Ending thousands of long polls in one turn would hold up Raft's heartbeats. */
  #abandonInTurns(contexts: ServedCall[], reason: ClusterError): void {
    for (const context of contexts.splice(0, ABANDONED_PER_TURN)) {
      context.abandon(reason);
      this.#draining.over(context);
    }
    if (contexts.length > 0) this.#clock.setTimer(0, () => this.#abandonInTurns(contexts, reason));
  }

  /** Stops the deadline timer. */
  stop(): void {
    this.#sweep.stop();
  }

  #expire({ waitedFor }: IncomingCalls, now: Millis): Millis {
    let earliest = Infinity;
    for (const [id, context] of waitedFor) {
      if (context.deadline <= now) {
        waitedFor.delete(id);
        context.abandon(new ClusterError("TIMEOUT", "The caller's deadline passed"));
        this.#draining.over(context);
      } else earliest = Math.min(earliest, context.deadline);
    }
    return earliest;
  }
}

function replyMessage(connection: Connection, id: number, body: Json | void): Message {
  if (!(body instanceof Forward)) return { type: "reply", id, body: body ?? null };
  if (!connection.supports("forward")) throw unsupported("forward", "The client");
  if (needsMeta(body) && !connection.supports("meta")) throw unsupported("meta", "The client");
  checkBody("The body for", body.service, body.body);
  return body.toMessage(id);
}

/** The principal of a call. A member is trusted to name the client that it proxies for. */
function principalOf({ peer }: Connection, { principal }: Message): string | undefined {
  if (peer.role !== "member") return peer.rights?.principal;
  return isNonEmptyString(principal, OWNER_CHARACTERS) ? principal : undefined;
}

/** A client can only have notifications sent to an inbox of its own principal. */
function inboxOf({ peer }: Connection, { inbox }: Message): string | undefined {
  return peer.role === "member" ? trustedInbox(inbox) : ownInbox(inbox, peer.rights?.principal);
}

/** The reason to reject an incoming call, if any. */
function objectionTo(
  calls: IncomingCalls,
  id: number,
  characters: number,
  allowance: number,
): ClusterError | undefined {
  if (calls.waitedFor.has(id)) {
    return new ClusterError("BAD_REQUEST", `Call ${id} is already being served`);
  }
  const most = calls.connection.peer.role === "client" ? CALLS_PER_CLIENT : CALLS_PER_LINK;
  if (calls.running >= most * allowance) {
    return new ClusterError("OVERLOADED", `${most} calls are in flight on one connection`);
  }
  if (calls.characters + characters > CALL_CHARACTERS_PER_LINK * allowance) {
    const reason =
      `Calls totaling ${CALL_CHARACTERS_PER_LINK} characters are in flight on one connection`;
    return new ClusterError("OVERLOADED", reason);
  }
  return undefined;
}

/** Validates an optional string field of a call. */
function objectionToText(name: string, text: unknown, most: number): ClusterError | undefined {
  if (text === undefined || isNonEmptyString(text, most)) return undefined;
  return new ClusterError(
    "BAD_REQUEST",
    `A call's "${name}" must be a string of 1 to ${most} characters`,
  );
}

/** Reads a client's routing options. Throws `BAD_REQUEST` for an invalid `key` or `node`. */
function clientOptionsOf({ node, key, idempotent, timeoutMs, stream }: Message): ClientCallOptions {
  const objection = objectionToText("key", key, CALL_KEY_CHARACTERS) ??
    objectionToText("node", node, MEMBER_CHARACTERS);
  if (objection !== undefined) throw objection;
  return {
    node: node as string | undefined,
    key: key as string | undefined,
    idempotent: typeof idempotent === "boolean" ? idempotent : undefined,
    hasTimeout: timeoutMs !== undefined || stream === true,
  };
}

/** Releases a call's capacity, and returns whether its caller is still waiting. */
function finish(
  calls: IncomingCalls,
  { id, characters }: IncomingCall,
  context: ServedCall,
): boolean {
  calls.running--;
  calls.characters -= characters;
  if (calls.waitedFor.get(id) !== context) return false;
  calls.waitedFor.delete(id);
  return !context.isAbandoned;
}

function refuse(connection: Connection, number: { id?: number }, reason: string): void {
  const message = errorMessage(new ClusterError("BAD_MESSAGE", reason), number);
  connection.send(number.id === undefined ? message : { ...message, started: false });
}
