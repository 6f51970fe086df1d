import {
  ClusterError,
  type Json,
  type JsonObject,
  MachineRunner,
  messageOf,
  type Processes,
  type ProgramEnd,
  unsupported,
  type UsageOfGroups,
} from "../../core/mod.ts";
import type { HostNode } from "../../part/mod.ts";
import { notTransactional, type ServiceRegistry } from "../../rpc/mod.ts";
import { workerRange, WORKERS_RULE } from "../configuration/mod.ts";
import type { ProgramPlan } from "../program_options.ts";
import type { ProgramView } from "../../wire/mod.ts";
import {
  type CallNumber,
  Program,
  type ProgramEffect,
  type ProgramInput,
  type ProgramNews,
  type SupervisionOptions,
  type WorkerNumber,
} from "../supervision/mod.ts";
import { startOf } from "./check_program.ts";
import { withEnvFile, withEnvFileOnce } from "./env_files.ts";
import { type IdentityHost, WorkerIdentity } from "./worker_identity.ts";
import type { WorkerLogs } from "./worker_logs.ts";
import type { MemoryWatch } from "./memory_watch.ts";
import type { HeldGroup, ProgramGroup } from "./program_group.ts";
import { MessageCodec } from "./message_codec.ts";
import { DaemonCodec, PlainCodec } from "./plain_codec.ts";
import { secretsOf, SecretsWait } from "./program_secrets.ts";
import { ProgramCalls } from "./program_calls.ts";
import { type OffersHost, ProgramOffers } from "./program_offers.ts";
import { doneEvent, messageOfNews, viewOf } from "./program_view.ts";
import type { ProgramOrder } from "./serving_requests.ts";
import type { Route } from "../../web/mod.ts";
import type { WebHost } from "./web_host.ts";
import { WebWorkers, withPort } from "./web_workers.ts";
import type { Codec } from "./codec.ts";
import { Worker, type WorkerHandler } from "./worker.ts";
import { type CallForWorker, WorkerCalls } from "./worker_calls.ts";

/** The worker number under which a web program's access log appears. */
const PROXY_SLOT = 0;

/** What programs need from their node. */
export interface ProgramHost {
  readonly node: HostNode;
  readonly processes: Processes;
  readonly registry:
    & OffersHost["registry"]
    & Pick<ServiceRegistry, "transactions">
    & IdentityHost["registry"];
  /** Calls a service for a worker. */
  readonly call: CallForWorker;
  readonly logs: WorkerLogs;
  readonly memory: MemoryWatch;
  readonly web: WebHost;
  /** All versions of a program that may have processes. */
  versionsOf(name: string): RunningProgram[];
}

/** One supervised program. It performs the effects of its `Program` state machine. */
export class RunningProgram implements WorkerHandler {
  /** Told when a worker fails, with its last output in `details.log`. */
  onFailure: ((reason: string, details: JsonObject) => void) | undefined;
  #plan: ProgramPlan;
  /** The range of workers that is in effect: the plan's, or an operator's. */
  #range: SupervisionOptions["workers"];
  readonly #host: ProgramHost;
  readonly #program: Program;
  readonly #machine: MachineRunner<ProgramInput, ProgramEffect>;
  readonly #calls: ProgramCalls;
  /** The detached calls of workers that have ended. */
  readonly #outliving = new Set<AbortController>();
  readonly #web: WebWorkers | undefined;
  readonly #secretsWait: SecretsWait;
  readonly #workers = new Map<WorkerNumber, Worker>();
  readonly #asked = new Map<ProgramOrder, PromiseWithResolvers<void>>();
  readonly #group: ProgramGroup | undefined;
  /** Set while this member holds the group. */
  #held: HeldGroup | undefined;
  #isOffered = false;
  /** Whether it offers nothing, because it is on trial or has been replaced. */
  #isAside: boolean;
  readonly #offers: ProgramOffers;
  #hasWarned = false;
  #wasStopped = false;
  #wasScaled = false;
  #retired: Promise<void> | undefined;
  /** The slot number of the worker that ended last. */
  #lastEnded: number | undefined;
  /** Called when all its processes have ended. */
  readonly #gone = new Set<() => void>();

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
        other !== this && other.#workers.values().some(({ slot }) => slot === number)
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
      input: (input) => this.input(input),
      log: (line) => this.log(PROXY_SLOT, line),
    }, isAside ? "unused" : "active");
    this.#calls = new ProgramCalls(ports.clock, (input) => this.input(input));
    this.#offers = new ProgramOffers(host, {
      plan: () => this.#plan,
      supervision: this.#program,
      calls: this.#calls,
      versions: () => host.versionsOf(plan.name).map((each) => each.#offers),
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
    const slot = failing?.number ?? (failure && this.#workers.get(failure.worker)?.slot);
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
    this.input({ type: "scale", workers, initial });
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
    this.input(order === "reload" ? { type: order, minHealthyMs } : { type: order });
    const web = this.#web;
    if (order !== "stop" || web === undefined) return asked.promise;
    // It may have been started again in the meantime.
    return asked.promise.then(() => this.#workers.size === 0 ? web.close() : undefined);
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
    this.input({ type: "leave" });
    const gone = this.#workers.size === 0
      ? Promise.resolve()
      : new Promise<void>((resolve) => this.#gone.add(resolve));
    return this.#web === undefined ? gone : gone.then(() => this.#web?.close());
  }

  /** Signals all workers without draining their calls. */
  kill(signal: "TERM" | "KILL"): void {
    for (const worker of this.#workers.values()) {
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
      ...viewOf(this.plan, supervised, this.#workers, isWaiting, usage),
      ...route && { http: { host: route.host, port: route.port } },
    };
    const { reason } = this.#secretsWait;
    return reason === undefined ? view : { ...view, state: "waiting", reason };
  }

  get pids(): ReadonlyMap<WorkerNumber, number> {
    return new Map(
      [...this.#workers].flatMap(([number, { pid }]) =>
        pid === undefined ? [] : [[number, pid] as const]
      ),
    );
  }

  input(input: ProgramInput): void {
    this.#machine.input(input);
  }

  serves(services: readonly string[] | undefined, worker: WorkerNumber): void {
    this.#offers.services.ready(worker, services ?? this.plan.services);
    this.#servicesChanged();
  }

  advertises(worker: WorkerNumber, services: readonly string[], isAdded: boolean): void {
    if (isAdded) this.#offers.check(worker, services, this.#workers.get(worker)?.identity);
    this.#offers.services.change(worker, services, isAdded);
    this.#servicesChanged();
  }

  #servicesChanged(): void {
    this.#offer();
    this.#calls.refuseUnserved(this.#offers.services.offered);
    // Restrictions first, so that no step in between sends a worker a call that it lacks.
    const all = [...this.#offers.services.restrictions()].sort(([, a], [, b]) =>
      Number(!a) - Number(!b)
    );
    for (const [worker, services] of all) this.input({ type: "serves", worker, services });
  }

  #withdrawWorker(worker: WorkerNumber): void {
    const { offered } = this.#offers.services;
    this.#offers.services.remove(worker);
    if (this.#offers.services.offered.size !== offered.size) this.#servicesChanged();
  }

  holds(worker: WorkerNumber, prepared: unknown): void {
    this.#host.registry.transactions?.recover(
      this.#calls.channelTo(worker),
      [...this.#offers.services.of(worker)],
      prepared,
    );
  }

  answered(worker: WorkerNumber, call: CallNumber, answer: Json | ClusterError): void {
    const identity = this.#workers.get(worker)?.identity;
    this.#calls.answered(worker, call, identity === undefined ? answer : identity.checked(answer));
    this.input({ type: "answered", worker, call });
  }

  skipped(worker: WorkerNumber, call: CallNumber, error: ClusterError): void {
    this.#calls.answered(worker, call, error);
    this.input({ type: "skipped", worker, call });
  }

  faulty(
    worker: WorkerNumber,
    reason: string,
    shownBy: CallNumber | undefined,
    detailed: string,
  ): void {
    if (shownBy === undefined) return this.input({ type: "faulty", worker, reason });
    const error = new ClusterError("HANDLER_FAILED", `${this.plan.name} failed: ${detailed}`);
    this.#calls.answered(worker, shownBy, error);
    this.input({ type: "faulty", worker, reason, answered: shownBy });
  }

  ended(worker: WorkerNumber, how: ProgramEnd): void {
    this.#remove({ type: "ended", worker, how });
  }

  #remove(input: ProgramInput & { type: "ended" | "not-spawned" }): void {
    const { worker } = input;
    this.#web?.ended(worker);
    this.#lastEnded = this.#workers.get(worker)?.slot;
    this.#workers.get(worker)?.identity?.end();
    // Before the worker is deleted, since the resulting events need its slot number.
    this.input(input);
    // The machine may still be busy with an earlier input.
    queueMicrotask(() => this.#calls.ended(worker));
    this.#workers.delete(worker);
    this.#withdrawWorker(worker);
    if (this.#workers.size > 0) return;
    for (const told of this.#gone) told();
    this.#gone.clear();
  }

  log(slot: number, text: string, level?: string, trace?: string): void {
    this.#host.logs.add(this.plan.name, slot, text, level, trace);
  }

  strayLine(slot: number, text: string): void {
    this.log(slot, text);
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    this.log(
      slot,
      "its standard output is reserved for JSON messages: print to standard error",
      "warning",
    );
  }

  #perform(effect: ProgramEffect): void {
    switch (effect.type) {
      case "spawn":
        return this.#spawn(effect.worker, effect.slot);
      case "dispatch":
        return this.#dispatch(effect.worker, effect.call);
      case "cancel":
        return this.#codecOf(effect.worker)?.cancel(effect.call, effect.reason);
      case "fail":
        return this.#calls.fail(effect, this.plan.name);
      case "ping":
        return this.#codecOf(effect.worker)?.ping();
      case "check":
        return void this.#web?.check(effect.worker);
      case "route":
        return this.#web?.setRouted(effect.worker, effect.isRouted);
      case "drain":
        if (this.#web !== undefined) return void this.#web.drain(effect.worker);
        this.#calls.draining(effect.worker);
        this.#withdrawWorker(effect.worker);
        return this.#codecOf(effect.worker)?.drain();
      case "end-input":
        return this.#workers.get(effect.worker)?.endInput();
      case "kill":
        return this.#workers.get(effect.worker)?.kill(effect.signal);
      case "offer":
        this.#isOffered = effect.isOffered;
        return this.#offer();
      case "done":
        return this.#done(effect.of, effect.error);
      case "tell":
        return this.#tell(effect.news);
    }
  }

  #dispatch(worker: WorkerNumber, call: CallNumber): void {
    const codec = this.#codecOf(worker);
    const missing = this.#calls.missingFor(call, codec?.capabilities);
    if (missing !== undefined) {
      this.#calls.refuse(
        call,
        missing === "transactions"
          ? notTransactional(this.plan.name)
          : unsupported(missing, `Program ${this.plan.name}`),
      );
      return this.input({ type: "answered", worker, call });
    }
    const concurrency = this.#workers.get(worker)?.concurrency ?? this.plan.supervision.concurrency;
    if (this.#calls.grant(worker, call, concurrency)) return;
    const what = this.#calls.dispatch(worker, call);
    if (what !== undefined) codec?.call(call, what);
  }

  #codecOf(worker: WorkerNumber): Codec | undefined {
    return this.#workers.get(worker)?.codec;
  }

  #spawn(number: WorkerNumber, slot: number): void {
    this.#host.logs.begin(this.plan.name, slot, this.plan.supervision.protocol === "none");
    const worker = new Worker(number, slot, this);
    this.#workers.set(number, worker);
    if (this.#web === undefined) return this.#launch(worker);
    this.#web.prepare(number).then(
      (port) => this.#launch(worker, port),
      (error) => this.#remove({ type: "not-spawned", worker: number, reason: messageOf(error) }),
    );
  }

  /** Starts a worker's process. `port` is a web worker's own. */
  #launch(worker: Worker, port?: number): void {
    const { processes } = this.#host;
    const number = worker.worker;
    if (worker.isKilled) return this.ended(number, { code: null, signal: "SIGTERM" });
    try {
      const { name, allow } = this.#plan = withEnvFileOnce(processes, this.#plan);
      worker.identity = allow &&
        new WorkerIdentity(this.#host, name, allow, () => this.#renew(number));
      const start = startOf(this.plan, this.#held?.token, worker.identity?.env);
      if (start.secrets !== undefined) worker.hide(Object.values(start.secrets));
      worker.began(
        processes.spawn(port === undefined ? start : withPort(start, this.plan.env, port), worker),
        this.#codecFor(worker),
      );
      if (this.plan.supervision.maxMemoryBytes !== undefined) this.#host.memory.add(this);
    } catch (error) {
      this.#remove({ type: "not-spawned", worker: number, reason: messageOf(error) });
    }
  }

  /** Reloads, because a worker's token no longer trusts this node's certificate. */
  #renew(worker: WorkerNumber): void {
    if (!this.#workers.has(worker)) return;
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

  #codecFor(worker: Worker): Codec {
    const { name, services, supervision: { protocol, concurrency } } = this.plan;
    if (protocol === "none") return new DaemonCodec(worker);
    if (protocol === "plain") return new PlainCodec(worker.write, worker, this.plan.command[0]);
    const { node: { self, ports }, call } = this.#host;
    const parentOf = (call: CallNumber) => this.#calls.servedBy(worker.worker, call);
    const greeting = {
      program: name,
      services,
      worker: worker.slot,
      concurrency,
      node: { id: self.id, name: self.name, address: self.address },
      ...(this.#held === undefined ? {} : { group: this.#held }),
    };
    const own = new WorkerCalls(
      parentOf,
      worker.identity?.call ?? call,
      worker.write,
      this.#outliving,
    );
    return new MessageCodec(greeting, worker.write, worker, own, ports.clock);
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
    const log = this.#host.logs.lastWords(this.plan.name, this.#lastEnded);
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
    const worker = "worker" in news ? this.#workers.get(news.worker)?.slot : undefined;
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
