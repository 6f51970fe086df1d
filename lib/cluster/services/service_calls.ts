import {
  CALL_TIMEOUT_MS,
  ClusterError,
  isInteger,
  type Json,
  type Millis,
  parsedJson,
  RequestYielder,
} from "../../base/core/mod.ts";
import {
  type CallContext,
  type CallFate,
  type CallOptions,
  type CallRequest,
  checkCall,
  checkForwards,
  type ClientCallOptions,
  endHere,
  Forward,
  inheritedTracestate,
  type InternalCallOptions,
  isClusterService,
  isHandoff,
  isSystemService,
  lateForward,
  type OutgoingRequest,
  PUBLISH_SERVICE,
  type Rpc,
  type ServedCall,
  type ServiceChooser,
  type ServiceHandler,
  SUBSCRIBE_SERVICE,
  timedOut,
  tracestateOf,
} from "../../base/rpc/mod.ts";
import type { MembershipService } from "../membership/mod.ts";
import type { PeerPool } from "../../base/transport/mod.ts";
import { type CalledStats, failureOf } from "../../base/wire/mod.ts";
import { CallSender } from "./call_sender.ts";
import type { CalledService } from "./called_service.ts";
import { CalledServices } from "./called_services.ts";
import { MemberChooser, type ServiceNode } from "./member_chooser.ts";
import type { PoliciesByService } from "./policies.ts";
import type { Route } from "./routing/mod.ts";
import { ServiceRoutes } from "./service_routes.ts";

const NO_OPTIONS: CallOptions = {};

/** A stream or transaction cannot outlive its caller, and the caller's node follows a forward. */
function mayHandOff(
  service: string,
  call: Pick<InternalCallOptions, "meta" | "pipe" | "tx" | "forwards">,
): boolean {
  return isHandoff(call) && call.pipe === undefined && !call.tx && call.forwards === undefined &&
    !isSystemService(service);
}

/** Routes calls by service name: this node's own, and those that it proxies for clients. */
export class ServiceCalls implements ServiceChooser {
  readonly #node: ServiceNode;
  readonly #membership: Pick<MembershipService, "directory" | "onChange">;
  readonly #rpc: Rpc;
  readonly #members: MemberChooser;
  readonly #sender: CallSender;
  readonly #yielder: RequestYielder;
  readonly #routes: ServiceRoutes;
  readonly #called: CalledServices;

  /** Follows membership changes. */
  constructor(
    node: ServiceNode,
    membership: Pick<MembershipService, "directory" | "onChange">,
    peers: PeerPool,
    rpc: Rpc,
  ) {
    this.#node = node;
    this.#membership = membership;
    this.#rpc = rpc;
    this.#members = new MemberChooser(node, membership, peers, rpc.registry);
    this.#sender = new CallSender(node, peers, rpc);
    this.#yielder = new RequestYielder(node.ports.clock);
    this.#routes = new ServiceRoutes(node.ports.random);
    this.#called = new CalledServices(node, membership, this.#members, this.#sender, this.#routes);
  }

  /** Applies new policies. */
  follow(policies: PoliciesByService): void {
    this.#routes.policies = policies;
    this.#called.applyPolicies();
  }

  /** Applies new routes. */
  followRoutes(routes: ReadonlyMap<string, Route>): void {
    this.#routes.replace(routes);
    this.#called.applyPolicies();
  }

  /** See `ServiceRoutes.awaitLoad`. */
  awaitRoutes(loaded: Promise<void>, routed?: readonly string[]): void {
    this.#routes.awaitLoad(loaded, routed);
  }

  /**
   * How many calls of a service may be in flight to this node's `slots` without being routed: those
   * that routing would keep here too, and would not repeat.
   */
  localCallsOf(service: string, slots: number): number {
    if (this.#routes.mayHave(service)) return 0;
    const { breakers, streaks, policy } = this.#called.get(service);
    const { idempotent, balance = "least" } = policy;
    if (idempotent === true || !breakers.areClosed) return 0;
    if (this.#members.offering(service).length === 1) return Infinity;
    return balance === "least" && !streaks.isFailing(this.#node.id) ? slots : 0;
  }

  readsBody(service: string): boolean {
    return this.#routes.readsBody(service);
  }

  /** See `Node.call`. */
  call(service: string, body: Json = null, options: CallOptions = NO_OPTIONS): Promise<Json> {
    const { tracer } = this.#rpc.registry;
    const given = options.traceparent;
    const traceparent = tracer === undefined ? given || undefined : tracer.begin(service, given);
    return this.#yielder.take(() => this.#begin(service, body, options, traceparent));
  }

  #begin(
    service: string,
    body: Json,
    options: InternalCallOptions,
    traceparent: string | undefined,
  ): Promise<Json> {
    const { middleware } = this.#rpc.registry;
    if (middleware.isEmpty || isClusterService(service)) {
      return this.#call(service, body, options, traceparent);
    }
    body = parsedJson(body);
    if (options.carried !== undefined) options = { ...options, carried: undefined };
    const attempt = (next: CallRequest, given: InternalCallOptions = next.options) =>
      this.#call(next.service, next.body, given, given.traceparent || traceparent);
    const { fate } = options;
    if (fate === undefined) return middleware.call({ service, body, options }, attempt);
    // Middleware may fail while attempts run or are yet to come. So a call counts as unstarted only
    // if all of its attempts were refused, and it fails with that refusal.
    let unrefused = 0;
    let refusal: unknown;
    return middleware.call({ service, body, options }, (next) => {
      const own = { isUnstarted: true };
      unrefused++;
      return attempt(next, { ...next.options, fate: own }).catch((error) => {
        if (own.isUnstarted) [unrefused, refusal] = [unrefused - 1, error];
        throw error;
      });
    }).catch((error) => {
      fate.isUnstarted = unrefused === 0 && error === refusal;
      throw error;
    });
  }

  #call(
    service: string,
    body: Json,
    options: InternalCallOptions,
    traceparent: string | undefined,
  ): Promise<Json> {
    if (this.#routes.loading !== undefined && !isClusterService(service)) {
      return this.#routes.loading.then(() => this.#call(service, body, options, traceparent));
    }
    try {
      const variant = this.#routes.variantFor(service, body, options, options.tx);
      const isHandedOff = mayHandOff(service, options);
      if (!isHandedOff && !this.#mustFollow(variant, options.caller, options)) {
        return this.#send(variant, body, options, traceparent);
      }
      checkCall(variant, options);
      this.#members.checkOffered(variant);
      const attempt = async (own: InternalCallOptions) =>
        await this.#send(variant, body, own, traceparent);
      const { handoffs } = this.#rpc;
      if (isHandedOff) return handoffs.take(variant, body, options, attempt);
      const send = (timeoutMs: Millis) => attempt({ ...options, timeoutMs });
      return handoffs.follow(variant, options, options.timeoutMs ?? CALL_TIMEOUT_MS, send);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** A transaction never waits for handed-off calls, since it may hold the slot that they need. */
  #mustFollow(
    service: string,
    caller: object | undefined,
    { tx, pipe }: Pick<InternalCallOptions, "tx" | "pipe">,
  ): boolean {
    return !tx && pipe === undefined && this.#rpc.handoffs.holdsBack(service, caller);
  }

  #send(
    service: string,
    body: Json,
    options: InternalCallOptions,
    traceparent: string | undefined,
  ): Promise<Json> {
    const { tx, node = this.#fallback(service, tx), timeoutMs, signal, key, idempotent, trace } =
      options;
    const { pipe, forwards, principal, rights, meta, carried } = options;
    // After a forward, a refusal must not hide that a handler has run.
    const fate = options.fate?.isUnstarted === true ? options.fate : undefined;
    const tracestate = tracestateOf(options.traceparent, options.tracestate);
    checkCall(service, options);
    if (pipe !== undefined) {
      pipe.watchIdle(this.#node.ports.clock, service);
      this.#rpc.registry.streams.add(pipe);
    }
    if (node !== undefined) {
      const member = this.#membership.directory.find(node).id;
      const limitMs = timeoutMs ?? this.#routes.policyOf(service)?.timeoutMs;
      const timed = {
        service,
        body,
        timeoutMs: limitMs,
        signal,
        trace,
        traceparent,
        tracestate,
        inbox: options.inbox,
        meta,
        fate,
        pipe,
        principal,
        rights,
        tx,
        carried,
      };
      return this.#sender.sendTo(member, timed);
    }
    const called = this.#called.get(service);
    const member = this.#members.first(called, key);
    const follower = member === undefined ? undefined : called.at(member);
    const limitMs = timeoutMs ?? called.policy.timeoutMs;
    const request = {
      service,
      body,
      timeoutMs: limitMs,
      signal,
      key,
      idempotent,
      trace,
      traceparent,
      tracestate,
      follower,
      pipe,
      forwards,
      inbox: options.inbox,
      meta,
      fate,
      principal,
      rights,
      tx,
      carried,
    };
    return member === undefined
      ? this.#called.whenOffered(called, request)
      : this.#sender.send(called, member, request);
  }

  /** Follows a forward. The next call has no `fate`, so no error claims that nothing started. */
  async forward(request: OutgoingRequest, forward: Forward, deadline: Millis): Promise<Json> {
    const { service, body, principal = request.principal } = forward;
    // Forwards that are handed off count in `meta`, and a cycle may have both kinds.
    const counted = request.meta?.["forwards"];
    const forwards = (isInteger(counted) ? counted : request.forwards ?? 0) + 1;
    const meta = isInteger(counted) ? { ...forward.meta, forwards } : forward.meta;
    if (request.pipe?.hasBegun === true) throw lateForward(request.service);
    checkForwards(request.service, service, forwards);
    const timeoutMs = Math.floor(deadline - this.#node.ports.clock.now());
    if (timeoutMs <= 0) throw timedOut(service, 0, { name: undefined });
    this.#rpc.forwards++;
    const options = { ...request, node: undefined, timeoutMs, forwards, principal, meta };
    return await this.#call(service, body, options, request.traceparent);
  }

  /** Follows the result of a client's call that was served here, if it is a forward. */
  #orForwarded(
    result: Json | void,
    context: ServedCall,
    fate: CallFate,
    requestOf: () => OutgoingRequest,
  ): ReturnType<ServiceHandler> {
    if (!(result instanceof Forward)) return result;
    endHere(fate, this.#node.ports.clock);
    return this.forward(requestOf(), result, context.deadline);
  }

  callWithin(
    context: CallContext,
    service: string,
    body: Json = null,
    options: CallOptions = NO_OPTIONS,
  ): Promise<Json> {
    const leftMs = Math.ceil(context.deadline - this.#node.ports.clock.now());
    if (leftMs <= 0) return Promise.reject(timedOut(service, 0, undefined));
    const ownMs = options.timeoutMs ?? this.#routes.policyOf(service)?.timeoutMs ??
      CALL_TIMEOUT_MS;
    const { signal, trace = context.trace, traceparent = context.traceparent } = options;
    const { tracestate = inheritedTracestate(context, traceparent) } = options;
    const bounds = {
      timeoutMs: Math.min(ownMs, leftMs),
      signal: signal === undefined ? context.signal : AbortSignal.any([signal, context.signal]),
    };
    // A nested call of an untraced call starts no trace.
    return this.#yielder.take(() =>
      this.#begin(
        service,
        body,
        { ...options, ...bounds, trace, traceparent, tracestate },
        traceparent || undefined,
      )
    );
  }

  serve(
    body: Json,
    context: ServedCall,
    fate: CallFate,
    options: ClientCallOptions,
  ): ReturnType<ServiceHandler> {
    if (this.#routes.loading !== undefined && !isClusterService(context.service)) {
      return this.#routes.loading.then(() => {
        context.signal.throwIfAborted();
        return this.serve(body, context, fate, options);
      });
    }
    if (mayHandOff(context.service, context)) return this.#handOff(body, context, fate, options);
    context.service = this.#routes.variantFor(context.service, body, options, context.tx);
    const { service, connection: caller, meta } = context;
    if (!this.#mustFollow(service, caller, context)) {
      return this.#serveVariant(body, context, fate, options);
    }
    return this.#rpc.handoffs.follow(
      service,
      { caller, meta, signal: context.signal },
      Math.ceil(context.deadline - this.#node.ports.clock.now()),
      () => this.#serveVariant(body, context, fate, options),
    );
  }

  #serveVariant(
    body: Json,
    context: ServedCall,
    fate: CallFate,
    options: ClientCallOptions,
  ): ReturnType<ServiceHandler> {
    const { service, trace, principal, pipe, tx } = context;
    pipe?.watchIdle(this.#node.ports.clock, service);
    const { node = this.#fallback(service, tx), key, idempotent, hasTimeout } = options;
    const leftMs = Math.max(1, Math.ceil(context.deadline - this.#node.ports.clock.now()));
    if (node !== undefined) {
      const member = this.#membership.directory.find(node).id;
      const named = (): OutgoingRequest => ({
        ...{ service, body, timeoutMs: leftMs, signal: context.signal, trace, principal },
        traceparent: context.traceparent,
        tracestate: context.tracestate,
        inbox: context.client,
        meta: context.meta,
        fate,
        pipe,
        tx,
        carried: context.carried,
      });
      if (member !== this.#node.id) {
        return this.#pass(context, () => this.#sender.passOn(member, named()));
      }
      const result = this.#serveOpen(body, context, fate);
      const follow = (reply: Json | void) => this.#orForwarded(reply, context, fate, named);
      return result instanceof Promise ? result.then(follow) : follow(result);
    }
    // Every member has the system services, so serve it here.
    if (isClusterService(service)) return this.#serveOpen(body, context, fate);
    const called = this.#called.get(service);
    const member = this.#members.first(called, key);
    const { timeoutMs: usualMs = leftMs } = called.policy;
    const timeoutMs = hasTimeout ? leftMs : Math.min(usualMs, leftMs);
    const requestOf = (): OutgoingRequest => ({
      ...{ service, body, timeoutMs, signal: context.signal, key, idempotent, trace, principal },
      traceparent: context.traceparent,
      tracestate: context.tracestate,
      inbox: context.client,
      meta: context.meta,
      fate,
      pipe,
      tx,
      carried: context.carried,
      follower: member === undefined ? undefined : called.at(member),
    });
    if (member === undefined) {
      return this.#pass(context, () => this.#called.whenOffered(called, requestOf()));
    }
    return member === this.#node.id && timeoutMs === leftMs
      ? this.#serveHere(called, body, context, fate, requestOf)
      : this.#pass(context, () => this.#sender.send(called, member, requestOf()));
  }

  /** Makes a client's call as this node's own. */
  #handOff(
    body: Json,
    context: ServedCall,
    fate: CallFate,
    { node, key, idempotent }: ClientCallOptions,
  ): Promise<Json> {
    const { service, signal, trace, traceparent, tracestate, principal } = context;
    const { forwards: _, ...meta } = context.meta ?? {};
    // New calls would use up the time to drain, and then be lost.
    if (this.#rpc.handoffs.isDraining) {
      // With this code, the client tries again until it has moved to another member.
      if (meta["handoff"] === "no-reply") {
        throw new ClusterError("OVERLOADED", "This node is leaving the cluster");
      }
      if (this.#members.offering(service).includes(this.#node.id)) {
        this.#rpc.registry.checkOpen(service);
      }
    }
    const inherited = { signal, trace, traceparent, tracestate, principal, inbox: context.client };
    const { connection: caller, carried } = context;
    const options = {
      ...inherited,
      caller,
      carried,
      key,
      idempotent,
      meta,
      fate,
      ...node && { node },
    };
    return this.#call(service, body, options, traceparent);
  }

  /** See `CalledServices.stats`. */
  stats(): CalledStats[] {
    return this.#called.stats();
  }

  /** A withdrawn service still serves its open transactions, and any node can look up where. */
  #fallback(service: string, tx: CallOptions["tx"]): string | undefined {
    // Events stay in order only if they all leave from one node.
    if (service === PUBLISH_SERVICE || service === SUBSCRIBE_SERVICE) return this.#node.id;
    return tx && this.#members.offering(service).length === 0 ? this.#node.id : undefined;
  }

  /** Proxies a client's call, possibly to this node itself. */
  #pass(context: ServedCall, send: () => Promise<Json>): ReturnType<ServiceHandler> {
    const { tracer } = this.#rpc.registry;
    return tracer?.takes(context) === true ? tracer.serve("pass", context, send) : send();
  }

  /** Serves a client's call locally without copying it. A failure may be retried elsewhere. */
  #serveHere(
    called: CalledService,
    body: Json,
    context: ServedCall,
    fate: CallFate,
    requestOf: () => OutgoingRequest,
  ): ReturnType<ServiceHandler> {
    const { breakers, name } = called;
    const follower = called.at(this.#node.id);
    const sentAt = this.#node.ports.clock.now();
    if (!breakers.areClosed) breakers.of(follower.node).sent(sentAt);
    const failed = (thrown: unknown): Promise<Json> => {
      const error = failureOf(`Service "${name}"`, thrown);
      const { isUnstarted } = fate;
      const { deadline, isAbandoned } = context;
      const failure = { error, isUnstarted, isAnswered: !isAbandoned, sentAt, deadline };
      endHere(fate, this.#node.ports.clock, error.code, error.message);
      return follower.failed(requestOf(), failure);
    };
    let result: ReturnType<ServiceHandler>;
    try {
      result = this.#serveOpen(body, context, fate);
    } catch (error) {
      return failed(error);
    }
    if (result instanceof Promise) {
      return result.then((reply) => {
        follower.answered(sentAt);
        return this.#orForwarded(reply, context, fate, requestOf);
      }, failed);
    }
    follower.answered(sentAt);
    return this.#orForwarded(result, context, fate, requestOf);
  }

  /** Serves a client's call, unless this node is leaving. */
  #serveOpen(body: Json, context: ServedCall, fate: CallFate): ReturnType<ServiceHandler> {
    const { registry } = this.#rpc;
    registry.checkOpen(context.service);
    this.#rpc.startPending();
    return registry.serve(body, context, fate);
  }
}
