import {
  ClusterError,
  type Json,
  maskedSecrets,
  messageOf,
  type Processes,
  type ProgramEnd,
  type ProgramLease,
  unsupported,
} from "../../../base/core/mod.ts";
import type { HostNode } from "../../../base/part/mod.ts";
import {
  initiatorName,
  JOIN_SERVICE,
  notTransactional,
  RECOVER_SERVICE,
  type ServiceRegistry,
  streamInTransaction,
} from "../../../base/rpc/mod.ts";
import { withoutProcessOne } from "../process_setting.ts";
import type { ProgramPlan, StartVariables } from "../program_options.ts";
import type { CallNumber, CallOutcome, ProgramInput, WorkerNumber } from "../supervision/mod.ts";
import { CheckCommand, type Starter } from "./check_command.ts";
import { startOf } from "./check_program.ts";
import type { Codec } from "./codec.ts";
import type { CopyWorkers } from "./copy_workers.ts";
import { healthcheckOf } from "./healthcheck.ts";
import type { MemoryWatch } from "./memory_watch.ts";
import { MessageCodec } from "./message_codec.ts";
import { networkOf, withNetwork } from "./own_network.ts";
import { DaemonCodec, PlainCodec } from "./plain_codec.ts";
import type { ProgramCalls } from "./program_calls.ts";
import type { HeldGroup } from "./program_group.ts";
import type { ProgramOffers } from "./program_offers.ts";
import type { RelayedWorkers } from "./relayed_workers.ts";
import { warnOfUnlistedPorts } from "./unlisted_ports.ts";
import { withPort } from "./web_workers.ts";
import { withoutProcess, Worker, type WorkerHandler } from "./worker.ts";
import { type CallForWorker, WorkerCalls } from "./worker_calls.ts";
import { type IdentityHost, WorkerIdentity } from "./worker_identity.ts";
import type { WorkerLogs } from "./worker_logs.ts";

/** What workers need from their node. */
export interface WorkersHost {
  readonly node: HostNode;
  readonly processes: Processes;
  readonly registry: Pick<ServiceRegistry, "transactions"> & IdentityHost["registry"];
  /** Calls a service for a worker. */
  readonly call: CallForWorker;
  readonly logs: WorkerLogs;
  readonly memory: MemoryWatch;
}

/** The program that the workers belong to. */
export interface WorkersOwner {
  readonly calls: ProgramCalls;
  readonly offers: ProgramOffers;
  /** Set if each worker gets a port of its own. */
  readonly ports:
    | Pick<RelayedWorkers, "prepare" | "ended">
      & Partial<Pick<RelayedWorkers, "inboundOf">>
      & Partial<Pick<CopyWorkers, "variables">>
    | undefined;
  plan(): ProgramPlan;
  /** The plan with the variables of its `envFile`. Throws if that cannot be read. */
  planToLaunch(): ProgramPlan;
  /** Its group, while this member holds that. */
  held(): HeldGroup | undefined;
  /** See `ProgramGroup.lease`. */
  lease(): ProgramLease | undefined;
  /** Feeds the supervision state machine. */
  input(input: ProgramInput): void;
  /** Updates the node's offers, after a change in what the workers serve. */
  offer(): void;
  /** Replaces a worker whose token no longer trusts this node's certificate. */
  renew(worker: WorkerNumber): void;
}

/** The processes of one program. It starts them, hands them calls and handles their events. */
export class ProgramWorkers implements WorkerHandler {
  /** The slot number of the worker that ended last. */
  lastEnded: number | undefined;
  readonly #host: WorkersHost;
  readonly #owner: WorkersOwner;
  readonly #calls: ProgramCalls;
  readonly #offers: ProgramOffers;
  readonly #workers = new Map<WorkerNumber, Worker>();
  /** The detached calls of workers that have ended. */
  readonly #outliving = new Set<AbortController>();
  /** Called when all processes have ended. */
  readonly #gone = new Set<() => void>();
  #hasWarned = false;

  constructor(host: WorkersHost, owner: WorkersOwner) {
    this.#host = host;
    this.#owner = owner;
    this.#calls = owner.calls;
    this.#offers = owner.offers;
    owner.calls.onOrdered.subscribe(() =>
      this.#workers.forEach(({ tickets }) => tickets?.revokeAll())
    );
  }

  /** The workers that have not ended. */
  get all(): ReadonlyMap<WorkerNumber, Worker> {
    return this.#workers;
  }

  get pids(): ReadonlyMap<WorkerNumber, number> {
    return new Map(
      [...this.#workers].flatMap(([number, { pid }]) =>
        pid === undefined ? [] : [[number, pid] as const]
      ),
    );
  }

  /** Resolves when all workers have ended. */
  untilEnded(): Promise<void> {
    if (this.#workers.size === 0) return Promise.resolve();
    return new Promise((resolve) => this.#gone.add(resolve));
  }

  /** Moves the running workers into the plan's fence, or out of any. One that cannot is killed. */
  async refence(): Promise<void> {
    const fence = this.#owner.plan().isolation?.fence;
    const moves = [...this.#workers.values()].map((worker) =>
      worker.pid &&
      this.#host.processes.setFence?.(worker.pid, fence).catch(() => worker.kill("KILL"))
    );
    await Promise.all(moves);
  }

  /** Withdraws a worker's services, and asks it to finish its calls. */
  drain(worker: WorkerNumber): void {
    this.#calls.draining(worker);
    this.#workers.get(worker)?.tickets?.revokeAll();
    this.#withdrawWorker(worker);
    this.codecOf(worker)?.drain();
  }

  dispatch(worker: WorkerNumber, call: CallNumber, isAhead?: true): void {
    const { name, supervision } = this.#owner.plan();
    const codec = this.codecOf(worker);
    const missing = this.#calls.missingFor(call, codec?.capabilities);
    if (missing !== undefined) {
      this.#calls.refuse(
        call,
        missing === "transactions"
          ? notTransactional(name)
          : missing === "transactions-0.5"
          ? streamInTransaction(name)
          : unsupported(missing, `Program ${name}`),
      );
      return this.input({ type: "answered", worker, call });
    }
    const concurrency = this.#workers.get(worker)?.concurrency ?? supervision.concurrency;
    const hasOnePhase = codec?.capabilities?.includes("one-phase") === true;
    if (this.#calls.grant(worker, call, concurrency, hasOnePhase)) return;
    const what = this.#calls.dispatch(worker, call);
    if (what !== undefined) codec?.call(call, what, isAhead);
  }

  /** Runs a daemon's `check` or `healthcheck`, and reports the result. */
  async check(worker: WorkerNumber): Promise<void> {
    const plan = this.#owner.plan();
    const unready = networkOf(plan) && await this.checkListening(worker);
    const failure = unready ?? (plan.check && await this.#runCheck(worker));
    this.input({ type: "checked", worker, failure });
  }

  /** Returns a message if a worker in an image does not listen, or fails its `healthcheck`. */
  async checkListening(worker: WorkerNumber): Promise<string | undefined> {
    const network = networkOf(this.#owner.plan());
    if (network === undefined) return undefined;
    const pid = this.#workers.get(worker)?.pid;
    if (pid === undefined) return "it has not started yet";
    const unreachable = await this.#host.processes.checkListening?.(pid, network).catch(messageOf);
    return unreachable ?? (this.#owner.plan().healthcheck && await this.#runCheck(worker));
  }

  #runCheck(worker: WorkerNumber): Promise<string | undefined> | string {
    return this.#workers.get(worker)?.check?.run() ?? "it has not started yet";
  }

  /** The ports that a worker in its own network namespace listens on, if that can be told. */
  async listeningPorts(worker: WorkerNumber): Promise<ReadonlySet<number> | undefined> {
    const network = networkOf(this.#owner.plan());
    const pid = this.#workers.get(worker)?.pid;
    if (network === undefined || pid === undefined) return undefined;
    const inbound = this.#owner.ports?.inboundOf?.(worker) ?? [];
    return await this.#host.processes.listeningPorts?.(pid, { ...network, inbound })
      .catch(() => undefined);
  }

  codecOf(worker: WorkerNumber): Codec | undefined {
    return this.#workers.get(worker)?.codec;
  }

  spawn(number: WorkerNumber, slot: number): void {
    const plan = this.#owner.plan();
    const { name, supervision, beforeStart } = plan;
    this.#host.logs.begin(name, slot, supervision.protocol === "none");
    const worker = new Worker(number, slot, this);
    this.#workers.set(number, worker);
    const port = this.#owner.ports?.prepare(number);
    if (port === undefined && beforeStart === undefined) return this.#launch(worker);
    const { killed } = worker;
    Promise.resolve(port).then(async (port) => ({ port, added: await beforeStart?.(killed) })).then(
      ({ port, added }) => this.#launch(worker, port, added),
      (error) => {
        if (worker.isKilled) this.ended(number, { code: null, signal: "SIGTERM" });
        else this.#remove({ type: "not-spawned", worker: number, reason: messageOf(error) });
      },
    );
  }

  /** Starts a worker's process. `port` is a web worker's own. */
  #launch(worker: Worker, port?: number, added?: StartVariables): void {
    const { processes, node: { ports: { clock } } } = this.#host;
    const number = worker.worker;
    if (worker.isKilled) return this.ended(number, { code: null, signal: "SIGTERM" });
    try {
      const plan = this.#owner.planToLaunch();
      if (plan.static) return worker.began(withoutProcess(worker), this.#codecFor(worker));
      const { name, allow, isolation } = plan;
      // Without `allow`, an isolated worker has no rights, and any other has those of its node.
      const rules = allow ?? (isolation && []);
      worker.identity = rules &&
        new WorkerIdentity(this.#host, name, rules, () => allow && this.#owner.renew(number));
      const start = startOf(plan, this.#owner.held()?.token, allow && worker.identity?.env, added);
      if (start.secrets !== undefined) worker.hide(Object.values(maskedSecrets(start)));
      if (worker.identity) worker.identity.onRefusal = (reason) => worker.log(reason, "warn");
      const inbound = this.#owner.ports?.inboundOf?.(number) ?? [];
      const running = (command: readonly string[]) => {
        const forwarded = withNetwork({ ...start, command }, { inbound });
        if (port === undefined) return forwarded;
        const published = withNetwork(forwarded, { published: port });
        if (plan.setPort === false) return published;
        const own = networkOf(plan)?.listen ?? port;
        return withPort(published, plan.env, own, this.#owner.ports?.variables);
      };
      const process = processes.spawn(running(plan.command), worker, this.#owner.lease());
      const check = plan.check &&
        withNetwork(withoutProcessOne(running(plan.check)), { sharedWith: process.pid });
      const log = (line: string) => worker.log(line);
      const report = (failure?: string) => this.input({ type: "health", worker: number, failure });
      worker.check = check
        ? new CheckCommand(clock, this.#inCurrentFence(), check, log)
        : healthcheckOf({ clock, processes }, plan, process, start, { log, report });
      worker.began(process, this.#codecFor(worker));
      void warnOfUnlistedPorts(clock, plan, worker, () => this.listeningPorts(number));
      const { maxMemoryBytes } = plan.supervision;
      if (maxMemoryBytes !== undefined) this.#host.memory.add(this, maxMemoryBytes);
    } catch (error) {
      this.#remove({ type: "not-spawned", worker: number, reason: messageOf(error) });
    }
  }

  /** Starts a worker's checks, which follow it from one fence to another. */
  #inCurrentFence(): Starter {
    const { processes } = this.#host;
    return {
      spawn: (start, handler) => {
        const fence = this.#owner.plan().isolation?.fence;
        const isolation = start.isolation && { ...start.isolation, fence };
        return processes.spawn({ ...start, isolation }, handler);
      },
      pausedMs: (start) => processes.pausedMs?.(start) ?? 0,
    };
  }

  #codecFor(worker: Worker): Codec {
    const { name, services, command, supervision: { protocol, concurrency } } = this.#owner.plan();
    if (protocol === "none") return new DaemonCodec(worker);
    if (protocol === "plain") return new PlainCodec(worker.write, worker, command[0]);
    const { node: { self, ports }, call } = this.#host;
    const parentOf = (call: CallNumber) => this.#calls.servedBy(worker.worker, call);
    const group = this.#owner.held();
    const greeting = {
      program: name,
      services,
      worker: worker.slot,
      concurrency,
      node: { id: self.id, name: self.name, address: self.address },
      ...(group === undefined ? {} : { group }),
    };
    const make = worker.identity?.call ?? call;
    const own = new WorkerCalls(
      parentOf,
      (service, body, options) =>
        service === JOIN_SERVICE || service === RECOVER_SERVICE
          ? this.#askTransactions(worker.worker, service, body)
          : make(service, body, options),
      worker.write,
      this.#outliving,
    );
    return new MessageCodec(greeting, worker.write, worker, own, ports.clock);
  }

  #askTransactions(worker: WorkerNumber, service: string, body: Json): Promise<Json> {
    const { transactions } = this.#host.registry;
    const { name } = this.#owner.plan();
    if (transactions === undefined) throw notTransactional(name);
    if (service === RECOVER_SERVICE) return transactions.recoverStore(name, body);
    const token = typeof body === "string" ? body : "";
    return transactions.join(token, name, this.#calls.channelTo(worker));
  }

  // WorkerHandler

  input(input: ProgramInput): void {
    this.#owner.input(input);
  }

  serves(services: readonly string[] | undefined, worker: WorkerNumber): void {
    this.#offers.services.ready(worker, services ?? this.#owner.plan().services);
    this.#servicesChanged();
  }

  advertises(worker: WorkerNumber, services: readonly string[], isAdded: boolean): void {
    if (isAdded) this.#offers.check(worker, services, this.#workers.get(worker)?.identity);
    else this.#workers.get(worker)?.tickets?.revokeAll();
    this.#offers.services.change(worker, services, isAdded);
    this.#servicesChanged();
  }

  #servicesChanged(): void {
    this.#owner.offer();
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
      [...this.#offers.services.of(worker), initiatorName(this.#owner.plan().name)],
      prepared,
    );
  }

  answered(worker: WorkerNumber, call: CallNumber, answer: Json | ClusterError): void {
    const identity = this.#workers.get(worker)?.identity;
    const checked = identity === undefined ? answer : identity.checked(answer);
    if (!this.#calls.handOff(worker, call, checked, this.#host.call)) {
      this.#calls.answered(worker, call, checked);
    }
    this.input({ type: "answered", worker, call, outcome: outcomeOf(answer) });
  }

  returned(worker: WorkerNumber, numbers: readonly CallNumber[]): void {
    const calls = numbers.map((call) => this.#calls.takeBack(worker, call));
    this.input({ type: "returned", worker, calls });
    this.#calls.refuseUnserved(this.#offers.services.offered);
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
    const error = new ClusterError(
      "HANDLER_FAILED",
      `${this.#owner.plan().name} failed: ${detailed}`,
    );
    this.#calls.answered(worker, shownBy, error);
    this.input({ type: "faulty", worker, reason, answered: shownBy });
  }

  ended(worker: WorkerNumber, how: ProgramEnd): void {
    this.#remove({ type: "ended", worker, how });
  }

  #remove(input: ProgramInput & { type: "ended" | "not-spawned" }): void {
    const { worker } = input;
    this.#owner.ports?.ended(worker);
    this.lastEnded = this.#workers.get(worker)?.slot;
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
    this.#host.logs.add(this.#owner.plan().name, slot, text, level, trace);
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
}

function outcomeOf(answer: Json | ClusterError): CallOutcome | undefined {
  if (!(answer instanceof ClusterError)) return "succeeded";
  return answer.code === "HANDLER_FAILED" ? "failed" : undefined;
}
