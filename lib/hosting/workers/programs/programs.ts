import {
  ClusterError,
  type Metric,
  type Millis,
  nearestOf,
  type Processes,
  type UsageOfGroups,
} from "../../../base/core/mod.ts";
import type { HostNode } from "../../../base/part/mod.ts";
import type { ServiceRegistry } from "../../../base/rpc/mod.ts";
import { NODE_PROGRAMS } from "../limits.ts";
import type {
  ProgramPlan,
  ReservedSite,
  ServedProgram,
  SwitchOptions,
} from "../program_options.ts";
import { fullName, type ProgramView } from "../../../base/wire/mod.ts";
import type { GroupView } from "../views.ts";
import { checkProgram } from "./check_program.ts";
import { loadWebPorts, WebHost, type WebPorts } from "./web_host.ts";
import { proxyMetrics, trafficMetrics } from "./web_statistics.ts";
import { WorkerLogs } from "./worker_logs.ts";
import { MemoryWatch } from "./memory_watch.ts";
import type { ProgramChanges } from "./program_changes.ts";
import { runSwitch } from "./switch_driver.ts";
import { leaving } from "../switching/mod.ts";
import type { AcquireLock } from "./program_group.ts";
import type { ProgramHost, RunningProgram } from "./running_program.ts";
import type { ServingReply, ServingRequest } from "../system_services.ts";
import { answerServing, type OperatedProgram, type OperatedPrograms } from "./serving_requests.ts";
import { SharedServices } from "./shared_services.ts";
import { Sites } from "./sites.ts";
import type { StandingOrders } from "./standing_orders.ts";
import type { CallForWorker } from "./worker_calls.ts";
import type { Maintenance, Move, WebProxy } from "../../web/mod.ts";
import { programHandle } from "./program_handle.ts";
import { ProgramSwitches } from "./program_switches.ts";
import { ProgramVersions } from "./program_versions.ts";
import {
  firstProblem,
  forOperators,
  fullView,
  programMetrics,
  runningWorkers,
} from "./program_status.ts";
import type { RunningWorker } from "../process_setting.ts";

/** The programs that one node runs: it starts, finds, reports and stops them. */
export class Programs implements OperatedPrograms {
  readonly #sites: Sites;
  readonly #host: ProgramHost;
  readonly #versions: ProgramVersions;
  readonly #switches: ProgramSwitches;
  /** Resolves when a program's first start has succeeded or failed. */
  readonly #started = new Map<string, Promise<void>>();

  /** `lock` acquires the lock of a *group*: programs that run on only one member at a time. */
  constructor(
    node: HostNode,
    processes: Processes,
    registry: ServiceRegistry,
    call: CallForWorker,
    lock: AcquireLock,
    orders: StandingOrders,
    loadWeb: () => Promise<WebPorts> = () => loadWebPorts(node, processes),
  ) {
    const { ports: { clock }, events } = node;
    const logs = new WorkerLogs(
      clock,
      ({ seq: _seq, at: _at, ...line }) => events.emit({ event: "line", ...line }),
    );
    const memory = new MemoryWatch(clock, processes);
    const web = new WebHost(loadWeb);
    this.#sites = new Sites(node, web, () => this.#versions.all().map(({ plan }) => plan));
    this.#host = {
      ...{ node, processes, registry, call, logs, memory, web, orders },
      shared: new SharedServices(
        registry,
        () =>
          [...this.#versions.current.values()].filter(({ idle }) => idle !== "stopped").map((
            { plan },
          ) => plan),
      ),
      versionsOf: (name) => this.#versions.named(name),
      settled: ({ app }) => this.#switches.settled(app?.name),
      reload: (name) => this.find(name).order("reload"),
      retired: (version) => this.#versions.aside.delete(version),
    };
    this.#versions = new ProgramVersions(this.#host, lock);
    this.#switches = new ProgramSwitches(this.#host, this.#versions, this.#sites);
    orders.onMissed.subscribe((name, order) => {
      const program = this.#versions.current.get(name);
      // Supervision reports a failed start, and retries it.
      if (program !== undefined) this.#handleOf(program).order(order).catch(() => {});
    });
  }

  /** Whether a service belongs to a program that is not stopped, or is moving between members. */
  isExpected(service: string): boolean {
    if (this.#isMoving(service)) return true;
    return this.#offering(service).some((program) => program.view().state !== "stopped");
  }

  /**
   * Whether a service's worker is about to start. One that has crashed may do so again, so waiting
   * for it would only delay the error.
   */
  isStarting(service: string): boolean {
    if (this.#isMoving(service)) return true;
    return this.#offering(service).some((program) =>
      // `onFailure` is set while a deploy tests a version. If that fails, the old one comes back.
      program.isPending || (program.onFailure !== undefined && program.idle === undefined) ||
      program.view().workers.some(({ state, restarts }) => state === "starting" && restarts === 0)
    );
  }

  /** The version of a program that gets all of a service's calls now. */
  serving(service: string): RunningProgram | undefined {
    return this.#versions.all().find((program) => program.offers(service));
  }

  #isMoving(service: string): boolean {
    return this.#host.web.moves.some(({ services }) => services.includes(service));
  }

  #offering(service: string): RunningProgram[] {
    return [...this.#versions.current.values()].filter(({ plan }) =>
      plan.services.includes(service)
    );
  }

  /** @internal Serves `muster.serving`. Throws `BAD_REQUEST` for an invalid request. */
  answer(request: ServingRequest): Promise<ServingReply> {
    return answerServing(this, this.#host.logs, request);
  }

  /**
   * Starts a program after those in its `after`. Resolves when it is ready, or when its first start
   * has failed, in which case it keeps being restarted.
   *
   * @throws {TypeError} if its name is taken, a dependency is missing, or there are too many
   * programs.
   * @throws {ClusterError} `NOT_PERMITTED` if it cannot be started.
   */
  async run(plan: ProgramPlan): Promise<ServedProgram> {
    const { name, after } = plan;
    const { processes } = this.#host;
    if (this.#versions.current.has(name)) {
      throw new TypeError(`This node already runs a program "${name}"`);
    }
    if (this.#versions.current.size >= NODE_PROGRAMS) {
      throw new TypeError(`This node already runs ${NODE_PROGRAMS} programs, which is the limit`);
    }
    const missing = after.find((each) => !this.#versions.current.has(each));
    if (missing !== undefined) {
      throw new TypeError(`"${name}" comes after "${missing}", which this node does not run`);
    }
    const program = this.#versions.create(plan);
    this.#versions.setCurrent(name, program);
    this.#sites.publish();
    const checked = checkProgram(processes, plan).catch((error) => {
      this.#versions.setCurrent(name, undefined);
      throw error;
    });
    const started = Promise.all([checked, ...after.map((each) => this.#started.get(each))])
      .then(() => program.start())
      // Supervision reports a failed start, and retries it.
      .catch(() => {});
    this.#started.set(name, started);
    await Promise.all([checked, started]);
    return this.#handleOf(program);
  }

  #handleOf(program: RunningProgram): ServedProgram & OperatedProgram {
    const { name } = program.plan;
    return programHandle(program, this.#host, {
      latest: () => this.#versions.current.get(name),
      resume: (stoppedBy) => this.#versions.require(name, "UNAVAILABLE").resume(stoppedBy),
      replace: (order) => this.#switches.replace(name, order),
    });
  }

  /** See `ProgramSwitches.become`. */
  become(
    plans: readonly ProgramPlan[],
    options?: SwitchOptions & { readonly app?: string },
  ): Promise<ProgramChanges> {
    return this.#switches.become(plans, options);
  }

  /** See `Workers.becomeAtOnce`. */
  becomeAtOnce(app: string, plans: readonly ProgramPlan[]): Promise<ProgramView[]> {
    return this.#switches.becomeAtOnce(app, plans);
  }

  /** Finds a program by name, or throws `BAD_REQUEST` with a suggestion. */
  find(name: string): OperatedProgram {
    const names = [...this.#versions.current.keys()];
    const program = this.#versions.current.get(fullName(name, names));
    if (program !== undefined) return this.#handleOf(program);
    const nearest = nearestOf(name, names);
    const hint = nearest !== undefined
      ? `did you mean "${nearest}"?`
      : names.length === 0
      ? "it runs none"
      : `it runs ${names.join(", ")}`;
    const where = this.#host.node.self.name;
    throw new ClusterError("BAD_REQUEST", `${where} runs no program "${name}": ${hint}`);
  }

  /** A group's programs in dependency order. Throws `BAD_REQUEST` if there are none. */
  findGroup(name: string): OperatedProgram[] {
    const programs = [...this.#versions.current.values()];
    const wanted = fullName(name, programs.flatMap(({ plan }) => plan.group ?? []));
    const found = programs.filter(({ plan }) => plan.group === wanted);
    if (found.length > 0) return found.map((program) => this.#handleOf(program));
    const where = this.#host.node.self.name;
    throw new ClusterError("BAD_REQUEST", `${where} runs no program in the group "${name}"`);
  }

  /** The process group of each worker, in all versions of all programs. */
  processGroups(): [leader: number, program: string][] {
    return this.#versions.all().flatMap(({ workers, plan }) =>
      [...workers.pids.values()].map((pid): [number, string] => [pid, plan.name])
    );
  }

  /** The status of all programs, with their resource use where available. */
  async views(): Promise<ProgramView[]> {
    const leaders = this.processGroups().map(([leader]) => leader);
    const { promise, resolve } = Promise.withResolvers<UsageOfGroups | ClusterError>();
    if (leaders.length === 0) resolve(new Map());
    else this.#host.processes.usage(leaders, resolve);
    const usage = await promise;
    const known = usage instanceof ClusterError ? undefined : usage;
    // A switch may have replaced versions during the measurement.
    return [...this.#versions.current.values()].map((program) =>
      fullView(program, this.#host, known)
    );
  }

  /** See `Workers.viewOf`. */
  viewOf(name: string): ProgramView | undefined {
    const program = this.#versions.current.get(name);
    return program && forOperators(program, program.view());
  }

  /** See `Workers.workersOf`. */
  workersOf(name: string): RunningWorker[] {
    return this.#host.versionsOf(name).flatMap(runningWorkers);
  }

  /** See `Workers.problemOf`. */
  problemOf(app: string): string | undefined {
    return firstProblem(this.#versions.of(app)) ?? this.#sites.problemOf(app);
  }

  /** Reports which programs are in a crash loop, and the traffic of web programs. */
  *metrics(): Iterable<Metric> {
    for (const [name, program] of this.#versions.current) yield* programMetrics(name, program);
    const forwarders = this.#sites.routes();
    for (const [program, route] of forwarders) {
      if (!this.#versions.current.get(program)?.web?.route) yield* trafficMetrics(program, route);
      yield ["muster_http_forwarded_total", route.statistics().forwarded, { program }];
    }
    const { proxy } = this.#host.web;
    const hasRoutes = forwarders.size > 0 || this.#versions.all().some(({ web }) => web?.route);
    if (proxy && hasRoutes) yield* proxyMetrics(proxy);
  }

  /** See `ProgramVersions.groups`. */
  groups(): GroupView[] {
    return this.#versions.groups();
  }

  /** The node's proxy. */
  async proxy(): Promise<WebProxy> {
    return (await this.#host.web.ports()).proxy;
  }

  /** See `Workers.setDrained` and `WebProxy.describe`. */
  setDrained(isDrained: boolean): Promise<Millis> {
    return this.#host.web.describe({ isDrained });
  }

  /** See `Workers.setMaintenance`. */
  async setMaintenance(app: string, pages: Maintenance["pages"] | undefined): Promise<void> {
    await this.#host.web.setMaintenance(app, pages);
    const stopped = this.#versions.of(app).filter(({ idle }) => idle === "stopped");
    await Promise.all(stopped.map((program) => program.followMaintenance()));
  }

  /** See `Workers.setMove`. */
  setMove(app: string, move: Move | undefined): Promise<void> {
    return this.#host.web.setMove(app, move);
  }

  /** See `Workers.reserveSites`. */
  reserveSites(app: string, sites: readonly ReservedSite[]): void {
    this.#sites.reserve(app, sites);
  }

  /** See `Workers.setProject`. */
  async setProject(project: string): Promise<void> {
    await this.#host.web.describe({ project });
  }

  /** See `WebProxy.drain`. Requests get their programs' drain timeout, but at most `limitMs`. */
  drainRequests(limitMs: Millis): Promise<void> | undefined {
    const timeouts = this.#versions.all().filter(({ web }) => web?.route !== undefined)
      .map(({ plan }) => plan.supervision.drainTimeoutMs).concat(this.#sites.drainTimeouts());
    if (timeouts.length === 0) return undefined;
    return this.#host.web.proxy?.drain(Math.min(limitMs, Math.max(...timeouts)));
  }

  /** Stops all programs gracefully, in reverse dependency order. */
  async leave(): Promise<void> {
    this.#versions.beginLeave();
    this.#versions.forgetGroups();
    await runSwitch(this.#host.node.ports.clock, leaving(this.#versions.all()));
  }

  /** Starts the programs again after a cancelled leave. */
  resume(): void {
    this.#host.web.proxy?.resume();
    // A leave can fail before it has stopped them.
    if (!this.#versions.leaving.aborted) return;
    this.#versions.cancelLeave();
    for (const [name, ended] of this.#versions.current) {
      ended.setActive(false);
      const program = this.#versions.create(ended.plan);
      this.#versions.setCurrent(name, program);
      void program.start().catch(() => {});
    }
  }

  /**
   * Sends SIGTERM without draining, and SIGKILL after `graceMs`. A program with `stopSignal`,
   * `tcp` or `ports` needs to stop cleanly, and keeps its own timeout. Resolves when all have
   * ended.
   */
  async kill(graceMs: number): Promise<void> {
    this.#versions.beginLeave();
    this.#sites.stop();
    const programs = this.#versions.all();
    // `leave` keeps the killed workers from being restarted.
    const gone = Promise.all(programs.map((program) => program.leave()));
    for (const program of programs) program.kill("TERM");
    const killing = programs.map((program) => {
      const { stopSignal, tcp, ports, supervision: { stopTimeoutMs } } = program.plan;
      const afterMs = (stopSignal ?? tcp ?? ports) === undefined ? graceMs : stopTimeoutMs;
      return this.#host.node.ports.clock.setTimer(afterMs, () => program.kill("KILL"));
    });
    const { node, web: { proxy } } = this.#host;
    // The proxy's TCP relays must outlast every process that may use them. A node that leaves still
    // runs its hooks, and calls this again after those have ended.
    const hasRelays = proxy?.relays.isNeeded === true;
    await Promise.all([gone, hasRelays || proxy?.stop()]);
    if (hasRelays && node.phase !== "leaving") await proxy.stop();
    for (const timer of killing) timer.cancel();
    for (const program of programs) program.close();
    this.#host.logs.close();
    this.#host.memory.stop();
  }
}
