import {
  CALL_TIMEOUT_MAX_MS,
  CALL_TIMEOUT_MS,
  CALLS_WAITING,
  type CarriedPaths,
  type Clock,
  ClusterError,
  type Json,
  type LinkFailure,
  type Message,
  type Millis,
  type Need,
  NO_NEEDS,
  onAbort,
  OUTCOME_UNKNOWN,
  turnOf,
  unsupported,
} from "../core/mod.ts";
import { CALLS_PER_LINK } from "./limits.ts";
import {
  accessFault,
  type Connection,
  type MessageHandler,
  type SlotState,
} from "../transport/mod.ts";
import { checkBody, isClusterService, unsendable } from "./call_context.ts";
import { DrainingCalls } from "./draining_calls.ts";
import { DeadlineSweep, type Swept } from "./deadline_sweep.ts";
import {
  cancelled,
  failCall,
  type FollowForward,
  isFollowed,
  type OutgoingCall,
  type OutgoingRequest,
  settleWith,
  timedOut,
  unsent,
} from "./outgoing_call.ts";
import { PendingCalls } from "./pending_calls.ts";
import { QueuedCall } from "./queued_call.ts";
import { Outbox, type Pipe, STREAM_TIMEOUT_MS } from "../streams/mod.ts";
import { errorMessage } from "../wire/mod.ts";
import { Forward } from "./forward.ts";
import { metaIgnored, needsMeta } from "./meta.ts";
import { allowanceOf } from "./waiting_calls.ts";

/** The calls that this side makes over one connection. */
export class OutgoingCalls implements SlotState, Swept {
  /** The connection that carries the calls. */
  readonly connection: Connection;
  /** Calls that await a reply, by id. */
  readonly sent: PendingCalls<OutgoingCall> = new PendingCalls();
  /** Calls held back by back-pressure, oldest first. */
  readonly waiting: Set<QueuedCall> = new Set();

  /** Starts empty. */
  constructor(connection: Connection) {
    this.connection = connection;
  }

  get size(): number {
    return this.sent.size;
  }

  get awaited(): number {
    return this.sent.size + this.waiting.size;
  }
}

/** Makes calls over any number of connections, with deadlines and cancellation. */
export class ConnectionCalls implements MessageHandler {
  readonly from = "anyone";
  readonly needs: readonly Need[] = NO_NEEDS;
  readonly #clock: Clock;
  readonly #draining: DrainingCalls;
  readonly #sweep: DeadlineSweep<OutgoingCalls>;
  /** The number of calls sent. */
  made = 0;
  /** Set on a node; a client leaves forwards to its member. */
  readonly followForward: FollowForward | undefined;

  /** `draining` is notified of each call that ends, for draining. */
  constructor(
    clock: Clock,
    draining: DrainingCalls = new DrainingCalls(),
    followForward?: FollowForward,
  ) {
    this.followForward = followForward;
    this.#clock = clock;
    this.#draining = draining;
    this.#sweep = new DeadlineSweep(clock, (calls, now) => this.#expire(calls, now));
  }

  /** Sends a call, or queues it while the connection is above its high-water mark. */
  call(connection: Connection, request: OutgoingRequest): Promise<Json> {
    const calls = connection.slot(OutgoingCalls);
    const hasRoom = connection.link.isWritable && calls.waiting.size === 0;
    // A connection that closed while full never drains, so do not queue on it.
    if (hasRoom || connection.isOver) return this.#send(calls, request);
    if (calls.waiting.size >= CALLS_WAITING) {
      const reason = `${CALLS_WAITING} calls are queued on a connection`;
      return unsent(request, new ClusterError("OVERLOADED", reason), this.#clock.now());
    }
    const call: QueuedCall = new QueuedCall(this.#clock, request, () => {
      calls.waiting.delete(call);
      connection.settled?.();
    });
    calls.waiting.add(call);
    if (calls.waiting.size === 1) connection.link.drained(() => this.#sendWaiting(calls));
    return call.reply;
  }

  /** Sends queued calls only while there is room: all at once could overflow the connection. */
  #sendWaiting(calls: OutgoingCalls): void {
    const { link } = calls.connection;
    for (const call of calls.waiting) {
      if (!link.isWritable) break;
      call.send((request) => this.#send(calls, request));
    }
    if (calls.waiting.size > 0) link.drained(() => this.#sendWaiting(calls));
  }

  #send(calls: OutgoingCalls, request: OutgoingRequest): Promise<Json> {
    const { sent } = calls;
    const { service, body, signal, parent, fate, pipe, timeoutMs = CALL_TIMEOUT_MS } = request;
    const objection = this.#objectionTo(calls, request);
    if (objection !== undefined) return unsent(request, objection, this.#clock.now());
    return new Promise((resolve, reject) => {
      // A short timeout needs the exact time, not the cached start of this event-loop turn.
      const isShort = timeoutMs < CALL_TIMEOUT_MS;
      const deadline = (isShort ? this.#clock.now() : turnOf(this.#clock)) + timeoutMs;
      const followed = isFollowed(request) ? request : undefined;
      const forwardable = followed ??
        (this.followForward === undefined || isClusterService(service) ? undefined : request);
      const call: OutgoingCall = {
        service,
        timeoutMs,
        fate,
        followed,
        forwardable,
        pipe,
        carried: request.carried,
        deadline: parent?.waitsForHandler ? Infinity : deadline,
        resolve,
        reject,
      };
      const id = sent.add(call);
      try {
        checkBody("The body for", service, body);
        calls.connection.send(callMessage(id, request, timeoutMs));
      } catch (error) {
        sent.take(id);
        return resolve(unsent(request, unsendable(service, error), deadline - timeoutMs));
      }
      if (fate !== undefined) fate.isUnstarted = false;
      this.made++;
      pipe?.attachHandler(id, calls.connection.slot(Outbox).lane(this.#clock));
      if (signal !== undefined) {
        call.release = onAbort(signal, () => this.#cancel(calls, id, signal));
      }
      if (parent?.waitsForHandler) {
        parent.onAbandoned = () => calls.connection.send({ type: "cancel", id });
      } else if (parent !== undefined) {
        parent.onAbandoned = () => this.#cancel(calls, id, parent.signal);
      }
      this.#sweep.watch(calls, deadline);
    });
  }

  /** The reason why a call cannot be sent over this connection, if any. */
  #objectionTo(
    { connection, sent }: OutgoingCalls,
    { service, body, signal, parent, pipe, tx, meta }: OutgoingRequest,
  ): ClusterError | undefined {
    if (connection.isOver || connection.isClosing) {
      return new ClusterError(
        "UNREACHABLE",
        `The connection for "${service}" has just been closed`,
      );
    }
    if (pipe !== undefined && !connection.supports("streams")) {
      return unsupported("streams", "The client");
    }
    if (needsMeta({ meta }) && !connection.supports("meta")) return metaIgnored(service);
    if (tx && !connection.supports("transactions")) {
      return unsupported("transactions", "The client");
    }
    if (tx && pipe !== undefined && !connection.supports("transactions-0.5")) {
      return unsupported("transactions-0.5", "The client");
    }
    if (sent.size >= CALLS_PER_LINK * allowanceOf(service, body, pipe !== undefined)) {
      return new ClusterError(
        "OVERLOADED",
        `${CALLS_PER_LINK} calls are outstanding on one connection`,
      );
    }
    if (parent?.isAbandoned === true) return cancelled(service, parent.signal, false);
    return signal?.aborted === true ? cancelled(service, signal, false) : undefined;
  }

  #cancel(calls: OutgoingCalls, id: number, signal: AbortSignal): void {
    const call = calls.sent.take(id);
    if (call === undefined) return;
    calls.connection.send({ type: "cancel", id });
    failCall(call, cancelled(call.service, signal, true));
    this.#ended(calls, call);
  }

  /** Where a reply's large values may stay encoded: its call decides. */
  carried({ id }: Message, connection: Connection): CarriedPaths | undefined {
    return connection.slot(OutgoingCalls).sent.get(id as number)?.carried;
  }

  /** Handles a `reply` or `error`. One for a call that is no longer pending is dropped. */
  receive(connection: Connection, message: Message): void {
    const calls = connection.slot(OutgoingCalls);
    const call = calls.sent.take(message["id"] as number);
    if (call === undefined) return refuseUnasked(calls, message);
    call.release?.();
    if (message.type === "reply") {
      call.followed?.follower.answered(call.deadline - call.timeoutMs);
      if (message["forward"] === undefined) call.resolve((message["body"] ?? null) as Json);
      else settleWith(call, this.#forwarded(connection, call, message));
    } else failCall(call, ClusterError.from(message), message["started"] === false, true);
    this.#ended(calls, call);
  }

  /** Takes a `chunk` or an `input-credit` for one of our streams. */
  receiveStream(connection: Connection, message: Message): void {
    this.pipeOf(connection, message)?.receive(message, connection.peer.node !== undefined);
  }

  /** The stream of ours that a message belongs to. */
  pipeOf(connection: Connection, { id }: Message): Pipe | undefined {
    return connection.slot(OutgoingCalls).sent.get(id as number)?.pipe;
  }

  async #forwarded(connection: Connection, call: OutgoingCall, message: Message): Promise<Json> {
    const { forwardable, deadline, service } = call;
    if (forwardable === undefined || this.followForward === undefined) {
      throw new ClusterError("BAD_MESSAGE", `A call to "${service}" cannot be forwarded`);
    }
    const forward = Forward.from(message);
    const { role, rights } = connection.peer;
    if (role === "member") return await this.followForward(forwardable, forward, deadline);
    // An offering client is a handler of this node, so its forward goes back to the caller's node.
    const fault = accessFault(connection, "client", [{ action: "call", name: forward.service }]);
    if (fault !== undefined) throw fault;
    return new Forward(
      forward.service,
      forward.body,
      rights?.principal,
      forward.meta,
    ) as unknown as Json;
  }

  #ended({ connection }: OutgoingCalls, call: OutgoingCall): void {
    this.#draining.over(call);
    connection.settled?.();
  }

  /** Fails the queued and pending calls of a closed connection. */
  closed(connection: Connection, failure: LinkFailure): void {
    const calls = connection.slot(OutgoingCalls);
    this.#sweep.forget(calls);
    for (const call of calls.waiting) {
      call.fail(new ClusterError("UNREACHABLE", `The connection closed: ${failure.message}`));
    }
    this.#lose(calls.sent.takeAll(), "The connection broke", failure.message);
  }

  /**
   * Fails the pending system calls other than streams, since any member can answer them.
   * Application calls continue: they may have started, and would not be retried.
   */
  failSystemCalls(connection: Connection, reason: string): void {
    const { sent } = connection.slot(OutgoingCalls);
    const own = sent.takeSome(({ service, pipe }) =>
      isClusterService(service) && pipe === undefined
    );
    this.#lose(own, "It was cancelled", reason);
  }

  #lose(lost: Iterable<OutgoingCall>, what: string, why: string): void {
    // Long polls share an error: thousands of stack traces would delay the election that follows.
    const shared = new Map<string, ClusterError>();
    for (const call of lost) {
      call.release?.();
      const reason = `${what} before "${call.service}" was answered: ${why}`;
      const error = shared.get(call.service) ??
        new ClusterError("UNREACHABLE", reason, OUTCOME_UNKNOWN);
      if (isClusterService(call.service)) shared.set(call.service, error);
      failCall(call, error);
      this.#draining.over(call);
    }
  }

  /**
   * The pending application calls, which a leaving node drains. Its system calls either serve one
   * of those or matter only to the node itself.
   */
  get ofPrograms(): OutgoingCall[] {
    return [...this.#sweep.watched].flatMap(({ sent }) =>
      [...sent.values()].filter(({ service }) => !isClusterService(service))
    );
  }

  /** Stops the deadline timer. */
  stop(): void {
    this.#sweep.stop();
  }

  #expire(calls: OutgoingCalls, now: Millis): Millis {
    const { connection, sent } = calls;
    for (const [id, call] of sent.expire(now)) {
      call.release?.();
      connection.send({ type: "cancel", id });
      failCall(call, timedOut(call.service, call.timeoutMs, { name: connection.peer.name }));
      this.#ended(calls, call);
    }
    return sent.earliest;
  }
}

/** Builds the `call` message, omitting fields that have their default value. */
function callMessage(id: number, request: OutgoingRequest, timeoutMs: Millis): Message {
  const { service, body, node, trace, traceparent, principal } = request;
  const message: Message = { type: "call", id, service, body };
  if (node !== undefined) message["node"] = node;
  if (request.pipe !== undefined) {
    message["stream"] = true;
    message["idleMs"] = request.pipe.idleMs;
    message["timeoutMs"] = Math.min(timeoutMs, STREAM_TIMEOUT_MS);
  } else if (timeoutMs !== CALL_TIMEOUT_MS) {
    // The time left of a forwarded call is rounded up, which can put it 1 ms above the limit.
    message["timeoutMs"] = Math.min(timeoutMs, CALL_TIMEOUT_MAX_MS);
  }
  if (trace !== undefined) message["trace"] = trace;
  if (traceparent !== undefined) message["traceparent"] = traceparent;
  if (request.tracestate !== undefined) message["tracestate"] = request.tracestate;
  if (typeof request.tx === "string") message["tx"] = request.tx;
  if (request.branch !== undefined) message["branch"] = request.branch;
  if (request.branchTimeoutMs !== undefined) message["branchTimeoutMs"] = request.branchTimeoutMs;
  if (principal !== undefined) message["principal"] = principal;
  if (request.meta !== undefined) message["meta"] = request.meta;
  if (request.inbox !== undefined) message["inbox"] = request.inbox;
  // A call with a follower has already been routed by `key` and `idempotent`.
  if (isFollowed(request)) return message;
  if (request.key !== undefined) message["key"] = request.key;
  if (request.idempotent !== undefined) message["idempotent"] = request.idempotent;
  return message;
}

/** Disconnects an offering client that replies with an invalid id, so that its call fails now. */
function refuseUnasked({ connection, sent }: OutgoingCalls, { type, id }: Message): void {
  const { role, isDialled } = connection.peer;
  if (type !== "reply" || role !== "client" || isDialled === true) return;
  if (sent.size === 0 || sent.wasDrawn(id)) return;
  const reason = 'A reply needs the integer "id" of its call';
  connection.send(errorMessage(new ClusterError("BAD_MESSAGE", reason), {}));
  connection.close(reason);
}
