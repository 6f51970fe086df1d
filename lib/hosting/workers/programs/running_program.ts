import {
  ClusterError,
  type ErrorCode,
  MachineRunner,
  messageOf,
  type Millis,
  type UsageOfGroups,
} from "../../../base/core/mod.ts";
import { SLOW_START_MS } from "../limits.ts";
import type { ProgramPlan } from "../program_options.ts";
import type { ProgramView } from "../../../base/wire/mod.ts";
import {
  Program,
  type ProgramEffect,
  type ProgramInput,
  type ProgramNews,
  StallWatch,
  type SupervisionOptions,
  type WorkerNumber,
} from "../supervision/mod.ts";
import { CopyWorkers } from "./copy_workers.ts";
import { withEnvFile, withEnvFileOnce } from "./env_files.ts";
import { networkOf } from "./own_network.ts";
import { isRescaled } from "./program_changes.ts";
import type { ProgramGroup } from "./program_group.ts";
import { secretsOf, SecretsWait } from "./program_secrets.ts";
import { ProgramCalls } from "./program_calls.ts";
import { type OffersHost, ProgramOffers } from "./program_offers.ts";
import { messageOfNews, viewOf } from "./program_view.ts";
import { ProgramWorkers, type WorkersHost } from "./program_workers.ts";
import { RelayedWorkers } from "./relayed_workers.ts";
import type { StandingOrders } from "./standing_orders.ts";
import { TcpWorkers } from "./tcp_workers.ts";
import type { WebHost } from "./web_host.ts";
import { type WebSite, WebWorkers } from "./web_workers.ts";

/** The worker number under which a web program's access log appears. */
const PROXY_SLOT = 0;
const LOCK_LOST = "its group's lock was lost";

/** What programs need from their node. */
export interface ProgramHost extends WorkersHost {
  readonly registry: OffersHost["registry"] & WorkersHost["registry"];
  readonly web: WebHost;
  readonly shared: OffersHost["shared"];
  readonly orders: StandingOrders;
  /** All versions of a program that may have processes. */
  versionsOf(name: string): RunningProgram[];
  /** Resolves when the switches that a program's owner has begun so far have ended. */
  settled(plan: ProgramPlan): Promise<unknown> | undefined;
  /** Reloads a program, as an operator would. */
  reload(name: string): Promise<void>;
  /** Told when a version that was replaced or removed has ended. */
  retired(version: RunningProgram): void;
}

type Request = Extract<ProgramEffect, { type: "done" }>["of"];

/**
 * One version of a supervised program. It performs the effects of its `Program` state machine.
 *
 * @internal
 */
export class RunningProgram {
  /** Told when a worker fails, with its last output in `details.log`. */
  onFailure: ((error: ClusterError) => void) | undefined;
  /** Set during a trial that a protected site fails if other machines can reach its workers. */
  mustBeClosed = false;
  readonly web: WebWorkers | undefined;
  readonly supervision: Program;
  readonly calls: ProgramCalls;
  readonly workers: ProgramWorkers;
  readonly group: ProgramGroup | undefined;
  plan: ProgramPlan;
  /** Identifies the operator's last `stop`, while that is in effect. */
  stoppedBy: symbol | undefined;
  /** The range of workers that is in effect: the plan's, or an operator's. */
  #range: SupervisionOptions["workers"];
  /** Set if each worker listens on a port of its own. */
  readonly #ports: WebWorkers | TcpWorkers | undefined;
  /** Set if names can lead to its ports. It then stands in front of `#ports`. */
  readonly #relayed: RelayedWorkers | undefined;
  readonly #host: ProgramHost;
  readonly #machine: MachineRunner<ProgramInput, ProgramEffect>;
  readonly #secretsWait: SecretsWait;
  readonly #asked = new Map<Request, PromiseWithResolvers<void>>();
  #isOffered = false;
  /** Whether it offers nothing, because it is on trial or has been replaced. */
  #isAside: boolean;
  readonly #offers: ProgramOffers;
  /** It runs only while its switch has started it, and no operator has stopped it. */
  #isStarted = false;
  /** Whether it has been retired, or its node has left. It never starts again. */
  #isOver = false;
  #renewal: Promise<void> = Promise.resolve();
  #suspending: Promise<void> | undefined;

  /** With `isAside`, it offers nothing until `setActive`. */
  constructor(plan: ProgramPlan, host: ProgramHost, group?: ProgramGroup, isAside = false) {
    this.plan = plan;
    this.#range = plan.supervision.workers;
    this.group = group;
    this.#isAside = isAside;
    this.#host = host;
    const { ports } = host.node;
    const input = (input: ProgramInput) => {
      this.#machine.input(input);
      if (input.type !== "checked") return;
      if (input.failure === undefined) this.plan.onHealthy?.();
      else this.#noteSlowStart(input.worker, input.failure);
    };
    const isTaken = (number: number) =>
      host.versionsOf(plan.name).some((other) =>
        other !== this && other.workers.all.values().some(({ slot }) => slot === number)
      );
    const options = { ...plan.supervision, isStopFirst: plan.replace === "stop-first" };
    this.supervision = new Program(options, ports.random, isTaken);
    this.#secretsWait = new SecretsWait(
      ports.clock,
      (reason) => this.#warn("UNAVAILABLE", `${plan.name} is ${reason}`),
    );
    const warn = (worker: WorkerNumber, text: string) =>
      this.workers.log(this.workers.all.get(worker)?.slot ?? PROXY_SLOT, text, "warning");
    const checkListening = networkOf(plan) &&
      ((worker: WorkerNumber) => this.workers.checkListening(worker));
    this.web = plan.http && new WebWorkers(host.web, ports.clock, {
      ...siteOf(plan, plan.http),
      name: plan.name,
      drainTimeoutMs: plan.supervision.drainTimeoutMs,
      isScaling: () => this.#range[0] < this.#range[1],
      input,
      warn,
      reject: (reason) => {
        if (this.mustBeClosed) this.#fail(reason);
        return this.mustBeClosed;
      },
      checkListening,
      log: (line) => this.workers.log(PROXY_SLOT, line),
    }, isAside ? "unused" : "active");
    const workerOf = (worker: WorkerNumber) => this.workers.all.get(worker);
    const tcp = { name: plan.name, plan, input, warn, workerOf, checkListening };
    if (plan.tcp?.primary !== undefined) this.#ports = new CopyWorkers(host.web, ports.clock, tcp);
    else this.#ports = plan.tcp ? new TcpWorkers(host.web, tcp) : this.web;
    this.#relayed = plan.ports && new RelayedWorkers(host.web, ports.clock, {
      plan,
      main: this.#ports,
      listeningPorts: (worker) => this.workers.listeningPorts(worker),
    }, isAside ? "unused" : "active");
    this.calls = new ProgramCalls(ports.clock, input);
    this.#offers = new ProgramOffers(host, {
      plan: () => this.plan,
      supervision: this.supervision,
      calls: this.calls,
      versions: () => host.versionsOf(plan.name).map((each) => each.#offers),
    });
    this.workers = new ProgramWorkers(host, {
      plan: () => this.plan,
      planToLaunch: () => this.plan = withEnvFileOnce(host.processes, this.plan),
      held: () => group?.held,
      lease: () => group?.lease(),
      calls: this.calls,
      offers: this.#offers,
      ports: this.#relayed ?? this.#ports,
      input,
      offer: () => this.#offer(),
      renew: (worker) => this.#renew(worker),
    });
    this.#machine = new MachineRunner<ProgramInput, ProgramEffect>(
      ports.clock,
      new StallWatch(this.supervision, () => host.processes.pausedMs?.(this.plan) ?? 0),
      { type: "tick" },
      (effect) => this.#perform(effect),
    );
  }

  /** See `Version.idle`. */
  get idle(): "stopped" | "waiting" | undefined {
    return this.stoppedBy ? "stopped" : this.group?.isHeld === false ? "waiting" : undefined;
  }

  /** Whether it is about to start here, once other programs have started or stopped. */
  get isPending(): boolean {
    return !this.#isStarted && !this.#isAside && this.idle === undefined;
  }

  /** See `ProgramOffers.has`. */
  offers(service: string): boolean {
    return this.#offers.has(service);
  }

  /** Takes over an operator's stop and, unless `workers` differs, an operator's scale. */
  inherit(other: RunningProgram): void {
    this.stoppedBy = other.stoppedBy;
    const range = isRescaled(other.plan, this.plan) ? this.#range : other.#range;
    // A web program takes all requests at once, so it starts with as many workers.
    this.scale(range, other.web && other.supervision.load.workers);
  }

  /** See `WebWorkers.prepareSite`. */
  async prepare(plan: ProgramPlan, mustBeClosed: boolean): Promise<AsyncDisposable | undefined> {
    return plan.http && await this.web?.prepareSite(siteOf(plan, plan.http), mustBeClosed);
  }

  /** Adopts a plan that needs no new workers. Resolves once the proxy enforces its rules. */
  async follow(plan: ProgramPlan): Promise<void> {
    const before = this.plan;
    if (isRescaled(before, plan)) this.scale(plan.supervision.workers);
    this.plan = plan;
    const isRefenced = before.isolation?.fence !== plan.isolation?.fence;
    await Promise.all([isRefenced && this.workers.refence(), this.web?.commitSite()]);
  }

  scale(workers: SupervisionOptions["workers"], initial = 0): void {
    // It also gets the scale of its other versions, which may be no singletons.
    if (this.plan.isSingleton || this.plan.tcp?.primary) return;
    this.#range = workers;
    this.#machine.input({ type: "scale", workers, initial });
    this.web?.sample();
  }

  /** An operator's stop, which lasts from version to version. */
  async stop(token: symbol): Promise<void> {
    if (this.stoppedBy === undefined) this.#fail("it was stopped");
    this.stoppedBy = token;
    this.#secretsWait.cancel();
    await Promise.all([this.group?.unwant(this), this.#ask({ type: "stop" })]);
    await this.followMaintenance();
  }

  /** A stopped program has its port only to show the maintenance page. */
  async followMaintenance(): Promise<void> {
    const { app, name } = this.plan;
    const showsPage = () =>
      this.web && this.stoppedBy && !this.#isOver && this.#host.web.isInMaintenance(app?.name);
    if (!showsPage()) return await this.web?.close();
    try {
      if (this.plan.http?.tls) await secretsOf(this.plan)?.fetch();
      if (showsPage()) await this.web?.open();
    } catch (error) {
      this.#warn("UNAVAILABLE", `${name} cannot show its maintenance page: ${messageOf(error)}`);
    }
  }

  /** An operator's start. It undoes the stop that has this token, but not a later one. */
  async resume(token: symbol | undefined): Promise<void> {
    if (this.stoppedBy !== undefined) {
      if (this.stoppedBy !== token) throw new ClusterError("UNAVAILABLE", "it was stopped again");
      this.plan = withEnvFile(this.#host.processes, this.plan);
    }
    this.stoppedBy = undefined;
    // If its group is free, the program starts here now, so that a failure can be reported.
    const unpin = this.group?.pin();
    if (token !== undefined) await this.group?.claim().catch(() => {});
    await this.#run().finally(unpin);
  }

  // ---- the steps of a switch ----

  /** Offers its services and takes the requests, or leaves them to another version. */
  setActive(isActive: boolean): void {
    this.#isAside = !isActive;
    this.web?.setActive(isActive);
    this.#relayed?.setActive(isActive);
    this.#offer();
  }

  /** Keeps its clients waiting for a worker of any version, until the result is called. */
  hold(ms: Millis): () => Promise<void> {
    const releaseWeb = this.web?.hold(ms);
    const relayed = this.#relayed?.hold();
    return async () => {
      relayed?.[Symbol.dispose]();
      await releaseWeb?.();
    };
  }

  /** Resolves when it is ready, or is not to run here. Supervision retries a start that fails. */
  start(): Promise<void> {
    this.#isStarted = !this.#isOver;
    return this.stoppedBy ? this.followMaintenance() : this.#run();
  }

  /** Throws if a worker is failing, which is reported only when all its processes have ended. */
  async check(): Promise<void> {
    // A lock can run out before its loss is reported.
    if (this.idle === "waiting") throw new Error(LOCK_LOST);
    const failure = await this.web?.checkAll();
    const { failing } = this.supervision;
    const reason = failing?.fault ?? failure?.reason;
    const slot = failing?.number ?? (failure && this.workers.all.get(failure.worker)?.slot);
    if (reason !== undefined) throw this.#error(reason, slot);
  }

  /** Replaces workers in place. Does nothing while another member holds its group. */
  async replace(input: ProgramInput & { type: "replace" | "restart" }): Promise<void> {
    if (this.isPending) throw new Error("it has not started yet");
    const { state } = this.view();
    if (state === "waiting") return await this.#run();
    if (state !== "stopped") await this.#ask(input);
    else if (this.group === undefined) throw new Error("the program is stopped");
  }

  /** Serves the calls that it has accepted, and stops until the next `start`. */
  suspend(): Promise<void> {
    // A revert asks again, and must not start it before the first time has finished.
    return this.#suspending ??= this.#suspend().finally(() => this.#suspending = undefined);
  }

  async #suspend(): Promise<void> {
    this.#isStarted = false;
    this.#offer();
    this.#secretsWait.cancel();
    await this.calls.handedOut();
    if (this.#isHandedOver && this.#ports instanceof TcpWorkers) {
      for (const worker of this.workers.all.keys()) this.#relayed?.setRouted(worker, false);
      await this.#ports.quiesce(this.#host.node.ports.clock);
    }
    await this.group?.unwant(this);
    await this.#end("stop");
  }

  get #isHandedOver(): boolean {
    const move = this.#host.web.moves.find(({ app }) => app === this.plan.app?.name);
    return move?.stage === "stopping";
  }

  /** Suspends it for good. */
  async retire(): Promise<void> {
    this.#isOver = true;
    await this.suspend();
    this.close();
    this.#host.retired(this);
  }

  /** Stops the workers gracefully and for good, and refuses the queued calls. */
  leave(): Promise<void> {
    this.#isOver = true;
    this.#secretsWait.cancel();
    return this.#end("leave");
  }

  async #end(type: "stop" | "leave"): Promise<void> {
    this.#machine.input({ type });
    await this.workers.untilEnded();
    await this.web?.close();
  }

  get #isWanted(): boolean {
    return this.#isStarted && this.stoppedBy === undefined && !this.#isOver;
  }

  async #run(): Promise<void> {
    if (!this.#isWanted) return;
    const secrets = secretsOf(this.plan);
    if (secrets !== undefined && secrets.held === undefined) {
      return await this.#secretsWait.run(secrets, () => this.#run());
    }
    await (this.group?.want(this) ?? this.#ask({ type: "start" }));
  }

  // ---- GroupedProgram ----

  enter(): Promise<void> {
    return this.#ask({ type: "start" });
  }

  exit(): Promise<void> {
    return this.#end("stop");
  }

  async cut(): Promise<void> {
    const stopped = this.exit();
    this.kill("KILL");
    this.#fail(LOCK_LOST);
    await stopped;
  }

  async #ask(input: ProgramInput & { type: Request }): Promise<void> {
    const asked = this.#asked.get(input.type) ?? Promise.withResolvers<void>();
    this.#asked.set(input.type, asked);
    this.#machine.input(input);
    await asked.promise;
  }

  /** Signals all workers without draining their calls. */
  kill(signal: "TERM" | "KILL"): void {
    for (const worker of this.workers.all.values()) {
      worker.endInput();
      worker.kill(signal);
    }
  }

  /** Stops the state machine's timer. */
  close(): void {
    this.#machine.stop();
  }

  /** Its status. `usage` gives resource use by process id. */
  view(usage?: UsageOfGroups): ProgramView {
    const supervised = this.supervision.view(this.#host.node.ports.clock.now());
    const isWaiting = this.#isWanted && supervised.state === "stopped";
    const route = this.web?.route;
    const [configuredWorkers, scaledWorkers] = [this.plan.supervision.workers, this.#range]
      .map((range) => [...new Set(range)].join(".."));
    const view = {
      ...viewOf(this.plan, supervised, this.workers.all, isWaiting, usage),
      ...route && { http: { host: route.host, port: route.port } },
      ...this.#ports?.exposedAt !== undefined && { exposedAt: this.#ports.exposedAt },
      ...this.#ports instanceof CopyWorkers && { copy: this.#ports.status },
      ...configuredWorkers !== scaledWorkers && { configuredWorkers, scaledWorkers },
    };
    const reason = this.isPending ? "waiting for other programs" : this.#secretsWait.reason;
    return reason === undefined ? view : { ...view, state: "waiting", reason };
  }

  #perform(effect: ProgramEffect): void {
    switch (effect.type) {
      case "spawn":
        return this.workers.spawn(effect.worker, effect.slot);
      case "dispatch":
        return this.workers.dispatch(effect.worker, effect.call, effect.isAhead);
      case "recall":
        return this.workers.codecOf(effect.worker)?.recall?.();
      case "pause":
        return this.workers.codecOf(effect.worker)?.pause?.(effect.round);
      case "resume":
        return this.workers.codecOf(effect.worker)?.resume?.();
      case "cancel":
        return this.workers.codecOf(effect.worker)?.cancel(effect.call, effect.reason);
      case "fail":
        return this.calls.fail(effect, this.plan.name);
      case "ping":
        return this.workers.codecOf(effect.worker)?.ping();
      case "check":
        if (this.plan.check || !this.#ports) return void this.workers.check(effect.worker);
        return void this.#ports.check(effect.worker);
      case "route":
        return (this.#relayed ?? this.#ports)?.setRouted(effect.worker, effect.isRouted);
      case "drain":
        if (this.plan.supervision.isRelayed) return void this.#drainRelayed(effect.worker);
        if (this.web !== undefined) return void this.web.drain(effect.worker);
        return this.workers.drain(effect.worker);
      case "end-input":
        if (this.workers.codecOf(effect.worker)?.stop?.()) return;
        return this.workers.all.get(effect.worker)?.endInput();
      case "kill":
        return this.workers.all.get(effect.worker)?.kill(effect.signal);
      case "offer":
        this.#isOffered = effect.isOffered;
        return this.#offer();
      case "done":
        return this.#done(effect.of, effect.error);
      case "tell":
        return this.#tell(effect.news);
    }
  }

  async #drainRelayed(worker: WorkerNumber): Promise<void> {
    await this.#relayed?.drained(worker);
    if (this.web !== undefined) await this.web.drain(worker);
    else this.#machine.input({ type: "drained", worker });
  }

  /** Reloads, because a worker's token no longer trusts this node's certificate. */
  #renew(worker: WorkerNumber): void {
    const problem = `The token of ${this.plan.name} trusts a CA that has been replaced`;
    const warn = (text: string) => this.#warn("WRONG_AUTHORITY", `${problem}: ${text}`);
    // A switch, or the reload for another worker, may replace this one too.
    this.#renewal = this.#renewal.then(async () => {
      await this.#host.settled(this.plan);
      if (this.#isAside || !this.workers.all.has(worker)) return;
      warn("reloading it");
      await this.#host.reload(this.plan.name);
    }).catch((error) => warn(`restart it, as the reload failed: ${error.message}`));
  }

  /**
   * Logs why a starting worker fails its check. The start timeout may be minutes, and a mistake
   * such as a wrong port should show sooner.
   */
  #noteSlowStart(number: WorkerNumber, failure: string): void {
    const worker = this.workers.all.get(number);
    if (worker === undefined || worker.slowStart === failure) return;
    const { workers } = this.supervision.view(this.#host.node.ports.clock.now());
    const view = workers.find(({ id }) => id === number);
    if (view?.state !== "starting" || view.sinceMs < SLOW_START_MS) return;
    worker.slowStart = failure;
    this.#host.logs.note(this.plan.name, worker.slot, `is not ready yet: ${failure}`);
  }

  #warn(code: ErrorCode, message: string): void {
    this.#host.node.events.emit({ event: "warning", code, message });
  }

  #offer(): void {
    this.#offers.update(this.#isOffered && this.#isStarted && !this.#isAside);
  }

  #done(request: Request, error: string | undefined): void {
    const asked = this.#asked.get(request);
    this.#asked.delete(request);
    this.#offers.invalidate();
    if (error === undefined) asked?.resolve();
    else asked?.reject(this.#error(error, this.workers.lastEnded));
  }

  #fail(reason: string): void {
    this.onFailure?.(new ClusterError("UNAVAILABLE", reason));
  }

  /** An error with the last output of the worker in `slot`. */
  #error(reason: string, slot: number | undefined): ClusterError {
    const log = this.#host.logs.lastWords(this.plan.name, slot);
    return new ClusterError("UNAVAILABLE", reason, log.length === 0 ? {} : { details: { log } });
  }

  #tell(news: ProgramNews): void {
    const { name } = this.plan;
    const worker = "worker" in news ? this.workers.all.get(news.worker)?.slot : undefined;
    const { logs, node } = this.#host;
    const message = messageOfNews(news);
    // Operators look in the worker's log for why it ended.
    if (worker !== undefined) logs.note(name, worker, message);
    if (news.news === "crashed") this.onFailure?.(this.#error(news.reason, worker));
    const about = worker === undefined ? {} : { worker };
    node.events.emit({ event: "program", program: name, ...about, change: news.news, message });
  }
}

function siteOf(plan: ProgramPlan, http: WebSite["http"]): WebSite {
  const { app, static: site, certify, cwd, isolation } = plan;
  const secrets = () => secretsOf(plan)?.held;
  return {
    http,
    owner: app?.name,
    release: app?.release,
    static: site,
    certify,
    cwd,
    isolation,
    secrets,
  };
}
