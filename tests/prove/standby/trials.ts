/**
 * The scenarios of `--wait` that are named trial-STEP-FAULT, such as `trial-sync-failover`. Each
 * holds a step while visitors upload, and cuts power or a link. `checks.ts` then looks for losses.
 */
import { setTimeout as delay } from "node:timers/promises";
import { assert, assertEquals } from "@std/assert";
import { type Random, shuffle } from "../../../lib/base/core/mod.ts";
import { RESTART_GRACE_MS } from "../../../lib/hosting/apps/limits.ts";
import { HOLD_MS } from "../../../lib/hosting/apps/standby/limits.ts";
import { AFTER_MS } from "./application.ts";
import { ABSENCE_MS, inject, type Undo } from "./faults.ts";
import { holdAt, type Release } from "./gates.ts";
import type { Roles, Scenario, StandbyLab } from "./lab.ts";
import { freeze, NODE } from "./processes.ts";
import { ROUND_STEPS, type Step } from "./steps.ts";

/** A fault that begins while a step is held. It resolves once it is healed. */
interface Trial {
  readonly master: keyof Roles;
  run(lab: StandbyLab, roles: Roles, release: Release): Promise<void>;
}

const STEPS: Record<string, Step> = {
  ...ROUND_STEPS,
  /** Responses have waited for too long, and the holder has no quorum to commit "behind". */
  async leaving(_lab, { standby, third }) {
    const release = await holdAt(standby, "send");
    await delay(HOLD_MS - 500);
    const thaws = [standby, third].map((host) => freeze(host, NODE));
    await delay(1_000);
    return () => [...thaws, release].forEach((end) => end());
  },
  /** About when the holder commits "behind". */
  async late(lab, { standby }) {
    const release = await holdAt(standby, "send");
    await delay(HOLD_MS - 200 + 300 * lab.random.next());
    return release;
  },
  async random(lab) {
    await delay(3_000 * lab.random.next());
    return () => {};
  },
};

const FAULTS: Record<string, Trial> = {
  "failover": { master: "third", run: losingHolder("kill") },
  "failover+master": { master: "holder", run: losingHolder("kill") },
  "isolated": { master: "third", run: losingHolder("cut") },
  "isolated+master": { master: "holder", run: losingHolder("cut") },
  "return": { master: "third", run: rebooting("holder") },
  "return+master": { master: "holder", run: rebooting("holder") },
  "all": { master: "third", run: rebooting("holder", "standby", "third") },
  "both": { master: "third", run: losingBoth },
  "standby": { master: "third", run: rebooting("standby") },
  "standby+master": { master: "standby", run: rebooting("standby") },
  "master": { master: "third", run: rebooting("third") },
  "holder/standby": { master: "third", run: cutting("holder", "standby") },
  "holder/master": { master: "third", run: cutting("holder", "third") },
  "standby/master": { master: "third", run: cutting("standby", "third") },
};

/** Every combination, and the trials of a standby that is behind. */
export const TRIALS: Record<string, Scenario> = {
  ...Object.fromEntries(
    Object.entries(STEPS).flatMap(([stepName, step]) =>
      Object.entries(FAULTS).map(([name, trial]) => [`trial-${stepName}-${name}`, at(step, trial)])
    ),
  ),

  async "trial-behind-return"(lab, roles) {
    const boot = await losingHolderWhileBehind(lab, roles);
    await boot();
  },

  async "trial-behind-adopted"(lab, roles) {
    const boot = await losingHolderWhileBehind(lab, roles);
    await lab.adopt(roles.standby);
    await lab.untilWrite(roles.holder);
    await boot();
  },
};

/**
 * Picks the trials of one run. At each step the holder is lost, the holder reboots, the standby and
 * the master lose power, and a link is cut.
 */
export function sampleTrials(random: Random): string[] {
  const kinds = [
    ["failover", "failover+master", "both"],
    ["standby", "standby+master"],
    ["master"],
    ["return", "return+master", "all"],
    ["holder/standby", "holder/master", "standby/master", "isolated", "isolated+master"],
  ].map((faults) => shuffle(random, faults));
  const atSteps = Object.keys(STEPS).flatMap((step, index) =>
    kinds.map((faults) => `trial-${step}-${faults[index % faults.length]}`)
  );
  return [...atSteps, "trial-behind-return", "trial-behind-adopted"];
}

function at(step: Step, { master, run }: Trial): Scenario {
  return async (lab, roles) => {
    await lab.makeMaster(roles[master]);
    await lab.untilInSync();
    await run(lab, roles, await step(lab, roles));
  };
}

/** The holder stays away until it is replaced, or until it is clear that it will not be. */
function losingHolder(fault: "kill" | "cut"): Trial["run"] {
  return async (lab, { holder }, release) => {
    const undo = await inject(lab, fault, holder);
    const since = Date.now();
    release();
    const isReplaced = (): boolean => lab.witness.lastWrite?.host !== holder;
    // After an election, a standby that has just restarted waits as if all hosts had.
    await lab.until("the standby takes over, or waits for a command", () => {
      const { standby, askedAt } = lab.observer;
      return isReplaced() || (standby?.isPromotable === true && askedAt > since + AFTER_MS);
    }, RESTART_GRACE_MS);
    if (!isReplaced()) lab.remarks.push("behind, so no failover");
    await undo();
  };
}

function rebooting(...victims: (keyof Roles)[]): Trial["run"] {
  return async (lab, roles, release) => {
    const hosts = victims.map((role) => roles[role]);
    await lab.cutPower(...hosts);
    release();
    await Promise.all(hosts.map((host) => lab.nodes.powerOn(host)));
  };
}

/**
 * The holder cannot repair what the standby's power cut has done. After the election, an automatic
 * failover would wait for two minutes, so a command promotes the standby.
 */
async function losingBoth(lab: StandbyLab, roles: Roles, release: Release): Promise<void> {
  const { holder, standby } = roles;
  await lab.cutPower(holder, standby);
  release();
  await lab.nodes.powerOn(standby);
  await lab.adopt(standby);
  await lab.untilWrite(holder);
  await lab.nodes.powerOn(holder);
}

function cutting(one: keyof Roles, other: keyof Roles): Trial["run"] {
  return async (lab, roles, release) => {
    const heal = await inject(lab, "link", roles[one], roles[other]);
    release();
    await delay(2 * ABSENCE_MS);
    await heal();
  };
}

/** Only the holder has some acknowledged uploads when it loses power. Returns its boot. */
async function losingHolderWhileBehind(lab: StandbyLab, roles: Roles): Promise<Undo> {
  const { holder, standby, third } = roles;
  await lab.makeMaster(third);
  const release = await holdAt(standby, "send");
  const heldAt = Date.now();
  await lab.until(
    "an upload is acknowledged without the standby",
    () => lab.visitors.visits.some((it) => it.isAcknowledged && it.sentAt > heldAt),
  );
  const boot = await inject(lab, "kill", holder);
  release();
  await delay(AFTER_MS + ABSENCE_MS);
  assertEquals(lab.observer.standby?.state, "behind");
  assert(lab.observer.standby?.isPromotable, "The view does not offer to promote the standby");
  return boot;
}
