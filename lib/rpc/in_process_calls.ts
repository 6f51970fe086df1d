import {
  CALL_TIMEOUT_MS,
  type Clock,
  ClusterError,
  FRAME_BYTES,
  type Json,
  type Millis,
  type NodeId,
  onAbort,
  RenewedMap,
  utf8Bytes,
} from "../core/mod.ts";
import {
  type CallContext,
  type CallFate,
  checkBody,
  isClusterService,
  unsendable,
} from "./call_context.ts";
import type { CallsUnderWay } from "./calls_under_way.ts";
import { DeadlineSweep, type Swept } from "./deadline_sweep.ts";
import {
  cancelled,
  type FollowForward,
  type OutgoingRequest,
  settleWith,
  timedOut,
} from "./outgoing_call.ts";
import { ServedCall } from "./served_call.ts";
import type { ServiceRegistry } from "./service_registry.ts";
import { failureOf } from "../wire/mod.ts";
import { endHere, IncomingCall } from "./incoming_call.ts";
import { Forward } from "./forward.ts";

/**
 * A node's calls of itself, as if it were elsewhere: the body and the result pass through JSON,
 * errors become cluster errors, and deadline and cancellation hold.
 */
export class InProcessCalls implements Swept {
  /** Makes the next call when a handler forwards. */
  followForward: FollowForward | undefined;
  readonly #clock: Clock;
  readonly #self: NodeId;
  readonly #registry: ServiceRegistry;
  readonly #underWay: CallsUnderWay;
  /** Those whose handler runs. */
  readonly #running = new RenewedMap<ServedCall, LocalCall>();
  readonly #sweep: DeadlineSweep<InProcessCalls>;

  constructor(clock: Clock, self: NodeId, registry: ServiceRegistry, underWay: CallsUnderWay) {
    this.#clock = clock;
    this.#self = self;
    this.#registry = registry;
    this.#underWay = underWay;
    this.#sweep = new DeadlineSweep(clock, (_calls, now) => this.#expire(now));
  }

  get size(): number {
    return this.#running.size;
  }

  /** Those of services that people and programs offer: others serve the node itself. */
  get ofPrograms(): ServedCall[] {
    return [...this.#running.keys()].filter(({ service }) => !isClusterService(service));
  }

  /** Gives up all that people and programs made. */
  abandon(reason: ClusterError): void {
    for (const context of this.ofPrograms) this.#abandon(context, reason);
  }

  /** Sets no more timers. */
  stop(): void {
    this.#sweep.stop();
  }

  /** Calls a service of this node. */
  call(request: OutgoingRequest): Promise<Json> {
    const { service, signal, trace } = request;
    const call = new LocalCall(request, this.#clock);
    try {
      if (signal?.aborted) throw cancelled(service, signal, false);
      const pass = this.#registry.isCopying(service) ? checked : travelled;
      const body = pass("The body for", service, request.body);
      const { chooser } = this.#registry;
      const context = new ServedCall(service, this.#self, call.deadline, body, trace, chooser);
      context.principal = request.principal;
      context.traceparent = request.traceparent;
      context.tracestate = request.tracestate;
      context.client = request.inbox;
      context.pipe = request.pipe;
      context.tx = request.tx ?? undefined;
      call.context = context;
      if (signal !== undefined) this.#onAbort(call, context, signal);
      this.#running.set(context, call);
      this.#sweep.watch(this, call.deadline);
      void this.#serve(call, context, body, pass);
    } catch (error) {
      call.fail(unsendable(service, error), false);
    }
    return call.reply;
  }

  async #serve(call: LocalCall, context: ServedCall, body: Json, pass: Pass): Promise<void> {
    const { service } = context;
    let reply: Json | Forward | undefined;
    let failure: { readonly thrown: unknown } | undefined;
    try {
      // A handler runs behind the turn of its caller, as one of another node does.
      await undefined;
      // A caller that was told that nothing had begun may have it done elsewhere by now.
      if (context.isAbandoned) return;
      const result = this.#registry.serve(body, context, call.fate);
      call.begin();
      const value = await result;
      reply = value instanceof Forward ? value : pass("The reply of", service, value);
    } catch (thrown) {
      failure = { thrown };
    }
    if (!this.#finish(context)) return;
    if (reply instanceof Forward) call.forward(reply, this.followForward as FollowForward);
    else if (failure === undefined) call.answer(reply as Json);
    else call.fail(failure.thrown, true);
  }

  #onAbort(call: LocalCall, context: ServedCall, signal: AbortSignal): void {
    const cancel = () =>
      this.#abandon(context, cancelled(context.service, signal, !call.fate.isUnstarted));
    call.release = onAbort(signal, cancel);
  }

  /** Nobody waits for a call any more. */
  #abandon(context: ServedCall, reason: ClusterError): void {
    const call = this.#running.get(context);
    if (call === undefined) return;
    this.#finish(context);
    context.abandon(reason);
    call.fail(reason, false);
  }

  /** A call is over; says whether somebody had waited for it until now. */
  #finish(context: ServedCall): boolean {
    this.#running.get(context)?.release?.();
    this.#underWay.over(context);
    return this.#running.delete(context);
  }

  #expire(now: Millis): Millis {
    let earliest = Infinity;
    for (const [context, { deadline, timeoutMs, fate: { isUnstarted } }] of this.#running) {
      if (deadline > now) earliest = Math.min(earliest, deadline);
      else {
        const sentTo = isUnstarted ? undefined : { name: undefined };
        this.#abandon(context, timedOut(context.service, timeoutMs, sentTo));
      }
    }
    return earliest;
  }
}

/** What becomes of a body on its way. */
type Pass = (what: string, service: string, body: unknown) => Json;

/** A body of which nobody here keeps a part. */
function checked(what: string, service: string, body: unknown): Json {
  checkBody(what, service, body);
  return (body ?? null) as Json;
}

/** A body as it would arrive: what a link would refuse is refused here too. */
function travelled(what: string, service: string, body: unknown): Json {
  checkBody(what, service, body);
  const text = JSON.stringify(body) ?? "null";
  // No text has more bytes than three times its units: most need no counting.
  if (text.length * 3 > FRAME_BYTES && utf8Bytes(text) > FRAME_BYTES) {
    const reason = `${what} "${service}" is over the limit of ${FRAME_BYTES} bytes`;
    throw new ClusterError("TOO_LARGE", reason);
  }
  return JSON.parse(text) as Json;
}

/** A call that a node makes of itself: its caller and its follower hear of its end once. */
export class LocalCall {
  /** What its caller gets. */
  readonly reply: Promise<Json>;
  /** How long the caller waits. */
  readonly timeoutMs: Millis;
  /** When it gives up. */
  readonly deadline: Millis;
  /** Whether the handler has begun. */
  readonly fate: CallFate;
  /** Stops listening to the caller's signal. */
  release?: () => void;
  readonly #clock: Clock;
  readonly #request: OutgoingRequest;
  /** What is counted of it. */
  readonly #incoming: IncomingCall;
  readonly #sentAt: Millis;
  readonly #outcome = Promise.withResolvers<Json>();

  /** It begins now. */
  constructor(request: OutgoingRequest, clock: Clock) {
    const { service, timeoutMs = CALL_TIMEOUT_MS } = request;
    const now = clock.now();
    this.reply = this.#outcome.promise;
    this.timeoutMs = timeoutMs;
    this.deadline = now + timeoutMs;
    this.#clock = clock;
    this.#request = request;
    this.#incoming = new IncomingCall(0, service, 0, timeoutMs);
    // A client's call that is passed on to this node itself is counted as the client's.
    this.fate = request.fate ?? this.#incoming;
    this.#sentAt = now;
  }

  /** What its handler is going to see of it. */
  set context(context: CallContext) {
    if (this.fate instanceof IncomingCall) this.fate.context ??= context;
  }

  /** Its handler was called. */
  begin(): void {
    if (this.fate instanceof IncomingCall) this.fate.begin();
  }

  /** The handler gave that. */
  answer(reply: Json): void {
    this.#incoming.end(this.#clock);
    this.#request.follower?.answered(this.#sentAt);
    this.#outcome.resolve(reply);
  }

  /** The handler has forwarded the call. */
  forward(forward: Forward, follow: FollowForward): void {
    endHere(this.fate, this.#clock);
    this.#request.follower?.answered(this.#sentAt);
    settleWith(this.#outcome, follow(this.#request, forward, this.deadline));
  }

  /** There is no answer: its follower may give another. */
  fail(thrown: unknown, isAnswered: boolean): void {
    const { service, follower } = this.#request;
    const error = failureOf(`Service "${service}"`, thrown);
    this.#incoming.end(this.#clock, error.code, error.message);
    if (follower === undefined) return this.#outcome.reject(error);
    const { deadline, fate: { isUnstarted } } = this;
    const failure = { error, isUnstarted, isAnswered, sentAt: this.#sentAt, deadline };
    settleWith(this.#outcome, follower.failed({ ...this.#request, follower }, failure));
  }
}
