import {
  ClusterError,
  type Json,
  type Message,
  type Metric,
  type Millis,
  NO_NEEDS,
  type NodeId,
  OPERATE_NEEDS,
  type Processes,
  type Timer,
} from "../../base/core/mod.ts";
import type { HostNode, Messages, Part, SystemServices } from "../../base/part/mod.ts";
import type { ConnectionCalls, ServedCall, ServiceRegistry } from "../../base/rpc/mod.ts";
import type { Lock, LockOptions } from "../../cluster/state/mod.ts";
import type { Connection } from "../../base/transport/mod.ts";
import type { ProgramView } from "../../base/wire/mod.ts";
import type { CallingPart } from "./calling_part.ts";
import type { DirectPath } from "./direct/mod.ts";
import { LAST_GRACE_MS } from "./limits.ts";
import type { ClientOffers } from "./offers/mod.ts";
import type { RunningWorker } from "./process_setting.ts";
import { recoveredProcesses } from "./processes.ts";
import type {
  OneOffEnvironment,
  OneOffPlan,
  ProgramOptions,
  ProgramPlan,
  ReservedSite,
  ServedProgram,
  SwitchOptions,
} from "./program_options.ts";
import type {
  AcquireLock,
  CallForWorker,
  OrderPeers,
  Programs,
  ReadPlans,
  StandingOrders,
} from "./programs/mod.ts";
import {
  checkScope,
  DIRECT_SERVICE,
  type DirectRequest,
  ORDERS_SERVICE,
  SERVING_SERVICE,
  type ServingReply,
  type ServingRequest,
} from "./system_services.ts";
import type { Maintenance, Move, WebProxy } from "../web/mod.ts";

/** Milliseconds after joining at which a node looks for orphaned processes. */
const ORPHAN_CHECK_MS = 1_000;

/** Acquires locks of the cluster. */
export interface LockingPart {
  /** See `Node.lock`. */
  lock(name: string, options: LockOptions): Promise<Lock>;
}

/** What `Workers` needs from the RPC layer. */
export interface ServingRpc {
  /** Where services are offered. */
  readonly registry: ServiceRegistry;
  /** Outgoing calls on connections. */
  readonly calls: ConnectionCalls;
}

/** What `Workers` asks of the rest of the node. */
export interface WorkerHooks {
  /** Returns the function that rereads the configuration file, if the node has one. */
  readonly readPlans: () => ReadPlans | undefined;
  /** Whether another member offers a service. */
  readonly isOfferedElsewhere: (service: string) => boolean;
  /** The members with which it exchanges operators' orders. */
  readonly peers: OrderPeers;
}

/**
 * The node component that runs programs. Most nodes have none, so the implementation loads with the
 * first program, unless it was preloaded.
 */
export class Workers implements Part {
  /** Its prefix in metrics and logs. */
  readonly name = "workers";
  /** Serves operator requests, and those of the direct path. */
  readonly services: SystemServices = {
    ...SERVING_SERVICE.offer((request) => this.#answer(request)),
    ...ORDERS_SERVICE.offer(async (orders, { from }: ServedCall) =>
      (await this.#orders)?.hear(String(from), orders) ?? []
    ),
    ...DIRECT_SERVICE.offer((request, call: ServedCall) => this.#answerDirect(request, call)),
  };
  /** Offers from clients, whose rights are checked later per service, and configuration reloads. */
  readonly messages: Messages = {
    "offer": {
      from: "client",
      needs: NO_NEEDS,
      receive: (from, message) => void this.#offered().then((all) => all.offer(from, message)),
    },
    "withdraw": {
      from: "client",
      needs: NO_NEEDS,
      receive: (from, message) => void this.#offered().then((all) => all.withdraw(from, message)),
    },
    "reload-config": {
      from: "client",
      needs: OPERATE_NEEDS,
      receive: (from, message) => void this.#reloadConfig(from, message),
    },
  };
  readonly #hooks: WorkerHooks;
  readonly #node: HostNode;
  readonly #rpc: ServingRpc;
  readonly #calls: CallingPart;
  readonly #leases: LockingPart;
  #recovery: Timer | undefined;
  #processes: Promise<Processes> | undefined;
  #orders: Promise<StandingOrders> | undefined;
  #programs: Programs | undefined;
  #offers: ClientOffers | undefined;
  #direct: DirectPath | undefined;
  #drainNoticedAt: Millis = Infinity;

  /** Starts without programs. */
  constructor(
    node: HostNode,
    rpc: ServingRpc,
    calls: CallingPart,
    leases: LockingPart,
    hooks: WorkerHooks,
  ) {
    this.#node = node;
    this.#rpc = rpc;
    this.#calls = calls;
    this.#leases = leases;
    this.#hooks = hooks;
  }

  /** Ends the processes that a crash left running, even if no program starts. */
  joined(): void {
    const { clock, store } = this.#node.ports;
    if (store?.directory === undefined) return;
    this.#recovery = clock.setTimer(ORPHAN_CHECK_MS, () => void this.processes().catch(() => {}));
  }

  preload(): Promise<unknown> {
    const { ports } = this.#node;
    ports.loadProcesses?.(() => {});
    if (ports.store?.directory !== undefined) ports.loadFileSystem?.(() => {});
    return Promise.all([
      import("./configuration/mod.ts"),
      import("./direct/mod.ts"),
      import("./offers/mod.ts"),
      import("./programs/mod.ts"),
    ]);
  }

  /** Called for a member that is new here, or was down or cut off. */
  memberReturned(member: NodeId): void {
    void this.#orders?.then((orders) => orders.remind(member));
  }

  /** See `Node.serve`. */
  async serve(name: string, options: ProgramOptions): Promise<ServedProgram> {
    const { readProgram } = await import("./configuration/mod.ts");
    return await this.run(readProgram(name, options));
  }

  /**
   * Starts a program: see `Programs.run`.
   *
   * @throws {ClusterError} also `SHUTTING_DOWN` if the node is leaving, since nothing would stop
   * it.
   */
  async run(plan: ProgramPlan): Promise<ServedProgram> {
    const programs = await this.#load();
    await (await this.#orders)?.catchUp([plan.name]);
    this.#checkStaying();
    return await programs.run(plan);
  }

  /**
   * Switches an application to exactly these programs, all or nothing; `[]` removes it. Other
   * owners' programs are not affected, and do not wait for it.
   *
   * @param plans in dependency order, with names as in the application's file, and with `app` set.
   * @throws {ClusterError} `RELOAD_FAILED`, with the failed worker's output in `details.log`; the
   * previous programs then run on. `SHUTTING_DOWN` if the node is leaving.
   */
  async become(
    app: string,
    plans: readonly ProgramPlan[],
    options: SwitchOptions = {},
  ): Promise<void> {
    const programs = await this.#load();
    this.#checkStaying();
    await programs.become(plans, { ...options, app });
  }

  /**
   * As `become`, but for development: see the policy `immediate`. It may be called again
   * before it has resolved to the programs' status.
   */
  async becomeAtOnce(app: string, plans: readonly ProgramPlan[]): Promise<ProgramView[]> {
    const programs = await this.#load();
    this.#checkStaying();
    return await programs.becomeAtOnce(app, plans);
  }

  /** Reads the `envFile` and mints the token of a process that the caller runs itself. */
  async oneOff(
    plan: OneOffPlan,
    secrets: OneOffEnvironment["secrets"],
  ): Promise<OneOffEnvironment> {
    const { oneOffEnvironment } = await import("./programs/mod.ts");
    const host = { node: this.#node, registry: this.#rpc.registry, call: this.#callForWorker };
    return oneOffEnvironment(host, await this.processes(), plan, secrets);
  }

  /** Whether one of its programs, even a stopped one, is that singleton or in that group. */
  hasGroup(name: string): boolean {
    return this.#programs?.groups().some(({ group }) => group === name) === true;
  }

  /** The status of a program. It is `stopped` only if an operator has stopped it. */
  viewOf(name: string): ProgramView | undefined {
    return this.#programs?.viewOf(name);
  }

  /** The workers of a program that have a process, those of its current version first. */
  workersOf(name: string): RunningWorker[] {
    return this.#programs?.workersOf(name) ?? [];
  }

  /** Makes `/.muster/up` fail while this member is drained. */
  async setDrained(isDrained: boolean): Promise<void> {
    this.#drainNoticedAt = Infinity;
    const delayMs = await (await this.#load()).setDrained(isDrained);
    if (isDrained) this.#drainNoticedAt = this.#node.ports.clock.now() + delayMs;
  }

  /** Makes the proxy answer an application's requests with 503, or without `pages` no longer. */
  async setMaintenance(app: string, pages: Maintenance["pages"] | undefined): Promise<void> {
    await (await this.#load()).setMaintenance(app, pages);
  }

  /** Makes an application's clients wait for its programs, until a call without `move`. */
  async setMove(app: string, move: Move | undefined): Promise<void> {
    await (await this.#load()).setMove(app, move);
  }

  /** Keeps other programs from answering for these sites, until the next call for `app`. */
  async reserveSites(app: string, sites: readonly ReservedSite[]): Promise<void> {
    (await this.#load()).reserveSites(app, sites);
  }

  /** Names the directory of static sites that have no release, before any program starts. */
  async setProject(directory: string): Promise<void> {
    await (await this.#load()).setProject(directory);
  }

  /** Whether this member has been drained for so long that load balancers have noticed. */
  isDrainNoticed(): boolean {
    return this.#node.ports.clock.now() >= this.#drainNoticedAt;
  }

  /** Says which of an application's programs is crash-looping or fails its requests, if any. */
  problemOf(app: string): string | undefined {
    return this.#programs?.problemOf(app);
  }

  /** See `ServiceRegistry.isExpected`. */
  isExpected(service: string): boolean {
    return this.#programs?.isExpected(service) ?? false;
  }

  /** See `ServiceRegistry.isStarting`. */
  isStarting(service: string): boolean {
    return this.#programs?.isStarting(service) ?? false;
  }

  /** The file's programs start when the node joins, so a reload must not start them earlier. */
  get #readPlans(): ReadPlans | undefined {
    const { phase } = this.#node;
    return phase === "member" || phase === "leaving" ? this.#hooks.readPlans() : undefined;
  }

  #checkStaying(): void {
    const { phase, self } = this.#node;
    if (phase === "leaving" || phase === "stopped") {
      throw new ClusterError("SHUTTING_DOWN", `${self.name} is leaving the cluster`);
    }
  }

  /** Closes web ports and ends tickets gracefully, before the leaving node drains anything else. */
  drainRequests(limitMs: Millis): Promise<void> | undefined {
    const requests = this.#programs?.drainRequests(limitMs);
    if (this.#direct === undefined) return requests;
    return Promise.all([requests, this.#direct.drain(limitMs)]).then(() => {});
  }

  /** Stops the programs gracefully, after the leaving node has drained its calls. */
  drain(): Promise<void> | undefined {
    return this.#programs?.leave();
  }

  /** Starts the programs again after a cancelled leave. */
  resume(): void {
    this.#programs?.resume();
  }

  /** Kills the remaining programs. */
  stop(): Promise<void> | undefined {
    this.#recovery?.cancel();
    return this.#programs?.kill(LAST_GRACE_MS).finally(() => this.#direct?.stop());
  }

  metrics(): Iterable<Metric> {
    return this.#programs?.metrics() ?? [];
  }

  processGroups(): [leader: number, program: string][] {
    return this.#programs?.processGroups() ?? [];
  }

  /** Applies the configuration file again, for a caller that is already authorized. */
  async applyConfig(): Promise<Record<string, string[]>> {
    const { applyConfig } = await import("./programs/mod.ts");
    return await applyConfig(this.#readPlans, () => this.#load());
  }

  async #answer(request: ServingRequest): Promise<ServingReply> {
    const programs = await this.#load();
    checkScope(programs, request);
    return await programs.answer(request);
  }

  async #answerDirect(request: DirectRequest, context: ServedCall): Promise<Json> {
    if (this.#direct === undefined) {
      const { DirectPath } = await import("./direct/mod.ts");
      const programOf = (service: string) => this.#programs?.serving(service);
      this.#direct ??= new DirectPath(this.#node, this.#rpc.registry, this.#calls, programOf);
    }
    return await this.#direct.answer(request, context);
  }

  async #reloadConfig(from: Connection, message: Message): Promise<void> {
    const { reloadConfig } = await import("./programs/mod.ts");
    await reloadConfig(from, message, this.#readPlans, () => this.#load());
  }

  /** The node's processes, once those that a crash left running have ended. */
  processes(): Promise<Processes> {
    return this.#processes ??= recoveredProcesses(this.#node);
  }

  /** The node's proxy. Its process starts when it is given work. */
  async proxy(): Promise<WebProxy> {
    return await (await this.#load()).proxy();
  }

  readonly #callForWorker: CallForWorker = (service, body, options) => {
    // Workers are treated as clients, and may not call members-only services.
    this.#rpc.registry.checkClient(service);
    return this.#calls.call(service, body, options);
  };

  async #load(): Promise<Programs> {
    const { Programs, StandingOrders } = await import("./programs/mod.ts");
    const processes = await this.processes();
    const orders =
      await (this.#orders ??= new StandingOrders(this.#node, this.#hooks.peers).load());
    const { registry } = this.#rpc;
    const call = this.#callForWorker;
    const lock: AcquireLock = (name, options) => this.#leases.lock(name, options);
    return this.#programs ??= new Programs(this.#node, processes, registry, call, lock, orders);
  }

  async #offered(): Promise<ClientOffers> {
    const { ClientOffers } = await import("./offers/mod.ts");
    const { registry, calls } = this.#rpc;
    return this.#offers ??= new ClientOffers(
      this.#node.ports.clock,
      registry,
      calls,
      this.#hooks.isOfferedElsewhere,
    );
  }
}
