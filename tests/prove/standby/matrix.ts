/** The scenarios named ACTIVITY-STEP-FAULT-VICTIM, such as `round-pause-kill-holder`. */
import { setTimeout as delay } from "node:timers/promises";
import { type Random, shuffle } from "../../../lib/base/core/mod.ts";
import { ABSENCE_MS, type Fault, FAULTS, inject, type Undo, untilOutcome } from "./faults.ts";
import { NotHit, type Release } from "./gates.ts";
import type { Roles, Scenario, StandbyLab } from "./lab.ts";
import { type Operation, OPERATIONS, PROMOTION_STEPS, ROUND_STEPS, type Step } from "./steps.ts";

/** Which host fails, and which is the master then. A `link` fails between `victim` and `peer`. */
const VICTIMS = {
  "holder": { victim: "holder", master: "third", peer: "third" },
  "standby": { victim: "standby", master: "third", peer: "holder" },
  "master": { victim: "third", master: "third", peer: "standby" },
  "holder+master": { victim: "holder", master: "holder", peer: "standby" },
  "standby+master": { victim: "standby", master: "standby", peer: "holder" },
} as const;

type Case = typeof VICTIMS[keyof typeof VICTIMS] & { readonly fault: Fault; readonly step: Step };

/** The steps of a round that share their faults in one run. */
const ROUND_GROUPS: (keyof typeof ROUND_STEPS)[][] = [
  ["pass"],
  ["pause"],
  ["send", "save"],
  ["sync", "synced"],
  ["apply", "commit"],
  ["rotate", "replay"],
  ["draft", "drafted"],
];

/** Every combination, by name. */
export const MATRIX: Record<string, Scenario> = Object.fromEntries([
  ...combine("round", ROUND_STEPS, duringRound),
  ...combine("promotion", PROMOTION_STEPS, duringPromotion),
  ...Object.entries(OPERATIONS).flatMap((
    [name, operation],
  ) => [
    ...combine(
      name,
      operation.steps,
      (lab, roles, it) => duringOperation(lab, roles, it, operation),
    ),
  ]),
]);

/**
 * Picks the combinations of one run. In each group of a round's steps, at each step of a promotion,
 * and during each operation, it kills, freezes and cuts off the holder and the standby, and cuts
 * one link. For each of those faults, one of the two is also the master.
 */
export function sampleMatrix(random: Random): string[] {
  const stepsOf = (activity: string, steps: object): string[] =>
    Object.keys(steps).map((step) => `${activity}-${step}`);
  const groups = [
    ...ROUND_GROUPS.map((steps) => steps.map((step) => `round-${step}`)),
    ...stepsOf("promotion", PROMOTION_STEPS).map((step) => [step]),
    ...Object.entries(OPERATIONS).map(([name, { steps }]) => stepsOf(name, steps)),
  ];
  const links = shuffle(random, Object.keys(VICTIMS));
  return groups.flatMap((steps, group) => {
    const pairs = ["kill", "freeze", "cut"].map((fault) =>
      random.next() < 0.5
        ? { holder: `${fault}-holder+master`, standby: `${fault}-standby` }
        : { holder: `${fault}-holder`, standby: `${fault}-standby+master` }
    );
    const faults = [
      ...pairs.map(({ holder }) => holder),
      ...pairs.map(({ standby }) => standby),
      `link-${links[group % links.length]}`,
    ];
    shuffle(random, steps);
    return faults.map((fault, index) => `${steps[index % steps.length]}-${fault}`);
  });
}

function* combine(
  activity: string,
  steps: Readonly<Record<string, Step>>,
  run: (lab: StandbyLab, roles: Roles, combination: Case) => Promise<void>,
): Generator<[string, Scenario]> {
  for (const [stepName, step] of Object.entries(steps)) {
    for (const fault of Object.keys(FAULTS) as Fault[]) {
      for (const [victimName, victim] of Object.entries(VICTIMS)) {
        yield [`${activity}-${stepName}-${fault}-${victimName}`, async (lab, roles) => {
          await lab.makeMaster(roles[victim.master]);
          await run(lab, roles, { ...victim, fault, step });
        }];
      }
    }
  }
}

/** The application must write again before the fault is healed, unless only a link has failed. */
async function duringRound(lab: StandbyLab, roles: Roles, it: Case): Promise<void> {
  const undo = await strike(lab, roles, it, await it.step(lab, roles));
  if (it.fault === "link") await untilOutcome(lab);
  else await delay(ABSENCE_MS).then(() => lab.untilWrite(roles[it.victim]));
  await undo();
}

/**
 * The holder has failed already, so as the victim it *returns* at the step. For other victims it
 * is cut off, and returns as they fail: that restores the quorum, with a member that is behind.
 */
async function duringPromotion(lab: StandbyLab, roles: Roles, it: Case): Promise<void> {
  const isReturn = it.victim === "holder" && it.fault !== "link";
  const bringBack = await inject(lab, isReturn ? it.fault : "cut", roles.holder);
  const release = await it.step(lab, roles);
  if (isReturn) {
    await bringBack();
    return release();
  }
  const undo = await inject(lab, it.fault, roles[it.victim], roles[it.peer]);
  // This step is held by SIGSTOP, so its release would also end these faults.
  const staysStopped = it.step === PROMOTION_STEPS["rename"] && it.victim === "standby" &&
    ["freeze", "hang"].includes(it.fault);
  if (!staysStopped) release();
  await bringBack();
  await delay(ABSENCE_MS);
  await undo();
}

/** The command may fail, but it must end. */
async function duringOperation(
  lab: StandbyLab,
  roles: Roles,
  it: Case,
  operation: Operation,
): Promise<void> {
  const command = await operation.prepare(lab, roles);
  const reached = it.step(lab, roles);
  let exitCode: number | undefined;
  void lab.attempt(command).then((code) => exitCode = code);
  const undo = await strike(lab, roles, it, await reached);
  await untilOutcome(lab);
  await undo();
  await lab.until(`${command} exits`, () => exitCode !== undefined);
  lab.remarks.push(`exit code ${exitCode}`);
  await operation.finish?.(lab, roles, exitCode === 0);
}

/** Injects the fault while its step is held, and then releases the step. */
async function strike(lab: StandbyLab, roles: Roles, it: Case, release: Release): Promise<Undo> {
  using _ = { [Symbol.dispose]: release };
  const master = await lab.observer.master();
  if (master !== roles[it.master].name) throw new NotHit(`${master} has become the master`);
  return await inject(lab, it.fault, roles[it.victim], roles[it.peer]);
}
