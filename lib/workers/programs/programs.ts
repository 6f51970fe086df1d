import {
  ClusterError,
  type Json,
  type Metric,
  nearestOf,
  type Processes,
  type UsageOfGroups,
} from "../../core/mod.ts";
import type { NodeContext } from "../../part/mod.ts";
import type { ServiceRegistry } from "../../rpc/mod.ts";
import { PROGRAMS } from "../limits.ts";
import type { ProgramPlan, ServedProgram } from "../program_options.ts";
import type { ProgramView } from "../../wire/mod.ts";
import type { GroupView } from "../views.ts";
import { checkProgram } from "./check_program.ts";
import { WorkerLogs } from "./worker_logs.ts";
import { MemoryWatch } from "./memory_watch.ts";
import {
  changesBetween,
  endInOrder,
  type ProgramChanges,
  ProgramSuccession,
} from "./program_succession.ts";
import { type AcquireLock, ProgramGroup } from "./program_group.ts";
import { type ProgramHost, RunningProgram } from "./running_program.ts";
import { answerServing, type OperatedProgram, type OperatedPrograms } from "./serving_requests.ts";
import type { CallForWorker } from "./worker_calls.ts";

/** The programs that one node runs. */
export class Programs implements OperatedPrograms {
  readonly #host: ProgramHost;
  /** In dependency order. */
  #programs = new Map<string, RunningProgram>();
  readonly #succession: ProgramSuccession;
  /** Serializes configuration changes. */
  #changed: Promise<unknown> = Promise.resolve();
  readonly #groups = new Map<string, ProgramGroup>();
  readonly #lock: AcquireLock;
  /** Resolves when a program's first start has succeeded or failed. */
  readonly #started = new Map<string, Promise<void>>();

  /** Starts without programs. `lock` acquires the locks of groups. */
  constructor(
    node: NodeContext,
    processes: Processes,
    registry: ServiceRegistry,
    call: CallForWorker,
    lock: AcquireLock,
  ) {
    const { ports: { clock }, events } = node;
    const logs = new WorkerLogs(
      clock,
      ({ seq: _seq, at: _at, ...line }) => events.emit({ event: "line", ...line }),
    );
    this.#lock = lock;
    const memory = new MemoryWatch(clock, processes);
    this.#host = { node, processes, registry, call, logs, memory };
    this.#succession = new ProgramSuccession(clock, (plan) => this.#programOf(plan, true));
    const programsOf = (service: string) =>
      [...this.#programs.values()].map((program) => program.view())
        .filter(({ state, services }) => state !== "stopped" && services.includes(service));
    registry.isExpected = (service) => programsOf(service).length > 0;
    // A worker that has crashed may do so again, so waiting for it would only delay the error.
    registry.isStarting = (service) =>
      programsOf(service).some(({ workers }) =>
        workers.some(({ state, restarts }) => state === "starting" && restarts === 0)
      );
  }

  /** Serves `muster.serving`. Throws `BAD_REQUEST` for an invalid request. */
  answer(request: Json): Promise<Json> {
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
    if (this.#programs.has(name)) throw new TypeError(`This node already runs a program "${name}"`);
    if (this.#programs.size >= PROGRAMS) {
      throw new TypeError(`This node already runs ${PROGRAMS} programs, which is the limit`);
    }
    const missing = after.find((each) => !this.#programs.has(each));
    if (missing !== undefined) {
      throw new TypeError(`"${name}" comes after "${missing}", which this node does not run`);
    }
    const program = this.#programOf(plan);
    this.#programs.set(name, program);
    const checked = checkProgram(processes, plan);
    const started = Promise.all([checked, ...after.map((each) => this.#started.get(each))])
      .then(() => program.order("start"))
      // Supervision reports a failed start, and retries it.
      .catch(() => {});
    this.#started.set(name, started);
    try {
      await checked;
    } catch (error) {
      this.#programs.delete(name);
      throw error;
    }
    await started;
    return program;
  }

  /**
   * Switches to exactly these programs, given in dependency order. Unchanged ones keep running.
   *
   * @throws {ClusterError} `RELOAD_FAILED` if a new program fails: see `ProgramSuccession.run`.
   */
  become(plans: readonly ProgramPlan[]): Promise<ProgramChanges> {
    const done = this.#changed.then(() => this.#become(plans));
    this.#changed = done.catch(() => {});
    return done;
  }

  async #become(plans: readonly ProgramPlan[]): Promise<ProgramChanges> {
    const running = [...this.#programs.values()].map(({ plan }) => plan);
    const changes = changesBetween(running, plans);
    for (const plan of [...changes.added, ...changes.replaced]) {
      await checkProgram(this.#host.processes, plan);
    }
    await this.#succession.run(this.#programs, plans, changes, (next) => this.#programs = next);
    this.#host.logs.keep(new Set(this.#programs.keys()));
    return changes;
  }

  /** Finds a program by name, or throws `BAD_REQUEST` with a suggestion. */
  find(name: string): OperatedProgram {
    const program = this.#programs.get(name);
    if (program !== undefined) return program;
    const names = [...this.#programs.keys()];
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
    const found = [...this.#programs.values()].filter(({ plan }) => plan.group === name);
    if (found.length > 0) return found;
    const where = this.#host.node.self.name;
    throw new ClusterError("BAD_REQUEST", `${where} runs no program in the group "${name}"`);
  }

  /** The status of all programs, with their resource use where available. */
  async views(): Promise<ProgramView[]> {
    const programs = [...this.#programs.values()];
    const leaders = programs.flatMap(({ pids }) => [...pids.values()]);
    const { promise, resolve } = Promise.withResolvers<UsageOfGroups | ClusterError>();
    if (leaders.length === 0) resolve(new Map());
    else this.#host.processes.usage(leaders, resolve);
    const usage = await promise;
    return programs.map((program) =>
      program.view(usage instanceof ClusterError ? undefined : usage)
    );
  }

  /** Reports which programs are in a crash loop. */
  *metrics(): Iterable<Metric> {
    for (const [program, running] of this.#programs) {
      const isLooping = running.view().state === "crash-looping";
      yield ["muster_program_crash_looping", Number(isLooping), { program }];
    }
  }

  groups(): GroupView[] {
    const named = new Set([...this.#programs.values()].map(({ plan }) => plan.group));
    return [...this.#groups.values()].filter(({ name }) => named.has(name))
      .map((group) => group.view());
  }

  #programOf(plan: ProgramPlan, isAside = false): RunningProgram {
    const { group } = plan;
    if (group === undefined) return new RunningProgram(plan, this.#host, undefined, isAside);
    const { ports: { clock }, events } = this.#host.node;
    const known = this.#groups.get(group) ?? new ProgramGroup(group, clock, events, this.#lock);
    this.#groups.set(group, known);
    return new RunningProgram(plan, this.#host, known, isAside);
  }

  #closeGroups(): void {
    for (const group of this.#groups.values()) group.close();
    this.#groups.clear();
  }

  /** Stops all programs gracefully, in reverse dependency order. */
  async leave(): Promise<void> {
    this.#closeGroups();
    await Promise.all([
      endInOrder([...this.#programs.values()], (program) => program.leave()),
      ...[...this.#succession.aside].map((program) => program.leave()),
    ]);
  }

  /** Starts the programs again after a cancelled leave. */
  resume(): void {
    for (const [name, ended] of this.#programs) {
      ended.stepAside();
      const program = this.#programOf(ended.plan);
      this.#programs.set(name, program);
      void program.order("start").catch(() => {});
    }
  }

  /** Sends SIGTERM without draining, and SIGKILL after `graceMs`. Resolves when all have ended. */
  async kill(graceMs: number): Promise<void> {
    this.#closeGroups();
    const programs = [...this.#programs.values(), ...this.#succession.aside];
    // `leave` keeps the killed workers from being restarted.
    const gone = Promise.all(programs.map((program) => program.leave()));
    for (const program of programs) program.kill("TERM");
    const killing = this.#host.node.ports.clock.setTimer(graceMs, () => {
      for (const program of programs) program.kill("KILL");
    });
    await gone;
    killing.cancel();
    for (const program of programs) program.close();
    this.#host.logs.close();
    this.#host.memory.stop();
  }
}
