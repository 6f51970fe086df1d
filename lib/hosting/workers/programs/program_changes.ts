import type { ProgramPlan } from "../program_options.ts";

/** The difference between two configurations. */
export interface ProgramChanges {
  /** Programs whose name is new. */
  readonly added: readonly ProgramPlan[];
  /** Programs whose workers must be replaced. */
  readonly replaced: readonly ProgramPlan[];
  /** Programs whose number of workers is the only change. */
  readonly scaled: readonly ProgramPlan[];
  /** The names of the programs to stop. */
  readonly removed: readonly string[];
  /** After the switch: the programs whose new version was accepted without running here. */
  readonly untried?: readonly { program: string; reason: "stopped" | "waiting" }[];
}

/** Compares the running programs with the wanted ones. */
export function changesBetween(
  running: readonly ProgramPlan[],
  wanted: readonly ProgramPlan[],
): ProgramChanges {
  const before = new Map(running.map((plan) => [plan.name, plan]));
  const replaced: ProgramPlan[] = [];
  const scaled: ProgramPlan[] = [];
  for (const plan of wanted) {
    const old = before.get(plan.name) ?? plan;
    if (essenceOf(old) !== essenceOf(plan)) replaced.push(plan);
    else if (isRescaled(old, plan)) scaled.push(plan);
  }
  const added = wanted.filter(({ name }) => !before.has(name));
  const removed = [...before.keys()].filter((name) => wanted.every((plan) => plan.name !== name));
  return { added, replaced, scaled, removed };
}

/** Whether two versions of a program differ in `workers`. */
export function isRescaled(before: ProgramPlan, after: ProgramPlan): boolean {
  return String(before.supervision.workers) !== String(after.supervision.workers);
}

/** A comparable string of the settings whose change requires new workers. */
function essenceOf(
  { after: _after, minHealthyMs: _minHealthyMs, override: _override, env, supervision, ...plan }:
    ProgramPlan,
): string {
  const { workers: _workers, ...kept } = supervision;
  return JSON.stringify([plan, Object.entries(env).toSorted(), kept]);
}
