import {
  type CarriedPaths,
  checkCallback,
  type Clock,
  ClusterError,
  isNonEmptyString,
  type Json,
  type Need,
  parsedJson,
  SERVICE_NAME_CHARACTERS,
  SERVICES_PER_NODE,
  setNewest,
  VERSION,
} from "../core/mod.ts";
import { checkSaysNeeds } from "../transport/mod.ts";
import { type Bulkhead, bulkheadOf } from "./bulkhead.ts";
import { type CallAccess, checkCaller, needsOfCall } from "./call_access.ts";
import {
  type CallFate,
  isClusterService,
  runHandler,
  type ServiceHandler,
  WHOLE_BODY,
} from "./call_context.ts";
import type { CallTracer } from "./call_tracer.ts";
import type {
  HandleOptions,
  QueueingHandler,
  QueueingOptions,
  ServiceLoad,
} from "./handle_options.ts";
import { DENY_ALL, type RpcHooks, type ServiceAccess } from "./hooks.ts";
import { SERVICES_COUNTED } from "./limits.ts";
import type { ServedCall, ServiceChooser } from "./served_call.ts";
import { ServiceCounts } from "./service_counts.ts";
import { StreamCounts } from "../streams/mod.ts";
import { metaIgnored, needsMeta } from "./meta.ts";
import { notTransactional, type ParticipantPool, type TransactionHost } from "./participation.ts";
import { type Interceptor, MiddlewareStack } from "./middleware.ts";

/** A built-in service, which every member has without advertising it. */
export interface SystemService extends CallAccess {
  /** Where a call's large values may arrive as `EncodedJson`, such as `body.value`. */
  readonly carried?: CarriedPaths;
  /** Serves one call. */
  readonly serve: (body: Json, context: ServedCall) => ReturnType<ServiceHandler>;
}

/** System services by their names. */
export type SystemServices = Readonly<Record<string, SystemService>>;

/** A node component, as the registry sees it. */
export interface ServiceProvider {
  /** The component's name. */
  readonly name: string;
  /** The system services that it offers. */
  readonly services?: SystemServices;
}

/** One system service, as it was registered. */
export interface RegisteredService {
  /** The service's name. */
  readonly service: string;
  /** Who may call it. */
  readonly from: SystemService["from"];
  /** The component that serves it. */
  readonly part: string;
}

/** What the registry needs from its node. */
export interface OfferingNode {
  /** Its id, by which it recognizes its own calls. */
  readonly id?: string;
  /** The name may change while the node joins. */
  readonly self: { readonly name: string };
}

/** An application service offered on this node. */
interface OfferedService extends QueueingOptions {
  readonly handler: QueueingHandler;
  readonly counts: ServiceCounts;
  readonly interceptor: Interceptor | undefined;
  readonly bulkhead?: Bulkhead;
}

/** Whether a service is built into every node. */
export function isSystemService(service: string): boolean {
  return service === "echo" || service === "info" || isClusterService(service);
}

/** Throws a `TypeError` unless a value can be the name of a service. */
export function checkServiceName(service: unknown): asserts service is string {
  if (!isNonEmptyString(service, SERVICE_NAME_CHARACTERS) || /[\p{Cc}\s]/u.test(service)) {
    const rule = `1 to ${SERVICE_NAME_CHARACTERS} characters without spaces`;
    throw new TypeError(`Invalid service name "${service}": expected ${rule}`);
  }
}

/** A node's application services and system services. */
export class ServiceRegistry {
  /** See `AccessPolicy.allows`. */
  readonly allows: ServiceAccess["allows"];
  /** See `AccessPolicy.mayVote`. */
  readonly mayVote: ServiceAccess["mayVote"];
  /** See `AccessPolicy.mintToken`. */
  readonly mintToken: ServiceAccess["mintToken"];
  /** The middleware that the application has added. */
  readonly middleware: MiddlewareStack = new MiddlewareStack();
  /** Counts the streams that pass through this node. */
  readonly streams: StreamCounts = new StreamCounts();
  /** The workers of the programs that take calls now, by `ParticipantPool.program`. */
  readonly programPools: Map<string, ParticipantPool> = new Map();
  readonly #node: OfferingNode;
  readonly #clock: Clock;
  readonly #access: ServiceAccess;
  readonly #hooks: RpcHooks;
  readonly #offered = new Map<string, OfferedService>();
  /** Counters of current and withdrawn services, most recently offered last. */
  readonly #counts = new Map<string, ServiceCounts>();
  /** Includes those of withdrawn services that still have queued calls. */
  readonly #bulkheads = new Set<Bulkhead>();
  readonly #system = new Map<string, SystemService>();
  readonly #registered: RegisteredService[] = [];
  readonly #listeners: Array<(names: string[]) => void> = [];
  #batch: { hasChanged: boolean } | undefined;
  /** Which services accept calls: `system` while the node drains, then `none`. */
  #open: "all" | "system" | "none" = "all";

  /** Starts without services. Without `access`, nothing is allowed. */
  constructor(
    node: OfferingNode,
    clock: Clock,
    access: ServiceAccess = DENY_ALL,
    hooks: RpcHooks = {},
  ) {
    this.#node = node;
    this.#clock = clock;
    this.#access = access;
    this.#hooks = hooks;
    this.allows = access.allows;
    this.mayVote = access.mayVote;
    this.mintToken = access.mintToken;
  }

  /** See {@linkcode RpcHooks.chooser}. */
  get chooser(): ServiceChooser | undefined {
    return this.#hooks.chooser;
  }

  /** See {@linkcode RpcHooks.tracer}. */
  get tracer(): CallTracer | undefined {
    return this.#hooks.tracer;
  }

  /** See {@linkcode RpcHooks.transactions}. */
  get transactions(): TransactionHost | undefined {
    return this.#hooks.transactions;
  }

  /**
   * Whether a program on this node will offer a service once it has started, or once it takes over
   * its group from another member.
   */
  isExpected(service: string): boolean {
    return this.#hooks.isExpected?.(service) ?? false;
  }

  /** Whether a program that is starting here, or moving to its standby, will offer a service. */
  isStarting(service: string): boolean {
    return this.#hooks.isStarting?.(service) ?? false;
  }

  /** The names of the application services offered here. */
  get names(): string[] {
    return this.#open === "all" ? [...this.#offered.keys()] : [];
  }

  /** Whether an application service is registered here, even if the node is draining. */
  has(service: string): boolean {
    return this.#offered.has(service);
  }

  /** Whether local calls to a service need no copy: see `QueueingOptions.isCopying`. */
  isCopying(service: string): boolean {
    const offered = this.#offered.get(service);
    return offered?.isCopying === true && !this.#isWrapped(offered);
  }

  /** Forgets a service's cached replies. */
  invalidate(service: string): void {
    this.#offered.get(service)?.interceptor?.invalidate();
  }

  /** Whether a call to a local service would start at once. */
  isFree(service: string): boolean {
    return this.#offered.get(service)?.isFree?.() ?? true;
  }

  /** A local service's running and queued calls; 0 if it does not report its load. */
  loadOf(service: string): number {
    const load = this.#offered.get(service)?.load?.();
    return load === undefined ? 0 : load.running + load.waiting;
  }

  /** How many calls of that service can run here at once; `undefined` if any number. */
  slotsOf(service: string): number | undefined {
    return this.#offered.get(service)?.slots?.();
  }

  /** The pool that serves a service's calls in transactions. */
  participantsOf(service: string): ParticipantPool | undefined {
    const participants = this.#offered.get(service)?.participants;
    return typeof participants === "function" ? participants() : participants;
  }

  /** Takes a slot of an in-process handler, and returns the function that frees it. */
  occupy(service: string, context: ServedCall): Promise<() => void> {
    return this.#offered.get(service)?.bulkhead?.occupy(context) ?? Promise.resolve(() => {});
  }

  /** Calls `listener` with the service names whenever they change. */
  onChange(listener: (names: string[]) => void): void {
    this.#listeners.push(listener);
  }

  /**
   * Registers a component's system services.
   *
   * @throws {TypeError} for a duplicate name, or a service that clients may call without `needs`.
   */
  register(part: ServiceProvider): void {
    for (const [service, declared] of Object.entries(part.services ?? {})) {
      if (this.#system.has(service)) {
        const other = this.#registered.find((each) => each.service === service)?.part;
        throw new TypeError(`Both ${other} and ${part.name} declare the service "${service}"`);
      }
      checkSaysNeeds(`The service "${service}" of ${part.name}`, declared.from, declared.needs);
      this.#system.set(service, declared);
      this.#registered.push({ service, from: declared.from, part: part.name });
    }
  }

  /** The system services, in order of registration. */
  get registered(): readonly RegisteredService[] {
    return this.#registered;
  }

  /**
   * Offers a service, as `Node.handle` does, and returns the function that withdraws it.
   *
   * @throws {TypeError} if the name is invalid or taken here, or the handler is not a function.
   * @throws {RangeError} if the node's tags leave no room to announce it.
   */
  handle(
    service: string,
    handler: QueueingHandler,
    options: HandleOptions & QueueingOptions = {},
  ): () => void {
    checkServiceName(service);
    checkCallback("handler", handler);
    if (isSystemService(service) || this.#offered.has(service)) {
      throw new TypeError(`This node already has a service "${service}"`);
    }
    if (this.#offered.size >= SERVICES_PER_NODE) {
      throw new TypeError(`A node offers at most ${SERVICES_PER_NODE} services`);
    }
    const bulkhead = bulkheadOf(this.#clock, service, handler as ServiceHandler, options);
    const interceptor = this.#hooks.intercept?.(service, options);
    if (bulkhead !== undefined) this.#bulkheads.add(bulkhead);
    const counts = this.#countsOf(service);
    const offered: OfferedService = bulkhead === undefined
      ? { ...options, handler, counts, interceptor }
      : { ...options, ...bulkhead.options, bulkhead, handler: bulkhead.serve, counts, interceptor };
    const withdraw = () => {
      if (this.#offered.get(service) !== offered) return;
      this.#offered.delete(service);
      interceptor?.close();
      if (bulkhead !== undefined) bulkhead.isWithdrawn = true;
      for (const each of this.#bulkheads) if (each.isOver) this.#bulkheads.delete(each);
      this.#changed();
    };
    this.#offered.set(service, offered);
    try {
      this.#changed();
    } catch (error) {
      withdraw();
      throw error;
    }
    return withdraw;
  }

  /** Announces the changes that `change` makes as one: each costs time for every service. */
  batch(change: () => void): void {
    const batch = this.#batch = { hasChanged: false };
    try {
      change();
    } finally {
      this.#batch = undefined;
      if (batch.hasChanged) this.#changed();
    }
  }

  /** Withdraws all application services. System services stay available. */
  withdraw(): void {
    const hasOffered = this.names.length > 0;
    this.#open = "system";
    if (hasOffered) this.#changed();
  }

  /** Offers again what was withdrawn. */
  offerAgain(): void {
    this.#open = "all";
    if (this.names.length > 0) this.#changed();
  }

  /** Refuses all further incoming calls. */
  close(): void {
    this.#open = "none";
  }

  /** Stops the bulkheads' timers. */
  stop(): void {
    for (const bulkhead of this.#bulkheads) bulkhead.stop();
  }

  /** The counters and load of each service offered here. */
  *counted(): Generator<[service: string, counts: ServiceCounts, load: ServiceLoad]> {
    for (const [service, { counts, load }] of this.#offered) {
      yield [service, counts, load?.() ?? { running: counts.underWay, waiting: 0 }];
    }
  }

  /** The latest failures of a service, even if it is no longer offered. */
  errorsOf(service: string): ServiceCounts["errors"] {
    return this.#counts.get(service)?.errors ?? [];
  }

  /** Throws `SHUTTING_DOWN` if the node no longer accepts calls to a service. */
  checkOpen(service: string): void {
    if (this.#open === "all" || (this.#open === "system" && isClusterService(service))) return;
    throw new ClusterError("SHUTTING_DOWN", `${this.#node.self.name} is leaving the cluster`);
  }

  /**
   * Checks that a client may call a service. A draining node still proxies calls, because its
   * clients may not know yet that it is leaving.
   *
   * @throws {ClusterError} `UNKNOWN_SERVICE` for a system service that is members-only or unknown
   * to this version; `SHUTTING_DOWN` once the node has left.
   */
  checkClient(service: string): void {
    if (this.#open === "none") this.checkOpen(service);
    const system = this.#system.get(service);
    if (!isClusterService(service) || system?.from === "anyone") return;
    throw new ClusterError(
      "UNKNOWN_SERVICE",
      system === undefined
        ? `${this.#node.self.name}, running version ${VERSION}, has no service "${service}"; a ` +
          "later version may have it"
        : `"${service}" can be called only by members`,
    );
  }

  /** The rights that a call requires in a secured cluster. */
  needsOf(service: string, body: Json): readonly Need[] {
    const system = this.#system.get(service);
    if (system === undefined) return [{ action: "call", name: service }];
    return needsOfCall(system, body);
  }

  /**
   * Where a call's large values may stay encoded. A body that this node will read is left to the
   * connection, which parses it within its time budget.
   */
  carriedBy(service: string): CarriedPaths | undefined {
    if (isSystemService(service)) return this.#system.get(service)?.carried;
    const offered = this.#offered.get(service);
    const isRead = offered !== undefined &&
      (offered.isRelaying !== true || this.#isWrapped(offered));
    return isRead || this.chooser?.readsBody?.(service) ? undefined : WHOLE_BODY;
  }

  /** Who may call a service. `voter` is enforced only in a secured cluster. */
  callersOf(service: string): SystemService["from"] {
    return this.#system.get(service)?.from ?? "anyone";
  }

  /**
   * Serves a call locally, and records in `fate` when it starts.
   *
   * @throws {ClusterError} `UNKNOWN_SERVICE`, or the handler's error.
   */
  serve(body: Json, context: ServedCall, fate: CallFate): ReturnType<ServiceHandler> {
    const { tracer } = this.#hooks;
    return tracer?.takes(context) === true
      ? this.#serveTraced(tracer, body, context, fate)
      : this.#serve(body, context, fate);
  }

  // A separate method, because the closure would slow down untraced calls too.
  #serveTraced(
    tracer: CallTracer,
    body: Json,
    context: ServedCall,
    fate: CallFate,
  ): ReturnType<ServiceHandler> {
    return tracer.serve("serve", context, () => this.#serve(body, context, fate));
  }

  #serve(body: Json, context: ServedCall, fate: CallFate): ReturnType<ServiceHandler> {
    const offered = this.#offered.get(context.service);
    return offered !== undefined && this.#isWrapped(offered)
      ? this.#serveWrapped(offered, body, context, fate)
      : this.#run(offered, body, context, fate);
  }

  #isWrapped({ interceptor }: OfferedService): boolean {
    return interceptor !== undefined || !this.middleware.isEmpty;
  }

  #serveWrapped(
    offered: OfferedService,
    given: Json,
    context: ServedCall,
    fate: CallFate,
  ): Promise<Json> {
    fate.counts = offered.counts;
    context.carried = undefined;
    let isPassedOn = false;
    return this.middleware.handle(parsedJson(given), context, (body) => {
      const run = async (): Promise<Json> => {
        // Its caller may have been told that it never started.
        if (context.isAbandoned) throw context.signal.reason;
        isPassedOn = true;
        // The service may have been withdrawn or replaced meanwhile.
        return await this.#run(this.#offered.get(context.service), body, context, fate) ?? null;
      };
      return offered.interceptor?.serve(body, context, run) ?? run();
    }).catch((error) => {
      // A rejection is the service's answer. A queue would offer an unstarted job forever.
      if (!isPassedOn && !context.isAbandoned) fate.isUnstarted = false;
      throw error;
    });
  }

  #run(
    offered: OfferedService | undefined,
    body: Json,
    context: ServedCall,
    fate: CallFate,
  ): ReturnType<ServiceHandler> {
    const { service } = context;
    if (context.tx !== undefined && !isSystemService(service)) {
      if (this.transactions === undefined) throw notTransactional(service);
      fate.counts = offered?.counts;
      return this.transactions.serve(body, context, fate);
    }
    if (offered === undefined) return this.#serveSystem(body, context, fate);
    fate.counts = offered.counts;
    if (offered.isQueueing === true) return offered.handler(body, context, fate);
    fate.isUnstarted = false;
    return runHandler(offered.handler as ServiceHandler, body, context);
  }

  #serveSystem(body: Json, context: ServedCall, fate: CallFate): ReturnType<ServiceHandler> {
    const declared = this.#system.get(context.service);
    if (declared === undefined) {
      throw new ClusterError(
        "UNKNOWN_SERVICE",
        `${this.#node.self.name} offers no service "${context.service}"`,
      );
    }
    if (needsMeta(context)) throw metaIgnored(context.service);
    fate.isUnstarted = false;
    if (this.#access.isSecured) checkCaller(declared, body, context, this.#node.id);
    return declared.serve(body, context);
  }

  /** A restarted program continues with its earlier counters. */
  #countsOf(service: string): ServiceCounts {
    const counts = this.#counts.get(service) ?? new ServiceCounts();
    setNewest(this.#counts, service, counts, SERVICES_COUNTED);
    return counts;
  }

  #changed(): void {
    if (this.#batch !== undefined) return void (this.#batch.hasChanged = true);
    const { names } = this;
    for (const listener of this.#listeners) listener(names);
  }
}
