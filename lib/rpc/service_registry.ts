import {
  checkCallback,
  type Clock,
  ClusterError,
  isMetadataInBounds,
  isNonEmptyString,
  type Json,
  METADATA_BYTES,
  type Need,
  NO_NEEDS,
  SERVICE_NAME_CHARACTERS,
  SERVICES_PER_NODE,
  VERSION,
} from "../core/mod.ts";
import { checkSaysNeeds } from "../transport/mod.ts";
import { type Bulkhead, bulkheadOf } from "./bulkhead.ts";
import {
  type CallFate,
  isClusterService,
  resultOfHandler,
  type ServiceHandler,
} from "./call_context.ts";
import type { CallTracer } from "./call_tracer.ts";
import type {
  HandleOptions,
  QueueingHandler,
  QueueingOptions,
  ServiceLoad,
} from "./handle_options.ts";
import { SERVICES_COUNTED } from "./limits.ts";
import type { ServedCall, ServiceChooser } from "./served_call.ts";
import { ServiceCounts } from "./service_counts.ts";
import { StreamCounts } from "../streams/mod.ts";
import { notTransactional, type ParticipantPool, type TransactionHost } from "./participation.ts";
import { type Interceptor, MiddlewareStack, type ServiceFeatures } from "./middleware.ts";

/** A service of the cluster itself, which every member has without offering it. */
export interface SystemService {
  /** Who may call it: to others it is unknown. */
  readonly from: "member" | "voter" | "anyone";
  /**
   * What a call takes of a program that uses a secured cluster, and whether it operates that: then
   * no member without a vote calls it. Has to be said of what programs may call.
   */
  readonly needs?: (body: Json) => readonly Need[];
  /** Serves one call. */
  readonly serve: (body: Json, context: ServedCall) => ReturnType<ServiceHandler>;
}

/** System services by their names. */
export type SystemServices = Readonly<Record<string, SystemService>>;

/** What the registry knows of a part. */
export interface ServiceProvider {
  /** What the part is called. */
  readonly name: string;
  /** The system services that it offers. */
  readonly services?: SystemServices;
}

/** One system service, as it was registered. */
export interface RegisteredService {
  /** What it is called by. */
  readonly service: string;
  /** Who may call it. */
  readonly from: SystemService["from"];
  /** The part that serves it. */
  readonly part: string;
}

/** Who offers services: what a registry needs of its node. */
export interface OfferingNode {
  /** Its name may change while it finds its place. */
  readonly self: { readonly name: string };
}

/** A service that a program offers here. */
interface OfferedService extends QueueingOptions {
  readonly handler: QueueingHandler;
  readonly counts: ServiceCounts;
  readonly interceptor: Interceptor | undefined;
  readonly bulkhead?: Bulkhead;
}

/** Whether every node has that service, under that name. */
export function isSystemService(service: string): boolean {
  return service === "echo" || service === "info" || isClusterService(service);
}

/** The services that a node has: those that programs offer, and those of its own parts. */
export class ServiceRegistry {
  /** Chooses who serves what clients and handlers call; without it this node serves it. */
  chooser: ServiceChooser | undefined;
  /**
   * Whether a principal that is not connected has a right now, for work that runs on its behalf.
   * Security sets it; only members with a replica of the state can tell.
   */
  allows: (principal: string, need: Need) => boolean = () => true;
  /** Records traces of calls, where the node does. */
  tracer: CallTracer | undefined;
  /** Serves the calls that are in a transaction. */
  transactions: TransactionHost | undefined;
  /** What the node's program has wrapped around calls. */
  readonly middleware: MiddlewareStack = new MiddlewareStack();
  /** Sets up a service's features, or throws a `TypeError`; set by the part that has them. */
  intercept: ((service: string, features: ServiceFeatures) => Interceptor | undefined) | undefined;
  /** Counts the streams that pass through this node. */
  readonly streams: StreamCounts = new StreamCounts();
  readonly #node: OfferingNode;
  readonly #tags: Readonly<Record<string, string>>;
  readonly #clock: Clock;
  readonly #offered = new Map<string, OfferedService>();
  /** What was counted of services that were offered once, the latest last. */
  readonly #counts = new Map<string, ServiceCounts>();
  /** Those of services that are offered, or were while calls still waited. */
  readonly #bulkheads = new Set<Bulkhead>();
  readonly #system = new Map<string, SystemService>();
  readonly #registered: RegisteredService[] = [];
  readonly #listeners: Array<(names: string[]) => void> = [];
  /** What is served: everything; while the node leaves, the cluster's services; then nothing. */
  #open: "all" | "system" | "none" = "all";

  /**
   * Offers nothing yet.
   *
   * @param tags what the node says of itself beside its services: both have one limit.
   */
  constructor(node: OfferingNode, tags: Readonly<Record<string, string>>, clock: Clock) {
    this.#node = node;
    this.#tags = tags;
    this.#clock = clock;
  }

  /**
   * Whether a program of this node would offer a service, and waits for something: its start, or
   * its group, which another member has. Set by who runs the programs.
   */
  isExpected: (service: string) => boolean = () => false;
  /** Whether a program of this node starts, and will offer a service in a moment. Set likewise. */
  isStarting: (service: string) => boolean = () => false;

  /** The names of the services that programs offer here. */
  get names(): string[] {
    return this.#open === "all" ? [...this.#offered.keys()] : [];
  }

  /** Whether a program offers that service here, even if it is withdrawn while the node leaves. */
  has(service: string): boolean {
    return this.#offered.has(service);
  }

  /** Whether what serves that service here copies what it is given. */
  isCopying(service: string): boolean {
    const offered = this.#offered.get(service);
    return offered?.isCopying === true && !this.#isWrapped(offered);
  }

  /** Forgets a service's cached replies. */
  invalidate(service: string): void {
    this.#offered.get(service)?.interceptor?.invalidate();
  }

  /** Whether a call of that service, which is offered here, would be started at once. */
  isFree(service: string): boolean {
    return this.#offered.get(service)?.isFree?.() ?? true;
  }

  /** How many calls of that service run or wait here, as far as it says so. */
  loadOf(service: string): number {
    const load = this.#offered.get(service)?.load?.();
    return load === undefined ? 0 : load.running + load.waiting;
  }

  /** How many calls of that service can run here at once; `undefined` if any number. */
  slotsOf(service: string): number | undefined {
    return this.#offered.get(service)?.slots?.();
  }

  /** Who serves that service's calls in transactions. */
  participantsOf(service: string): ParticipantPool | undefined {
    return this.#offered.get(service)?.participants;
  }

  /** Takes a slot of an in-process handler, and returns the function that frees it. */
  occupy(service: string, context: ServedCall): Promise<() => void> {
    return this.#offered.get(service)?.bulkhead?.occupy(context) ?? Promise.resolve(() => {});
  }

  /** Calls back with the names whenever what programs offer here has changed. */
  onChange(listener: (names: string[]) => void): void {
    this.#listeners.push(listener);
  }

  /**
   * Gives a part the system services that it declares.
   *
   * @throws {TypeError} when another part has one of them already, or when one for programs does
   * not say what it takes.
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

  /** All system services that are registered, in that order. */
  get registered(): readonly RegisteredService[] {
    return this.#registered;
  }

  /**
   * Offers a service, as `Node.handle` does.
   *
   * @param options also what a part that serves by programs of its own says of them.
   * @returns a function that withdraws the service.
   * @throws {TypeError} when the name is not usable, or taken on this node, or the handler is not a
   * function.
   */
  handle(
    service: string,
    handler: QueueingHandler,
    options: HandleOptions & QueueingOptions = {},
  ): () => void {
    if (!isNonEmptyString(service, SERVICE_NAME_CHARACTERS) || /[\p{Cc}\s]/u.test(service)) {
      const rule = `1 to ${SERVICE_NAME_CHARACTERS} characters without spaces`;
      throw new TypeError(`Invalid service name "${service}": expected ${rule}`);
    }
    checkCallback("handler", handler);
    if (isSystemService(service) || this.#offered.has(service)) {
      throw new TypeError(`This node already has a service "${service}"`);
    }
    if (this.#offered.size >= SERVICES_PER_NODE) {
      throw new TypeError(`A node offers at most ${SERVICES_PER_NODE} services`);
    }
    if (!isMetadataInBounds(this.#tags, [...this.#offered.keys(), service])) {
      throw new RangeError(
        `No room for a service "${service}": the tags and services of a node are at most ` +
          `${METADATA_BYTES} bytes`,
      );
    }
    const bulkhead = bulkheadOf(this.#clock, service, handler as ServiceHandler, options);
    const interceptor = this.intercept?.(service, options);
    if (bulkhead !== undefined) this.#bulkheads.add(bulkhead);
    const counts = this.#countsOf(service);
    const offered: OfferedService = bulkhead === undefined
      ? { ...options, handler, counts, interceptor }
      : { ...options, ...bulkhead.options, bulkhead, handler: bulkhead.serve, counts, interceptor };
    this.#offered.set(service, offered);
    this.#changed();
    return () => {
      if (this.#offered.get(service) !== offered) return;
      this.#offered.delete(service);
      interceptor?.close();
      if (bulkhead !== undefined) bulkhead.isWithdrawn = true;
      for (const each of this.#bulkheads) if (each.isOver) this.#bulkheads.delete(each);
      this.#changed();
    };
  }

  /** Withdraws what programs offer: only what the cluster needs of a member is served on. */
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

  /** Refuses every call of others from now on. */
  close(): void {
    this.#open = "none";
  }

  /** Sets no more timers. */
  stop(): void {
    for (const bulkhead of this.#bulkheads) bulkhead.stop();
  }

  /** What was counted of each service that is offered here, and what it has under way. */
  *counted(): Generator<[service: string, counts: ServiceCounts, load: ServiceLoad]> {
    for (const [service, { counts, load }] of this.#offered) {
      yield [service, counts, load?.() ?? { running: counts.underWay, waiting: 0 }];
    }
  }

  /** The latest failures of a service, even if it is no longer offered. */
  errorsOf(service: string): ServiceCounts["errors"] {
    return this.#counts.get(service)?.errors ?? [];
  }

  /**
   * Checks that others may still call a service, wherever it runs.
   *
   * @throws {ClusterError} `SHUTTING_DOWN` while the node leaves.
   */
  checkOpen(service: string): void {
    if (this.#open === "all" || (this.#open === "system" && isClusterService(service))) return;
    throw new ClusterError("SHUTTING_DOWN", `${this.#node.self.name} is leaving the cluster`);
  }

  /**
   * Checks that clients may call a service, wherever it runs: also of another member through a node
   * that leaves, since they may not have heard that yet.
   *
   * @throws {ClusterError} `UNKNOWN_SERVICE` for what is between members, and for what only later
   * versions have; `SHUTTING_DOWN` when the node is no longer a member.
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

  /** What calling a service takes of a program that uses a secured cluster. */
  needsOf(service: string, body: Json): readonly Need[] {
    const system = this.#system.get(service);
    if (system === undefined) return [{ action: "call", name: service }];
    return system.needs?.(body) ?? NO_NEEDS;
  }

  /** Who may call a service: of a secured cluster, some are for its voters alone. */
  callersOf(service: string): SystemService["from"] {
    return this.#system.get(service)?.from ?? "anyone";
  }

  /**
   * Serves a call here.
   *
   * @param fate told when the call is started.
   * @throws {ClusterError} `UNKNOWN_SERVICE`, or what the handler throws.
   */
  serve(body: Json, context: ServedCall, fate: CallFate): ReturnType<ServiceHandler> {
    return this.tracer?.takes(context) === true
      ? this.#serveTraced(this.tracer, body, context, fate)
      : this.#serve(body, context, fate);
  }

  // A method of its own: the closure would cost each call something, also when it is not made.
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
    let isPassedOn = false;
    return this.middleware.handle(given, context, (body) => {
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
    return resultOfHandler((offered.handler as ServiceHandler)(body, context), context);
  }

  #serveSystem(body: Json, context: ServedCall, fate: CallFate): ReturnType<ServiceHandler> {
    const declared = this.#system.get(context.service);
    if (declared === undefined) {
      throw new ClusterError(
        "UNKNOWN_SERVICE",
        `${this.#node.self.name} offers no service "${context.service}"`,
      );
    }
    fate.isUnstarted = false;
    return declared.serve(body, context);
  }

  /** Programs that are started again go on with their numbers. */
  #countsOf(service: string): ServiceCounts {
    const counts = this.#counts.get(service) ?? new ServiceCounts();
    this.#counts.delete(service);
    this.#counts.set(service, counts);
    const [oldest] = this.#counts.keys();
    if (this.#counts.size > SERVICES_COUNTED) this.#counts.delete(oldest as string);
    return counts;
  }

  #changed(): void {
    for (const listener of this.#listeners) listener(this.names);
  }
}
