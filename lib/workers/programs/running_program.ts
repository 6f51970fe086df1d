import {
  ClusterError,
  type JsonObject,
  MachineRunner,
  type UsageOfGroups,
} from "../../core/mod.ts";
import { workerRange, WORKERS_RULE } from "../configuration/mod.ts";
import type { ProgramPlan } from "../program_options.ts";
import type { ProgramView } from "../../wire/mod.ts";
import {
  Program,
  type ProgramEffect,
  type ProgramInput,
  type ProgramNews,
  type SupervisionOptions,
  type WorkerNumber,
} from "../supervision/mod.ts";
import { withEnvFile, withEnvFileOnce } from "./env_files.ts";
import type { HeldGroup, ProgramGroup } from "./program_group.ts";
import { secretsOf, SecretsWait } from "./program_secrets.ts";
import { ProgramCalls } from "./program_calls.ts";
import { type OffersHost, ProgramOffers } from "./program_offers.ts";
import { doneEvent, messageOfNews, viewOf } from "./program_view.ts";
import { ProgramWorkers, type WorkersHost } from "./program_workers.ts";
import type { ProgramOrder } from "./serving_requests.ts";
import type { Route } from "../../web/mod.ts";
import type { WebHost } from "./web_host.ts";
import { WebWorkers } from "./web_workers.ts";

/** The worker number under which a web program's access log appears. */
const PROXY_SLOT = 0;

/** What programs need from their node. */
export interface ProgramHost extends WorkersHost {
  readonly registry: OffersHost["registry"] & WorkersHost["registry"];
  readonly web: WebHost;
  /** All versions of a program that may have processes. */
  versionsOf(name: string): RunningProgram[];
}

/** One supervised program. It performs the effects of its `Program` state machine. */
export class RunningProgram {
  /** Told when a worker fails, with its last output in `details.log`. */
  onFailure: ((reason: string, details: JsonObject) => void) | undefined;
  #plan: ProgramPlan;
  /** The range of workers that is in effect: the plan's, or an operator's. */
  #range: SupervisionOptions["workers"];
  readonly #host: ProgramHost;
  readonly #program: Program;
  readonly #machine: MachineRunner<ProgramInput, ProgramEffect>;
  readonly #calls: ProgramCalls;
  readonly #web: WebWorkers | undefined;
  readonly #secretsWait: SecretsWait;
  readonly #workers: ProgramWorkers;
  readonly #asked = new Map<ProgramOrder, PromiseWithResolvers<void>>();
  readonly #group: ProgramGroup | undefined;
  /** Set while this member holds the group. */
  #held: HeldGroup | undefined;
  #isOffered = false;
  /** Whether it offers nothing, because it is on trial or has been replaced. */
  #isAside: boolean;
  readonly #offers: ProgramOffers;
  #wasStopped = false;
  #wasScaled = false;
  #retired: Promise<void> | undefined;

  /** With `isAside`, it offers nothing until `takeOver`. */
  constructor(plan: ProgramPlan, host: ProgramHost, group?: ProgramGroup, isAside = false) {
    this.#plan = plan;
    this.#range = plan.supervision.workers;
    this.#group = group;
    this.#isAside = isAside;
    this.#host = host;
    const { ports } = host.node;
    const isTaken = (number: number) =>
      host.versionsOf(plan.name).some((other) =>
        other !== this && other.#workers.all.values().some(({ slot }) => slot === number)
      );
    this.#program = new Program(plan.supervision, ports.random, isTaken);
    this.#secretsWait = new SecretsWait(
      ports.clock,
      (reason) =>
        host.node.events.emit({
          event: "warning",
          code: "UNAVAILABLE",
          message: `${plan.name} is ${reason}`,
        }),
    );
    this.#web = plan.http && new WebWorkers(host.web, ports.clock, {
      name: plan.name,
      http: plan.http,
      cwd: plan.cwd,
      drainTimeoutMs: plan.supervision.drainTimeoutMs,
      isScaling: () => this.#range[0] < this.#range[1],
      input: (input) => this.#input(input),
      log: (line) => this.#workers.log(PROXY_SLOT, line),
      secrets: () => secretsOf(this.#plan)?.held,
    }, isAside ? "unused" : "active");
    this.#calls = new ProgramCalls(ports.clock, (input) => this.#input(input));
    this.#offers = new ProgramOffers(host, {
      plan: () => this.#plan,
      supervision: this.#program,
      calls: this.#calls,
      versions: () => host.versionsOf(plan.name).map((each) => each.#offers),
    });
    this.#workers = new ProgramWorkers(host, {
      plan: () => this.#plan,
      planToLaunch: () => this.#plan = withEnvFileOnce(host.processes, this.#plan),
      held: () => this.#held,
      calls: this.#calls,
      offers: this.#offers,
      web: this.#web,
      input: (input) => this.#input(input),
      offer: () => this.#offer(),
      renew: (worker) => this.#renew(worker),
    });
    this.#machine = new MachineRunner<ProgramInput, ProgramEffect>(
      ports.clock,
      this.#program,
      { type: "tick" },
      (effect) => this.#perform(effect),
    );
  }

  get plan(): ProgramPlan {
    return this.#plan;
  }

  /** A web program's route, while its port is open. */
  get route(): Route | undefined {
    return this.#web?.route;
  }

  /** Whether it has been told to stop, and not to start since. */
  get wasStopped(): boolean {
    return this.#wasStopped;
  }

  /** Whether it has been replaced or removed. */
  get isRetired(): boolean {
    return this.#retired !== undefined;
  }

  /** Whether an operator has set its number of workers. */
  get wasScaled(): boolean {
    return this.#wasScaled;
  }

  /** Finds a worker that is failing, or that fails `WebWorkers.checkAll`, and its last output. */
  async checkHealth(): Promise<{ reason: string; details: JsonObject } | undefined> {
    const failure = await this.#web?.checkAll();
    const { failing } = this.#program;
    const reason = failing?.fault ?? failure?.reason;
    if (reason === undefined) return undefined;
    const slot = failing?.number ?? (failure && this.#workers.all.get(failure.worker)?.slot);
    const log = this.#host.logs.lastWords(this.plan.name, slot);
    return { reason, details: log.length === 0 ? {} : { log } };
  }

  /** Whether a reload or a restart replaces it with a new `RunningProgram`. */
  get isReplacedWhole(): boolean {
    const { state } = this.view();
    return this.#web !== undefined && this.#group === undefined &&
      (state === "running" || state === "crash-looping");
  }

  /** Adopts a plan that needs no new workers, and applies its worker count. */
  follow(plan: ProgramPlan): void {
    const { workers } = plan.supervision;
    const isScaled = String(workers) !== String(this.#plan.supervision.workers);
    this.#plan = plan;
    if (isScaled) this.#scale(workers);
  }

  /**
   * Starts with as many workers as its predecessor has, within its own range or, if `isSameRange`,
   * within the predecessor's.
   */
  scaleLike(other: RunningProgram, isSameRange: boolean): void {
    this.#scale(isSameRange ? other.#range : this.#range, other.#program.load.workers);
  }

  #scale(workers: SupervisionOptions["workers"], initial = 0): void {
    this.#range = workers;
    this.#input({ type: "scale", workers, initial });
    this.#web?.sample();
  }

  /** See `ProgramGroup.pin`. */
  pinGroup(): (() => void) | undefined {
    return this.#group?.pin();
  }

  /** Offers its services, once its predecessor has stepped aside. */
  takeOver(): void {
    this.#isAside = false;
    this.#web?.setActive(true);
    this.#offer();
  }

  /** Opens a web program's port before it starts, so that it stays open between two versions. */
  async holdPort(): Promise<void> {
    // Its start reports why it cannot.
    await this.#web?.open().catch(() => {});
    if (this.isRetired) await this.#web?.close();
  }

  /** Withdraws its services. */
  stepAside(): void {
    this.#isAside = true;
    this.#web?.setActive(false);
    this.#offer();
  }

  /** Stops a replaced program, after it has served the calls that it accepted. */
  retire(): Promise<void> {
    return this.#retired ??= this.#retire();
  }

  async #retire(): Promise<void> {
    this.stepAside();
    if (this.#group === undefined) await this.#calls.handedOut();
    else await this.order("stop");
    await this.leave();
    this.close();
  }

  /**
   * Starts, stops, restarts or reloads it, and resolves when done. Restart and reload do nothing
   * while another member runs its group.
   *
   * @throws {ClusterError} `RELOAD_FAILED` if a reload fails, `BAD_REQUEST` for a bad `envFile`,
   * otherwise `UNAVAILABLE`.
   */
  async order(order: ProgramOrder): Promise<void> {
    const { fileEnv } = this.#plan;
    // The first start uses the variables that were checked, or that a failed switch goes back to.
    if (order === "reload" || order === "restart" || (order === "start" && this.#wasStopped)) {
      this.#plan = withEnvFile(this.#host.processes, this.#plan);
    }
    if (order !== "reload") this.#wasStopped = order === "stop";
    if (order === "stop") this.onFailure?.("it was stopped", {});
    try {
      if (this.route !== undefined && order !== "start" && order !== "stop") {
        await this.route.reloadTls();
      }
      await this.#carryOut(order);
    } catch (error) {
      if (order === "reload") this.#plan = { ...this.#plan, fileEnv };
      throw error;
    }
  }

  async #carryOut(order: ProgramOrder): Promise<void> {
    const secrets = secretsOf(this.#plan);
    if (order === "stop") this.#secretsWait.cancel();
    else if (secrets !== undefined && secrets.held === undefined) {
      return await this.#secretsWait.run(secrets, () => this.#carryOut("start"));
    }
    if (this.#group === undefined) return await this.#ask(order);
    if (order === "start") return await this.#group.want(this);
    if (order === "stop") return await this.#group.unwant(this);
    if (this.#held !== undefined) await this.#ask(order);
  }

  async enter(group: HeldGroup): Promise<void> {
    this.#held = group;
    // Supervision reports a failed start, and retries it.
    await this.#ask("start").catch(() => {});
  }

  async exit(): Promise<void> {
    this.#held = undefined;
    await this.#ask("stop").catch(() => {});
  }

  async cut(): Promise<void> {
    const stopped = this.exit();
    this.kill("KILL");
    await stopped;
  }

  #ask(order: ProgramOrder): Promise<void> {
    let asked = this.#asked.get(order);
    if (asked === undefined) this.#asked.set(order, asked = Promise.withResolvers());
    const { minHealthyMs } = this.#plan;
    this.#input(order === "reload" ? { type: order, minHealthyMs } : { type: order });
    const web = this.#web;
    if (order !== "stop" || web === undefined) return asked.promise;
    // It may have been started again in the meantime.
    return asked.promise.then(() => this.#workers.all.size === 0 ? web.close() : undefined);
  }

  /** Sets the number of workers, or a range `"MIN..MAX"`. */
  scale(given: number | string): void {
    const workers = workerRange(given);
    if (workers === undefined) {
      throw new TypeError(`workers is ${JSON.stringify(given)}: ${WORKERS_RULE}`);
    }
    this.#wasScaled = true;
    this.#scale(workers);
  }

  /** Stops the workers gracefully and for good; resolves when all have ended. */
  leave(): Promise<void> {
    this.#secretsWait.cancel();
    this.#input({ type: "leave" });
    const gone = this.#workers.untilEnded();
    return this.#web === undefined ? gone : gone.then(() => this.#web?.close());
  }

  /** Signals all workers without draining their calls. */
  kill(signal: "TERM" | "KILL"): void {
    for (const worker of this.#workers.all.values()) {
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
    const supervised = this.#program.view(this.#host.node.ports.clock.now());
    const isWaiting = this.#held === undefined && this.#group?.wants(this) === true;
    const { route } = this;
    const view = {
      ...viewOf(this.plan, supervised, this.#workers.all, isWaiting, usage),
      ...route && { http: { host: route.host, port: route.port } },
    };
    const { reason } = this.#secretsWait;
    return reason === undefined ? view : { ...view, state: "waiting", reason };
  }

  get pids(): ReadonlyMap<WorkerNumber, number> {
    return this.#workers.pids;
  }

  #input(input: ProgramInput): void {
    this.#machine.input(input);
  }

  #perform(effect: ProgramEffect): void {
    switch (effect.type) {
      case "spawn":
        return this.#workers.spawn(effect.worker, effect.slot);
      case "dispatch":
        return this.#workers.dispatch(effect.worker, effect.call);
      case "cancel":
        return this.#workers.codecOf(effect.worker)?.cancel(effect.call, effect.reason);
      case "fail":
        return this.#calls.fail(effect, this.plan.name);
      case "ping":
        return this.#workers.codecOf(effect.worker)?.ping();
      case "check":
        return void this.#web?.check(effect.worker);
      case "route":
        return this.#web?.setRouted(effect.worker, effect.isRouted);
      case "drain":
        if (this.#web !== undefined) return void this.#web.drain(effect.worker);
        return this.#workers.drain(effect.worker);
      case "end-input":
        return this.#workers.all.get(effect.worker)?.endInput();
      case "kill":
        return this.#workers.all.get(effect.worker)?.kill(effect.signal);
      case "offer":
        this.#isOffered = effect.isOffered;
        return this.#offer();
      case "done":
        return this.#done(effect.of, effect.error);
      case "tell":
        return this.#tell(effect.news);
    }
  }

  /** Reloads, because a worker's token no longer trusts this node's certificate. */
  #renew(worker: WorkerNumber): void {
    if (!this.#workers.all.has(worker)) return;
    // A reload in progress may have started that worker, and then does not replace it.
    const pending = this.#asked.get("reload")?.promise;
    if (pending !== undefined) return void pending.then(() => this.#renew(worker), () => {});
    const warn = (text: string) =>
      this.#host.node.events.emit({
        event: "warning",
        code: "WRONG_AUTHORITY",
        message: `The token of ${this.plan.name} trusts a CA that has been replaced: ${text}`,
      });
    warn("reloading it");
    this.#ask("reload").catch((error) =>
      warn(`restart it, as the reload failed: ${error.message}`)
    );
  }

  #offer(): void {
    this.#offers.update(this.#isOffered && !this.#isAside);
  }

  #done(order: ProgramOrder, error: string | undefined): void {
    const asked = this.#asked.get(order);
    this.#asked.delete(order);
    this.#offers.invalidate();
    if (error === undefined) {
      // No event for a start or for a group that moves: workers and groups emit their own.
      const hasMoved = order === "stop" && this.#group?.wants(this) === true;
      if (asked && order !== "start" && !hasMoved) {
        this.#host.node.events.emit(doneEvent(this.plan.name, order));
      }
      return asked?.resolve();
    }
    const code = order === "reload" ? "RELOAD_FAILED" : "UNAVAILABLE";
    const log = this.#host.logs.lastWords(this.plan.name, this.#workers.lastEnded);
    const message = order === "reload" ? error + this.#downtime() : error;
    asked?.reject(new ClusterError(code, message, log.length === 0 ? {} : { details: { log } }));
  }

  /** A daemon stops before its successor starts, so a failed reload leaves a gap. */
  #downtime(): string {
    const { name, supervision } = this.plan;
    const { state, workers } = this.view();
    if (supervision.protocol !== "none" || supervision.isWeb || state === "stopped") return "";
    const what = workers.some(({ state }) => state === "ready") ? `one process of ${name}` : name;
    return `; ${what} is down: the old process was stopped first, and the new one is being retried`;
  }

  #tell(news: ProgramNews): void {
    const { name } = this.plan;
    const worker = "worker" in news ? this.#workers.all.get(news.worker)?.slot : undefined;
    const { logs, node } = this.#host;
    const message = messageOfNews(news);
    // Operators look in the worker's log for why it ended.
    if (worker !== undefined) logs.note(name, worker, message);
    if (news.news === "crashed") {
      const log = logs.lastWords(name, worker);
      this.onFailure?.(news.reason, log.length === 0 ? {} : { log });
    }
    const about = worker === undefined ? {} : { worker };
    node.events.emit({ event: "program", program: name, ...about, change: news.news, message });
  }
}
