import { type Clock, ClusterError, type JsonObject, sleep } from "../../core/mod.ts";
import type { ProgramPlan } from "../program_options.ts";
import type { RunningProgram } from "./running_program.ts";
import { TRIAL_MS } from "../supervision/mod.ts";
import type { ProgramView } from "../../wire/mod.ts";

/** What has to be done so that a node runs other programs than it does. */
export interface ProgramChanges {
  /** Programs that it does not run yet. */
  readonly added: readonly ProgramPlan[];
  /** Programs whose workers have to be others. */
  readonly replaced: readonly ProgramPlan[];
  /** Programs that only need more workers, or fewer. */
  readonly scaled: readonly ProgramPlan[];
  /** Names of programs that it is no longer to run. */
  readonly removed: readonly string[];
}

/**
 * Compares the programs that run with those that are to run: programs that are not named stay as
 * they are.
 */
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

/** All of a plan that its workers are started with, as a text that can be compared. */
function essenceOf({ after: _after, env, supervision, ...plan }: ProgramPlan): string {
  const { workers: _workers, ...kept } = supervision;
  return JSON.stringify([plan, Object.entries(env).toSorted(), kept]);
}

/**
 * Ends programs, each when those that come after it have ended.
 *
 * @param programs none of them comes after a later one.
 * @param end ends one; resolves when that is done.
 */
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

/** The programs of a node by their names; none of them comes after a later one. */
export type ProgramsByName = ReadonlyMap<string, RunningProgram>;

/**
 * Has programs take the place of others, without losing a call: the new ones get ready beside the
 * old, all of them take over in one turn of the event loop, and the old ones end when the calls
 * that came to them are served.
 *
 * What may run only once ends before its successor starts: a program of a group, and one that
 * serves nothing, since it may hold a port.
 */
export class ProgramSuccession {
  /** Programs that are to take a place, and those that had one: they offer nothing. */
  readonly aside = new Set<RunningProgram>();
  readonly #clock: Clock;
  readonly #make: (plan: ProgramPlan) => RunningProgram;

  /** @param make a program that stands aside, and does not run yet. */
  constructor(clock: Clock, make: (plan: ProgramPlan) => RunningProgram) {
    this.#clock = clock;
    this.#make = make;
  }

  /**
   * Goes from the programs that there are to those of the plans; resolves when the others have
   * ended.
   *
   * @param take told of the programs that there are from now on, as they take over.
   * @throws {ClusterError} `RELOAD_FAILED` when a new one is no good: then nothing has changed,
   * unless its predecessor had to end first.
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
      // One that fails now is tried on, and says so.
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

/** Whether two of a program must not run beside each other. */
function isSingle(plan: ProgramPlan | undefined): boolean {
  return plan !== undefined && (plan.group !== undefined || plan.supervision.protocol === "none");
}

/** A program that runs beside the one whose place it is to take. */
interface TriedProgram {
  /** How it is run. */
  readonly plan: { readonly name: string };
  /** Starts it; fails when its first worker does. */
  order(order: "start"): Promise<void>;
  /** How it is now. */
  view(): ProgramView;
}

/**
 * Starts programs one after another, and waits until all have proved themselves: what is wrong with
 * a new one mostly shows at once. All at once they would take the processor from those that serve.
 *
 * @param programs none of them comes after a later one.
 * @throws {ClusterError} `RELOAD_FAILED` naming the one that is no good.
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
