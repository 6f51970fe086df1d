import { type Random, randomBelow, sample, SeededRandom } from "../../../../lib/base/core/mod.ts";
import type { ProgramPlan } from "../../../../lib/hosting/workers/mod.ts";
import { generatePair, isValid, pick, withField, without } from "./generated_files.ts";
import { timeOf, trialOf, type Violation, violationsOf } from "./guarantees.ts";
import { type Behavior, START_MS } from "./scripted_programs.ts";
import { fileOf, type Programs } from "./simulated_member.ts";
import { type Observation, observe, type Order, type SwitchCase } from "./switch_case.ts";

/** Each is longer than a request usually waits for a worker, but within the timeouts. */
const SLOW: readonly Behavior[] = [{ startMs: 7_000 }, { stopMs: 6_000 }, { stopMs: Infinity }];

/** A case that breaks a guarantee. */
export interface Counterexample extends Violation {
  readonly seen: Observation;
}

/** Throws the smallest form of the first counterexample, with the command that replays it. */
export async function checkSeeds(first: number, last: number, most = Infinity): Promise<void> {
  for (let seed = first; seed <= last; seed++) {
    const replay =
      `Seed ${seed}. Replay: deno test -P tests/hosting/workers/switching/simulation_slow_test.ts ` +
      `-- --seeds ${seed}${most < Infinity ? ` --most ${most}` : ""}`;
    try {
      await check(explore(seed, most));
    } catch (cause) {
      throw new Error(replay, { cause });
    }
  }
}

/** As `checkSeeds`, for one given pair of files. */
export function checkCase(given: SwitchCase, most: number): Promise<void> {
  return check(explore(0, most, given));
}

async function check(runs: AsyncIterable<Observation>): Promise<void> {
  for await (const seen of runs) {
    const [violation] = violationsOf(seen);
    if (violation !== undefined) throw new Error(report(await shrink({ ...violation, seen })));
  }
}

/**
 * Runs a seed's pair of files undisturbed, then with each failure at each step, then with a second
 * failure during the revert. `most` limits the disturbed runs to a sample.
 */
export async function* explore(
  seed: number,
  most = Infinity,
  pair?: SwitchCase,
): AsyncGenerator<Observation> {
  const random = new SeededRandom(seed);
  const undisturbed = await observe(pair ?? generateCase(random));
  yield undisturbed;
  const failures = [...failuresOf(undisturbed)];
  const interruptions = [...interruptionsOf(random, undisturbed)];
  // Drawn in full, so that a sample has only cases of the seed's complete run.
  const shuffled = <T>(cases: T[]) => sample(random, cases, cases.length);
  const [failing, interrupted] = [shuffled(failures), shuffled(interruptions)];
  const share = Math.ceil(most / 3);
  for (const [index, given] of failing.slice(0, share).entries()) {
    const failed = await observe(given);
    yield failed;
    const own = new SeededRandom(seed * 1_000 + index);
    const second = [...interruptionsOf(own, failed)];
    const isOldBroken = second.length === 0 || own.next() < 0.3;
    yield await observe(isOldBroken ? { ...given, isOldBroken } : pick(own, second));
  }
  for (const given of interrupted.slice(0, share)) yield await observe(given);
}

function generateCase(random: Random): SwitchCase {
  const { old, next } = generatePair(random);
  const names = Object.keys({ ...old, ...next });
  const slow = names.filter(() => random.next() < 0.2).map((name) => [name, pick(random, SLOW)]);
  const before = Object.keys(old).flatMap((program): Order[] => [
    ...random.next() < 0.15 ? [scaleOf(random, program)] : [],
    ...random.next() < 0.1 ? [{ op: "stop", program } as const] : [],
  ]);
  const via = pick(random, ["release", "release", "deploy", "config"] as const);
  const elsewhere = random.next() < 0.2 && { groupElsewhere: "g" };
  return { via, old, next, slow: Object.fromEntries(slow), before, ...elsewhere };
}

function scaleOf(random: Random, program: string): Order {
  return { op: "scale", program, workers: 1 + randomBelow(random, 4) };
}

/** The case with each way in which each of its new processes can fail, and each new port taken. */
function* failuresOf({ given, old, next, spawns }: Observation): Iterable<SwitchCase> {
  for (const plan of next.plans) {
    const { name: program, http } = plan;
    const count = spawns.filter((each) => each.program === program && each.version === "v2").length;
    // Workers beyond the fewest may be added after the trial.
    for (let spared = 0; spared < Math.min(count, plan.supervision.workers[0]); spared++) {
      for (const behavior of faultsOf(plan, given.slow[program])) {
        yield { ...given, fault: { program, spared, behavior } };
      }
    }
    if (http === undefined || old.plans.some((each) => each.http?.port === http.port)) continue;
    yield { ...given, takenPort: http.port };
  }
}

/** The faults that a trial must notice. */
function* faultsOf(plan: ProgramPlan, slow: Behavior = {}): Iterable<Behavior> {
  yield { isRefused: true };
  yield { exitsAfterMs: 20 };
  const reportsReadiness = plan.http !== undefined || plan.supervision.protocol === "messages";
  if (reportsReadiness) yield { startMs: Infinity };
  const readyMs = (reportsReadiness ? slow.startMs : undefined) ?? START_MS;
  const trialMs = trialOf(plan);
  for (const afterMs of trialMs === 0 ? [] : [readyMs + 300, readyMs + trialMs - 50]) {
    yield { exitsAfterMs: afterMs };
    if (plan.http?.health !== undefined) yield { unhealthyAfterMs: afterMs };
  }
}

/** The case with a cancel, a leave and an operator's command at and between all of its steps. */
function* interruptionsOf(random: Random, seen: Observation): Iterable<SwitchCase> {
  const { given, startedAt, steps, verdict } = seen;
  const times = [...new Set([startedAt, ...steps.map(({ at }) => at)])]
    .filter((at) => at <= (verdict?.at ?? 0)).map((at) => at - startedAt);
  const moments = times.slice(0, -1).flatMap((at, index) => {
    const gapMs = times[index + 1]! - at;
    return [at + 0.002, ...gapMs > 500 ? [at + gapMs / 2, at + gapMs - 50] : []];
  });
  const names = Object.keys({ ...given.old, ...given.next });
  for (const moment of moments) {
    const program = pick(random, names);
    const isStopped = given.before?.some((each) => each.op === "stop" && each.program === program);
    const others = isStopped ? ["start"] as const : ["stop", "stop", "restart", "reload"] as const;
    const actions = [
      ...given.via === "config" ? [] : ["cancel"] as const,
      "leave" as const,
      random.next() < 0.3 ? scaleOf(random, program) : { op: pick(random, others), program },
    ];
    const atMs = Number(moment.toFixed(3));
    for (const action of actions) yield { ...given, during: { atMs, action } };
  }
}

/** Removes programs, fields and events for as long as the same guarantee is broken. */
export async function shrink(found: Counterexample): Promise<Counterexample> {
  for (const given of simplerThan(found.seen.given)) {
    if (!isValid(given.old) || !isValid(given.next)) continue;
    const seen = await observe(given);
    const same = violationsOf(seen).find(({ guarantee }) => guarantee === found.guarantee);
    if (same !== undefined) return await shrink({ ...found, ...same, seen });
  }
  return found;
}

function* simplerThan(given: SwitchCase): Iterable<SwitchCase> {
  const { old, next, slow, before = [], fault } = given;
  for (const part of ["during", "isOldBroken", "fault", "takenPort", "groupElsewhere"]) {
    if (part in given) yield without({ ...given }, part) as unknown as SwitchCase;
  }
  for (const order of before) yield { ...given, before: before.filter((each) => each !== order) };
  for (const name of Object.keys(slow)) yield { ...given, slow: without(slow, name) };
  for (const name of Object.keys({ ...old, ...next })) {
    const orders = before.filter(({ program }) => program !== name);
    yield { ...given, old: without(old, name), next: without(next, name), before: orders };
    const fields = [old[name], next[name]].flatMap((program = {}) => [
      ...Object.keys(program),
      ...Object.keys(program["http"] ?? {}).map((field) => `http.${field}`),
    ]);
    for (const field of new Set(fields)) {
      // These decide whether the fault is one that a trial must notice.
      const isNeeded = ["minHealthyMs", "protocol", "http", "http.health"].includes(field);
      if (isNeeded && fault?.program === name) continue;
      const drop = (programs: Programs) =>
        name in programs
          ? { ...programs, [name]: withField(programs[name]!, field, undefined) }
          : programs;
      const simpler = { ...given, old: drop(old), next: drop(next) };
      if (JSON.stringify(simpler).length < JSON.stringify(given).length) yield simpler;
    }
  }
}

/** The files, the disturbances and the steps of a counterexample. */
export function report({ guarantee, detail, seen }: Counterexample): string {
  const { old, next, ...rest } = seen.given;
  const json = (value: unknown) =>
    JSON.stringify(value, (_key, each) => each === Infinity ? "Infinity" : each);
  const steps = seen.steps.filter(({ at }) => at <= (seen.settled?.at ?? Infinity));
  return [
    `Broken: ${guarantee}: ${detail}`,
    `  old: ${json(fileOf(old))}`,
    `  new: ${json(fileOf(next))}`,
    `  ${json(rest)}`,
    ...steps.slice(0, 80).map(({ at, text }) => `  ${timeOf(seen, at).padStart(10)} ${text}`),
  ].join("\n");
}
