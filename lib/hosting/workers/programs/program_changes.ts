import { isDeepStrictEqual } from "node:util";
import type { ProgramPlan } from "../program_options.ts";
import { secretsOf } from "./program_secrets.ts";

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
    if (!canKeepWorkers(old, plan)) replaced.push(plan);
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

/** Whether a program that keeps its workers needs a new route in the proxy, or other secrets. */
export function isReconfigured(before: ProgramPlan, after: ProgramPlan): boolean {
  return before.secrets !== after.secrets || before.app?.release !== after.app?.release ||
    before.cwd !== after.cwd || JSON.stringify(before.http) !== JSON.stringify(after.http);
}

function canKeepWorkers(before: ProgramPlan, after: ProgramPlan): boolean {
  if (after.identity === undefined) return essenceOf(before) === essenceOf(after);
  // It would go on waiting for versions that the cluster may have deleted.
  if (before.secrets !== after.secrets && before.secrets && !secretsOf(before)?.held) return false;
  const seenBy = ({ identity, fileEnv, copy }: ProgramPlan) => [identity, fileEnv, copy?.id];
  return isDeepStrictEqual(seenBy(before), seenBy(after));
}

/**
 * A comparable string of those settings of a node's own program whose change requires new workers.
 */
function essenceOf(
  { env, supervision, ...all }: ProgramPlan,
): string {
  const { after: _after, minHealthyMs: _least, watchMs: _watch, override: _override, ...plan } =
    all;
  const { workers: _workers, ...kept } = supervision;
  return JSON.stringify([plan, Object.entries(env).toSorted(), kept]);
}
