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
import { LogBook } from "./log_book.ts";
import { MemoryWatch } from "./memory_watch.ts";
import {
  changesBetween,
  endInOrder,
  type ProgramChanges,
  ProgramSuccession,
} from "./program_succession.ts";
import { type AcquireLock, ProgramGroup } from "./program_group.ts";
import { type ProgramWorld, RunningProgram } from "./running_program.ts";
import { answerServing, type OperatedProgram, type OperatedPrograms } from "./serving_requests.ts";
import type { CallForWorker } from "./worker_calls.ts";

/** The programs that one node runs. */
export class Programs implements OperatedPrograms {
  readonly #world: ProgramWorld;
  /** In the order in which they were given: none comes after a later one. */
  #programs = new Map<string, RunningProgram>();
  readonly #succession: ProgramSuccession;
  /** Resolves when the latest change of them is over. */
  #changed: Promise<unknown> = Promise.resolve();
  /** By their names. */
  readonly #groups = new Map<string, ProgramGroup>();
  readonly #lock: AcquireLock;
  /** Resolves when a program has been started, whatever came of it. */
  readonly #started = new Map<string, Promise<void>>();

  /**
   * Runs none yet.
   *
   * @param processes the programs of this machine.
   * @param lock gives groups their locks.
   */
  constructor(
    node: NodeContext,
    processes: Processes,
    registry: ServiceRegistry,
    call: CallForWorker,
    lock: AcquireLock,
  ) {
    const { ports: { clock }, events } = node;
    const logs = new LogBook(
      clock,
      ({ seq: _seq, at: _at, ...line }) => events.emit({ event: "line", ...line }),
    );
    this.#lock = lock;
    const memory = new MemoryWatch(clock, processes);
    this.#world = { node, processes, registry, call, logs, memory };
    this.#succession = new ProgramSuccession(clock, (plan) => this.#programOf(plan, true));
    const programsOf = (service: string) =>
      [...this.#programs.values()].map((program) => program.view())
        .filter(({ state, services }) => state !== "stopped" && services.includes(service));
    registry.isExpected = (service) => programsOf(service).length > 0;
    // One that ended may do so again: its callers would only hear later that it does not serve.
    registry.isStarting = (service) =>
      programsOf(service).some(({ workers }) =>
        workers.some(({ state, restarts }) => state === "starting" && restarts === 0)
      );
  }

  /**
   * Answers what the service `muster.serving` is asked.
   *
   * @throws {ClusterError} `BAD_REQUEST` when that makes no sense here.
   */
  answer(request: Json): Promise<Json> {
    return answerServing(this, this.#world.logs, request);
  }

  /**
   * Runs a program from now on, once those that it comes after are ready.
   *
   * @returns it, when its first worker takes calls, or was none: then it is tried on.
   * @throws {TypeError} when its name, or that of one of its services, is taken on this node.
   * @throws {ClusterError} `NOT_PERMITTED` when it cannot be started.
   */
  async run(plan: ProgramPlan): Promise<ServedProgram> {
    const { name, after } = plan;
    const { processes } = this.#world;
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
      // One that fails is tried on, and says so.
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
   * Runs these programs from now on, and no others; those that are to run as they do are left
   * alone.
   *
   * @param plans each behind those that it comes after.
   * @returns what was done, when all of it is.
   * @throws {ClusterError} `RELOAD_FAILED` when a new one is no good: then nothing has changed.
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
      await checkProgram(this.#world.processes, plan);
    }
    await this.#succession.run(this.#programs, plans, changes, (next) => this.#programs = next);
    this.#world.logs.keep(new Set(this.#programs.keys()));
    return changes;
  }

  /**
   * The program of that name.
   *
   * @throws {ClusterError} `BAD_REQUEST` naming the nearest when there is none.
   */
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
    const where = this.#world.node.self.name;
    throw new ClusterError("BAD_REQUEST", `${where} runs no program "${name}": ${hint}`);
  }

  /**
   * The programs of a group, none before one that it comes after.
   *
   * @throws {ClusterError} `BAD_REQUEST` when there is none.
   */
  findGroup(name: string): OperatedProgram[] {
    const found = [...this.#programs.values()].filter(({ plan }) => plan.group === name);
    if (found.length > 0) return found;
    const where = this.#world.node.self.name;
    throw new ClusterError("BAD_REQUEST", `${where} runs no program in the group "${name}"`);
  }

  /** How all of them are, with what they take of the machine where that can be told. */
  async views(): Promise<ProgramView[]> {
    const programs = [...this.#programs.values()];
    const leaders = programs.flatMap(({ pids }) => [...pids.values()]);
    const { promise, resolve } = Promise.withResolvers<UsageOfGroups | ClusterError>();
    if (leaders.length === 0) resolve(new Map());
    else this.#world.processes.usage(leaders, resolve);
    const usage = await promise;
    return programs.map((program) =>
      program.view(usage instanceof ClusterError ? undefined : usage)
    );
  }

  /** Which of them end again and again. */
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
    if (group === undefined) return new RunningProgram(plan, this.#world, undefined, isAside);
    const { ports: { clock }, events } = this.#world.node;
    const known = this.#groups.get(group) ?? new ProgramGroup(group, clock, events, this.#lock);
    this.#groups.set(group, known);
    return new RunningProgram(plan, this.#world, known, isAside);
  }

  /** Groups wait for no further turn. */
  #closeGroups(): void {
    for (const group of this.#groups.values()) group.close();
    this.#groups.clear();
  }

  /** The node leaves: the programs end in order, each before those that it comes after. */
  async leave(): Promise<void> {
    this.#closeGroups();
    await Promise.all([
      endInOrder([...this.#programs.values()], (program) => program.leave()),
      ...[...this.#succession.aside].map((program) => program.leave()),
    ]);
  }

  /** The node has to stay: what ran runs again. */
  resume(): void {
    for (const [name, ended] of this.#programs) {
      ended.stepAside();
      const program = this.#programOf(ended.plan);
      this.#programs.set(name, program);
      void program.order("start").catch(() => {});
    }
  }

  /** Ends whatever is left, without waiting for any call; resolves when nothing is. */
  async kill(graceMs: number): Promise<void> {
    this.#closeGroups();
    const programs = [...this.#programs.values(), ...this.#succession.aside];
    // What is told to leave is not started anew when it ends.
    const gone = Promise.all(programs.map((program) => program.leave()));
    for (const program of programs) program.kill("TERM");
    const killing = this.#world.node.ports.clock.setTimer(graceMs, () => {
      for (const program of programs) program.kill("KILL");
    });
    await gone;
    killing.cancel();
    for (const program of programs) program.close();
    this.#world.logs.close();
    this.#world.memory.stop();
  }
}
