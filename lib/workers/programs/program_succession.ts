import {
  type Clock,
  ClusterError,
  type JsonObject,
  type Millis,
  onAbort,
  sleep,
} from "../../core/mod.ts";
import type { ProgramPlan, SwitchOptions } from "../program_options.ts";
import type { RunningProgram } from "./running_program.ts";
import { CHECK_INTERVAL_MS, FAILED_CHECKS, TRIAL_MS } from "../supervision/mod.ts";

/** The difference between two configurations. */
export interface ProgramChanges {
  /** New programs. */
  readonly added: readonly ProgramPlan[];
  /** Programs whose workers must be replaced. */
  readonly replaced: readonly ProgramPlan[];
  /** Programs whose number of workers is the only change. */
  readonly scaled: readonly ProgramPlan[];
  /** The names of the programs to stop. */
  readonly removed: readonly string[];
}

/** Compares the running programs with the wanted ones. */
export function changesBetween(
  running: readonly ProgramPlan[],
  wanted: readonly ProgramPlan[],
): ProgramChanges {
  const before = new Map(running.map((plan) => [plan.name, plan]));
  const changed = wanted.filter((plan) => {
    const old = before.get(plan.name);
    return old !== undefined && essenceOf(old) !== essenceOf(plan);
  });
  return {
    added: wanted.filter(({ name }) => !before.has(name)),
    replaced: changed,
    scaled: wanted.filter((plan) => {
      const workers = before.get(plan.name)?.supervision.workers;
      return workers !== undefined && !changed.includes(plan) &&
        String(workers) !== String(plan.supervision.workers);
    }),
    removed: running.map(({ name }) => name)
      .filter((name) => wanted.every((plan) => plan.name !== name)),
  };
}

/** A comparable string of the settings whose change requires new workers. */
function essenceOf(
  { after: _after, minHealthyMs: _minHealthyMs, env, supervision, ...plan }: ProgramPlan,
): string {
  const { workers: _workers, ...kept } = supervision;
  return JSON.stringify([plan, Object.entries(env).toSorted(), kept]);
}

/** Stops programs, given in dependency order, each after those that depend on it. */
export async function endInOrder<P extends { readonly plan: Pick<ProgramPlan, "name" | "after"> }>(
  programs: readonly P[],
  end: (program: P) => Promise<void>,
): Promise<void> {
  const ended = new Map<string, Promise<void>>();
  for (const program of programs.toReversed()) {
    const { name } = program.plan;
    const later = programs.filter(({ plan }) => plan.after.includes(name));
    const laterEnded = Promise.all(later.map(({ plan }) => ended.get(plan.name)));
    ended.set(name, laterEnded.then(() => end(program)));
  }
  await Promise.all(ended.values());
}

/** What a succession needs from the node's programs. */
export interface SuccessionHost {
  readonly clock: Clock;
  /** Programs that offer nothing: successors that are starting, and their predecessors. */
  readonly aside: Set<RunningProgram>;
  /** Aborted when the node leaves. Nothing may be started then. */
  readonly leaving: AbortSignal;
  /** Creates a stopped program that offers nothing until `takeOver`. */
  make(plan: ProgramPlan): RunningProgram;
  /** Replaces programs in the node's list. */
  swap(before: readonly RunningProgram[], after: readonly RunningProgram[]): void;
}

/** How a succession runs. */
export interface SuccessionOptions extends SwitchOptions {
  /** The operator's command, if it replaces a program with itself. A restart does not wait. */
  readonly order?: "reload" | "restart";
}

/**
 * One switch of an owner's programs, all or nothing, without losing calls or requests.
 *
 * 1. The new programs start beside the old ones. Those that serve calls must survive a second.
 * 2. They all take over in one event-loop turn. The old ones stay as standby: a web
 *    program's get the requests that the new workers cannot answer.
 * 3. A daemon, which may hold a port, or a program in a group stops, and its successor starts.
 * 4. After the longest `minHealthyMs` among the new programs, the old ones stop.
 *
 * If a new worker fails before that, the old programs take over again, and those that were stopped
 * in step 3 start again.
 */
export class ProgramSuccession {
  readonly #host: SuccessionHost;
  readonly #plans: readonly ProgramPlan[];
  readonly #old: readonly RunningProgram[];
  /** One for each plan: a new program, or an old one that stays. */
  readonly #next: readonly RunningProgram[];
  readonly #fresh: readonly RunningProgram[];
  readonly #outgoing: readonly RunningProgram[];
  /** The old programs that were stopped in step 3, and whether each was meant to run. */
  readonly #stopped = new Map<RunningProgram, { isWanted: boolean; ended: Promise<void> }>();
  /** Aborted with the error that ends the trial. */
  readonly #failure = new AbortController();
  #isTrial = true;
  #hasSwitched = false;

  /** `old` and `plans` are in dependency order. Only the plans in `renewed` get new workers. */
  constructor(
    host: SuccessionHost,
    old: readonly RunningProgram[],
    plans: readonly ProgramPlan[],
    renewed: readonly ProgramPlan[],
  ) {
    this.#host = host;
    this.#plans = plans;
    this.#old = old;
    this.#next = plans.map((plan) =>
      renewed.includes(plan) ? host.make(plan) : named(old, plan) as RunningProgram
    );
    this.#fresh = this.#next.filter((program) => !old.includes(program));
    this.#outgoing = old.filter((program) => !this.#next.includes(program));
  }

  /**
   * Resolves when the replaced programs have stopped.
   *
   * @throws {ClusterError} `RELOAD_FAILED` once the old programs are back.
   */
  async run({ trial = true, signal, order }: SuccessionOptions): Promise<void> {
    const { leaving, aside } = this.#host;
    this.#isTrial = trial;
    const cancel = (reason: string) => () =>
      this.#failure.abort(new ClusterError("RELOAD_FAILED", `Nothing has changed: ${reason}`));
    const cleanups = [
      onAbort(leaving, cancel("the node is leaving")),
      onAbort(signal, cancel("the switch was cancelled")),
      // Otherwise the group would move to another member, and its new programs go untried.
      ...this.#outgoing.map((program) => program.pinGroup()),
    ];
    for (const program of this.#fresh) {
      const predecessor = named(this.#old, program.plan);
      if (predecessor?.plan.http !== undefined) program.scaleLike(predecessor, order !== undefined);
      aside.add(program);
      program.onFailure = (reason, details) => this.#fail(program, reason, details);
    }
    const failed = new Promise<never>((_, reject) =>
      onAbort(this.#failure.signal, () => reject(this.#failure.signal.reason))
    );
    try {
      await Promise.race([failed, this.#try(order !== "restart")]);
    } catch (error) {
      throw await this.#goBack(ClusterError.from(error));
    } finally {
      for (const program of this.#fresh) program.onFailure = undefined;
      for (const cleanup of cleanups) cleanup?.();
    }
    for (const [at, program] of this.#next.entries()) program.follow(this.#plans[at]!);
    await endInOrder(this.#outgoing, (program) => this.#end(program));
  }

  /**
   * Switches without a trial, for development: calls and requests wait for the new programs. Each
   * waits only for its `after` and for what is in its way, and a later succession may replace it
   * meanwhile. Unchanged programs that are down start again.
   *
   * Resolves when each program is ready or has failed. The old ones may still be stopping.
   */
  async runAtOnce(): Promise<void> {
    const { aside, leaving } = this.#host;
    this.#switch();
    for (const old of this.#outgoing) if (!named(this.#next, old.plan)) void this.#end(old);
    const started = new Map<string, Promise<void>>();
    const start = async (program: RunningProgram, plan: ProgramPlan) => {
      program.follow(plan);
      const predecessor = named(this.#outgoing, plan);
      if (predecessor !== undefined) {
        await program.holdPort();
        void this.#end(predecessor);
      }
      await Promise.all(plan.after.map((name) => started.get(name)));
      if (program.isRetired || aside.has(program)) return;
      const blockers = [...aside].filter((old) => isInTheWay(old.plan, plan));
      await Promise.all(blockers.map((old) => this.#end(old)));
      if (program.isRetired || program.wasStopped || leaving.aborted) return;
      // Supervision reports a failed start.
      await program.order("start").catch(() => {});
    };
    for (const [at, plan] of this.#plans.entries()) {
      started.set(plan.name, start(this.#next[at]!, plan));
    }
    await Promise.all(started.values());
  }

  async #try(mustLast: boolean): Promise<void> {
    const blockers = this.#outgoing.filter((old) =>
      this.#fresh.some(({ plan }) => isInTheWay(old.plan, plan))
    );
    const late = this.#fresh.filter(({ plan }) =>
      blockers.some((old) => isInTheWay(old.plan, plan))
    );
    const early = this.#fresh.filter((program) => !late.includes(program));
    // With nothing to protect, a program can call those in its `after` while it starts.
    if (this.#old.length === 0) this.#switch();
    await this.#start(early);
    if (early.some(({ plan }) => plan.supervision.protocol !== "none")) await this.#watch(TRIAL_MS);
    this.#switch();
    await endInOrder(blockers, (program) => this.#stop(program));
    await this.#start(late);
    if (!mustLast) return;
    const running = this.#fresh.filter((program) => program.view().state !== "waiting");
    await this.#watch(Math.max(
      0,
      ...running.map(({ plan }) => Math.max(plan.minHealthyMs ?? 0, isSingle(plan) ? TRIAL_MS : 0)),
    ));
    await Promise.all(running.map((program) => this.#confirm(program)));
  }

  /**
   * Ends a trial with a health check. The periodic ones take longer to notice a hung server, and a
   * crash is reported only when all of the worker's processes have ended.
   */
  async #confirm(program: RunningProgram): Promise<void> {
    for (let round = 1; this.#isTrial && !this.#failure.signal.aborted; round++) {
      const failure = await program.checkHealth();
      if (failure === undefined) return;
      if (round === FAILED_CHECKS) return this.#fail(program, failure.reason, failure.details);
      await this.#watch(CHECK_INTERVAL_MS);
    }
  }

  /** Starts programs in order. Starting them together would take CPU from those that serve. */
  async #start(programs: readonly RunningProgram[]): Promise<void> {
    for (const program of programs) {
      this.#failure.signal.throwIfAborted();
      await program.order("start")
        .catch((error) => this.#fail(program, error.message, error.details));
    }
  }

  async #watch(durationMs: Millis): Promise<void> {
    if (!this.#isTrial || durationMs === 0) return;
    await sleep(this.#host.clock, durationMs, this.#failure.signal);
  }

  #fail({ plan }: RunningProgram, reason: string, details: JsonObject = {}): void {
    if (!this.#isTrial) return;
    const outcome = this.#hasSwitched && this.#old.length > 0
      ? "The previous version is back"
      : "Nothing has changed";
    const message = `${outcome}, because the new "${plan.name}" failed: ${reason}`;
    this.#failure.abort(new ClusterError("RELOAD_FAILED", message, { details }));
  }

  #switch(): void {
    this.#failure.signal.throwIfAborted();
    if (this.#hasSwitched) return;
    this.#hasSwitched = true;
    this.#handOver(this.#old, this.#next);
  }

  #handOver(from: readonly RunningProgram[], to: readonly RunningProgram[]): void {
    const { aside } = this.#host;
    for (const program of from.filter((program) => !to.includes(program))) {
      aside.add(program);
      program.stepAside();
    }
    this.#host.swap(from, to);
    for (const program of to.filter((program) => !from.includes(program))) {
      aside.delete(program);
      program.takeOver();
    }
  }

  #stop(program: RunningProgram): Promise<void> {
    if (this.#failure.signal.aborted) return Promise.resolve();
    const isWanted = program.view().state !== "stopped";
    const ended = this.#end(program);
    this.#stopped.set(program, { isWanted, ended });
    return ended;
  }

  /** Restores the old programs. Returns the error to report, which names any that stay down. */
  async #goBack(error: ClusterError): Promise<ClusterError> {
    const restarting: RunningProgram[] = [];
    const restored = this.#old.map((program) => {
      const stopped = this.#stopped.get(program);
      if (stopped === undefined) return program;
      const again = this.#host.make(program.plan);
      // Since it was stopped, operators' commands have reached only its successor.
      const successor = named(this.#fresh, program.plan);
      again.scaleLike(successor?.wasScaled ? successor : program, true);
      if (stopped.isWanted && !successor?.wasStopped) restarting.push(again);
      return again;
    });
    if (this.#hasSwitched) this.#handOver(this.#next, restored);
    await endInOrder(this.#fresh, (program) => this.#end(program));
    await Promise.all([...this.#stopped.values()].map(({ ended }) => ended));
    let { message } = error;
    for (const program of restarting) {
      if (this.#host.leaving.aborted || program.wasStopped) continue;
      await program.order("start").catch((cause) => {
        message += `; the previous "${program.plan.name}" is down too, and being retried: ` +
          cause.message;
      });
    }
    return new ClusterError("RELOAD_FAILED", message, { details: error.details ?? {} });
  }

  async #end(program: RunningProgram): Promise<void> {
    await program.retire();
    this.#host.aside.delete(program);
  }
}

function named(
  programs: readonly RunningProgram[],
  { name }: ProgramPlan,
): RunningProgram | undefined {
  return programs.find(({ plan }) => plan.name === name);
}

/** Whether two instances of a program must not overlap. */
function isSingle({ group, supervision }: ProgramPlan): boolean {
  return group !== undefined || (supervision.protocol === "none" && supervision.isWeb !== true);
}

/** Whether an old program must stop before a new one can start. */
function isInTheWay(old: ProgramPlan, fresh: ProgramPlan): boolean {
  if (old.name === fresh.name) return isSingle(old) || isSingle(fresh);
  // Only versions of the same program can share a host name on a port.
  if (old.http === undefined || !old.http.port || old.http.port !== fresh.http?.port) return false;
  const { hosts: wanted = [""] } = fresh.http;
  return (old.http.hosts ?? [""]).some((host) => wanted.includes(host));
}
