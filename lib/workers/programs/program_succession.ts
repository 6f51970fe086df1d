import { type Clock, ClusterError, type JsonObject, sleep } from "../../core/mod.ts";
import type { ProgramPlan } from "../program_options.ts";
import type { RunningProgram } from "./running_program.ts";
import { TRIAL_MS } from "../supervision/mod.ts";
import type { ProgramView } from "../../wire/mod.ts";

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
function essenceOf({ after: _after, env, supervision, ...plan }: ProgramPlan): string {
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

/** A node's programs by name, in dependency order. */
export type ProgramsByName = ReadonlyMap<string, RunningProgram>;

/**
 * Switches to a new configuration without losing calls. The new programs start beside the old ones
 * and all take over in one event-loop turn; the old ones stop after serving their calls.
 *
 * A program in a group, or a daemon, which may hold a port, stops before its successor starts.
 */
export class ProgramSuccession {
  /** Programs that offer nothing: successors on trial, and predecessors that are draining. */
  readonly aside = new Set<RunningProgram>();
  readonly #clock: Clock;
  readonly #make: (plan: ProgramPlan) => RunningProgram;

  /** `make` creates a stopped program that offers nothing until `takeOver`. */
  constructor(clock: Clock, make: (plan: ProgramPlan) => RunningProgram) {
    this.#clock = clock;
    this.#make = make;
  }

  /**
   * Switches from `old` to `plans`, and resolves when the replaced programs have stopped.
   *
   * @param take receives the new set of programs as they take over.
   * @throws {ClusterError} `RELOAD_FAILED` if a new program fails. Nothing has changed then, unless
   * its predecessor had to stop first.
   */
  async run(
    old: ProgramsByName,
    plans: readonly ProgramPlan[],
    { added, replaced }: ProgramChanges,
    take: (programs: Map<string, RunningProgram>) => void,
  ): Promise<void> {
    const fresh = new Map([...added, ...replaced].map((plan) => [plan.name, this.#make(plan)]));
    const mayTry = ({ name }: ProgramPlan) =>
      !old.has(name) || ![old, fresh].some((programs) => isSingle(programs.get(name)?.plan));
    const tried = plans.filter(mayTry).flatMap(({ name }) => fresh.get(name) ?? []);
    for (const program of tried) this.aside.add(program);
    try {
      await tryPrograms(this.#clock, tried, noGood);
    } catch (error) {
      await Promise.all(tried.map((program) => this.#end(program)));
      throw error;
    }
    const next = new Map<string, RunningProgram>();
    for (const plan of plans) {
      const program = fresh.get(plan.name) ?? old.get(plan.name) as RunningProgram;
      program.follow(plan);
      next.set(plan.name, program);
    }
    const leaving = [...old.values()].filter((program) => next.get(program.plan.name) !== program);
    for (const program of leaving) {
      this.aside.add(program);
      program.stepAside();
    }
    take(next);
    for (const program of fresh.values()) {
      this.aside.delete(program);
      program.takeOver();
    }
    const failures: ClusterError[] = [];
    await endInOrder(leaving, async (program) => {
      await this.#end(program);
      const successor = fresh.get(program.plan.name);
      // A successor that fails now keeps being restarted, and the failure is reported.
      if (successor !== undefined && !tried.includes(successor)) {
        await tryPrograms(this.#clock, [successor], downError).catch((error) =>
          failures.push(error)
        );
      }
    });
    if (failures.length > 0) throw failures[0];
  }

  async #end(program: RunningProgram): Promise<void> {
    await program.retire();
    this.aside.delete(program);
  }
}

/** Whether two instances of a program must not overlap. */
function isSingle(plan: ProgramPlan | undefined): boolean {
  return plan !== undefined && (plan.group !== undefined || plan.supervision.protocol === "none");
}

/** A new program on trial. */
interface TriedProgram {
  readonly plan: { readonly name: string };
  /** Starts it; rejects if a worker crashes during startup. */
  order(order: "start"): Promise<void>;
  view(): ProgramView;
}

/**
 * Starts programs in order, then checks that they survive `TRIAL_MS`, since most faults show at
 * once. Starting them together would take CPU from the programs that are serving.
 *
 * @throws {ClusterError} `RELOAD_FAILED`, naming the program that failed.
 */
async function tryPrograms(
  clock: Clock,
  programs: readonly TriedProgram[],
  errorOf: typeof noGood,
): Promise<void> {
  for (const program of programs) {
    await program.order("start").catch((error) => {
      throw errorOf(program.plan.name, error.message, error.details);
    });
  }
  await sleep(clock, programs.length > 0 ? TRIAL_MS : 0);
  const weak = programs.find((program) => !isWell(program.view()));
  if (weak !== undefined) throw errorOf(weak.plan.name, "it did not stay up");
}

function isWell({ state, workers }: ProgramView): boolean {
  // Its group may run on another member.
  return state === "waiting" ||
    (state === "running" &&
      workers.every(({ state, restarts }) => state !== "waiting" && restarts === 0));
}

function noGood(name: string, reason: string, details: JsonObject = {}): ClusterError {
  const message = `Nothing has changed, because the new "${name}" failed: ${reason}`;
  return new ClusterError("RELOAD_FAILED", message, { details });
}

function downError(name: string, reason: string, details: JsonObject = {}): ClusterError {
  const message =
    `The new configuration is in effect, but "${name}" is down and being retried: ${reason}`;
  return new ClusterError("RELOAD_FAILED", message, { details });
}
