import {
  CALL_TIMEOUT_MS,
  type Clock,
  ClusterError,
  EncodedJson,
  FRAME_BYTES,
  type Json,
  type Millis,
  type NodeId,
  onAbort,
  RenewedMap,
  utf8Bytes,
} from "../core/mod.ts";
import { type CallContext, checkBody, isClusterService, unsendable } from "./call_context.ts";
import { sendableReply } from "./results.ts";
import type { DrainingCalls } from "./draining_calls.ts";
import { DeadlineSweep, type Swept } from "./deadline_sweep.ts";
import {
  cancelled,
  type FollowForward,
  type OutgoingRequest,
  settleWith,
  timedOut,
} from "./outgoing_call.ts";
import { ServedCall } from "./served_call.ts";
import { isSystemService, type ServiceRegistry } from "./service_registry.ts";
import { failureOf } from "../wire/mod.ts";
import { endHere, IncomingCall } from "./incoming_call.ts";
import { Forward } from "./forward.ts";

/**
 * A node's calls to itself, with the semantics of remote calls: body and result are copied through
 * JSON, errors become cluster errors, and deadlines and cancellation apply.
 */
export class InProcessCalls implements Swept {
  /** Makes the next call when a handler forwards. */
  readonly #followForward: FollowForward | undefined;
  readonly #clock: Clock;
  readonly #self: NodeId;
  readonly #registry: ServiceRegistry;
  readonly #draining: DrainingCalls;
  readonly #running = new RenewedMap<ServedCall, LocalCall>();
  readonly #sweep: DeadlineSweep<InProcessCalls>;
  /** Starts the calls that are made for others, such as handoffs. */
  readonly #pending = new RenewedMap<LocalCall, () => void>();

  constructor(
    clock: Clock,
    self: NodeId,
    registry: ServiceRegistry,
    draining: DrainingCalls,
    followForward: FollowForward | undefined,
  ) {
    this.#followForward = followForward;
    this.#clock = clock;
    this.#self = self;
    this.#registry = registry;
    this.#draining = draining;
    this.#sweep = new DeadlineSweep(clock, (_calls, now) => this.#expire(now));
  }

  get size(): number {
    return this.#running.size;
  }

  /** The running calls other than system calls. */
  get ofPrograms(): ServedCall[] {
    return [...this.#running.keys()].filter(({ service }) => !isClusterService(service));
  }

  /** Abandons all calls other than system calls. */
  abandon(reason: ClusterError): void {
    for (const context of this.ofPrograms) this.#abandon(context, reason);
  }

  stop(): void {
    this.#sweep.stop();
  }

  call(request: OutgoingRequest): Promise<Json> {
    const { service, signal, trace } = request;
    const call = new LocalCall(request, this.#clock);
    try {
      if (signal?.aborted) throw cancelled(service, signal, false);
      const copy = isSystemService(service) ? travelled : relayed;
      const pass = this.#registry.isCopying(service) ? shared : copy;
      checkBody("The body for", service, request.body);
      const body = pass("The body for", service, request.body);
      const { chooser } = this.#registry;
      const context = new ServedCall(service, this.#self, call.deadline, body, trace, chooser);
      context.principal = request.principal;
      context.rights = request.rights;
      context.traceparent = request.traceparent;
      context.tracestate = request.tracestate;
      context.client = request.inbox;
      context.meta = request.meta;
      context.pipe = request.pipe;
      context.carried = request.carried;
      context.tx = request.tx ?? undefined;
      call.context = context;
      if (signal !== undefined) this.#onAbort(call, context, signal);
      this.#running.set(context, call);
      this.#sweep.watch(this, call.deadline);
      const isForOther = request.fate !== undefined;
      const start = (): void => {
        if (isForOther) {
          const wasPending = this.#pending.delete(call);
          if (!wasPending) return;
        }
        void this.#serve(call, context, body, pass);
      };
      if (isForOther) this.#pending.set(call, start);
      // Run the handler asynchronously, as a remote one would be.
      void Promise.resolve().then(start);
    } catch (error) {
      call.fail(unsendable(service, error), false);
    }
    return call.reply;
  }

  /** See `Rpc.startPending`. */
  startPending(): void {
    if (this.#pending.size > 0) { for (const start of [...this.#pending.values()]) start(); }
  }

  async #serve(call: LocalCall, context: ServedCall, body: Json, pass: Pass): Promise<void> {
    const { service } = context;
    let reply: Json | Forward | undefined;
    let failure: { readonly thrown: unknown } | undefined;
    try {
      // The caller was told that the call never started, and may have retried it elsewhere.
      if (context.isAbandoned) return;
      const result = this.#registry.serve(body, context, call.fate);
      call.begin();
      const value = await result;
      reply = value instanceof Forward
        ? value
        : pass("The reply of", service, sendableReply(service, value));
    } catch (thrown) {
      failure = { thrown };
    }
    if (!this.#finish(context)) return;
    if (reply instanceof Forward) call.forward(reply, this.#followForward as FollowForward);
    else if (failure === undefined) call.answer(reply as Json);
    else call.fail(failure.thrown, true);
  }

  #onAbort(call: LocalCall, context: ServedCall, signal: AbortSignal): void {
    const cancel = () =>
      this.#abandon(context, cancelled(context.service, signal, !call.fate.isUnstarted));
    call.release = onAbort(signal, cancel);
  }

  #abandon(context: ServedCall, reason: ClusterError): void {
    const call = this.#running.get(context);
    if (call === undefined) return;
    this.#finish(context);
    context.abandon(reason);
    call.fail(reason, false);
  }

  /** Unregisters a call, and returns whether its caller was still waiting. */
  #finish(context: ServedCall): boolean {
    this.#running.get(context)?.release?.();
    this.#draining.over(context);
    return this.#running.delete(context);
  }

  #expire(now: Millis): Millis {
    for (const [context, { deadline, timeoutMs, fate: { isUnstarted } }] of this.#running) {
      if (deadline > now) continue;
      const sentTo = isUnstarted ? undefined : { name: undefined };
      this.#abandon(context, timedOut(context.service, timeoutMs, sentTo));
    }
    // An abandoned handler may have started calls, which the loop above need not have seen.
    let earliest = Infinity;
    for (const { deadline } of this.#running.values()) earliest = Math.min(earliest, deadline);
    return earliest;
  }
}

/** Hands over a valid body or reply. */
type Pass = (what: string, service: string, body: unknown) => Json;

/** Does not copy, for a handler with `isCopying`. */
function shared(_what: string, _service: string, body: unknown): Json {
  return (body ?? null) as Json;
}

/** Like `travelled`, but shares a carried body, which is immutable. */
function relayed(what: string, service: string, body: unknown): Json {
  const isShared = body instanceof EncodedJson && body.bytes <= FRAME_BYTES;
  return (isShared ? shared : travelled)(what, service, body);
}

/** Copies a body through JSON, with the size limit that a connection would apply. */
export function travelled(what: string, service: string, body: unknown): Json {
  const text = JSON.stringify(body) ?? "null";
  // UTF-8 takes at most three bytes per UTF-16 unit, so most strings need no counting.
  if (text.length * 3 > FRAME_BYTES && utf8Bytes(text) > FRAME_BYTES) {
    const reason = `${what} "${service}" is over the limit of ${FRAME_BYTES} bytes`;
    throw new ClusterError("TOO_LARGE", reason);
  }
  return JSON.parse(text) as Json;
}

/** One in-process call. It reports its outcome once, to its caller and its follower. */
export class LocalCall {
  readonly reply: Promise<Json>;
  readonly timeoutMs: Millis;
  readonly deadline: Millis;
  readonly fate: IncomingCall;
  /** Stops listening to the caller's signal. */
  release?: () => void;
  readonly #clock: Clock;
  readonly #request: OutgoingRequest;
  /** Updates the service's counters. */
  readonly #incoming: IncomingCall;
  readonly #sentAt: Millis;
  readonly #outcome = Promise.withResolvers<Json>();

  constructor(request: OutgoingRequest, clock: Clock) {
    const { service, timeoutMs = CALL_TIMEOUT_MS } = request;
    const now = clock.now();
    this.reply = this.#outcome.promise;
    this.timeoutMs = timeoutMs;
    this.deadline = now + timeoutMs;
    this.#clock = clock;
    this.#request = request;
    this.#incoming = new IncomingCall(0, service, 0, timeoutMs);
    // A client's call that is routed to this node is counted once, as the client's.
    this.fate = request.fate instanceof IncomingCall ? request.fate : this.#incoming;
    this.#sentAt = now;
  }

  set context(context: CallContext) {
    this.fate.context ??= context;
  }

  /** Records that the handler was called. */
  begin(): void {
    this.fate.begin();
  }

  #reportFate(): void {
    const { fate } = this.#request;
    if (fate !== undefined) fate.isUnstarted = this.fate.isUnstarted;
  }

  answer(reply: Json): void {
    this.#reportFate();
    this.#incoming.end(this.#clock);
    this.#request.follower?.answered(this.#sentAt);
    this.#outcome.resolve(reply);
  }

  forward(forward: Forward, follow: FollowForward): void {
    this.#reportFate();
    endHere(this.fate, this.#clock);
    this.#request.follower?.answered(this.#sentAt);
    settleWith(this.#outcome, follow(this.#request, forward, this.deadline));
  }

  /** Fails the call, unless its follower retries it. */
  fail(thrown: unknown, isAnswered: boolean): void {
    const { service, follower } = this.#request;
    const error = failureOf(`Service "${service}"`, thrown);
    this.#reportFate();
    this.#incoming.end(this.#clock, error.code, error.message);
    if (follower === undefined) return this.#outcome.reject(error);
    const { deadline, fate: { isUnstarted } } = this;
    const failure = { error, isUnstarted, isAnswered, sentAt: this.#sentAt, deadline };
    settleWith(this.#outcome, follower.failed({ ...this.#request, follower }, failure));
  }
}
