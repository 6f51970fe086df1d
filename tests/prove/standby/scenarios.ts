/** The scenarios outside the matrix: planned work, pauses, full disks and restarts. */
import { setTimeout as delay } from "node:timers/promises";
import { assert, assertEquals } from "@std/assert";
import { RESTART_GRACE_MS } from "../../../lib/hosting/apps/limits.ts";
import { typeOn } from "../support/host_nodes.ts";
import type { IsolatedHost } from "../support/isolated_host.ts";
import { APP, PAUSE_MS } from "./application.ts";
import { ABSENCE_MS, type Fault, inject, LEASE_MS, untilOutcome } from "./faults.ts";
import { holdAt } from "./gates.ts";
import type { Roles, Scenario, StandbyLab } from "./lab.ts";
import { PAUSE_SHELLS, processesOf, PROGRAMS, signalAll } from "./processes.ts";
import { OPERATIONS, ROUND_STEPS } from "./steps.ts";
import { UNSAVED } from "./unsaved.ts";

const ROLES = ["holder", "standby", "third"] as const;

const restarts = ROLES.flatMap((first) =>
  ROLES.filter((role) => role !== first)
    .map((second) => [`restart-${first}-${second}`, restartAll(first, second)])
);

export const SCENARIOS: Record<string, Scenario> = {
  ...Object.fromEntries(restarts),
  ...UNSAVED,
  "slow-copy": slowCopy,
  "paused-node-crashes": orphanedPause("crash"),
  "paused-node-hangs": orphanedPause("hang"),
  // Only the shell that stands for the machine may be left of a node that was killed.
  "node-crashes": withoutSurvivors("crash", /^(?!sleep infinity|(unshare .*)?sh -ec exec)./),
  "node-hangs": withoutSurvivors("hang", PROGRAMS),

  async "paused-shells-killed"(lab, roles) {
    const release = await ROUND_STEPS.pause(lab, roles);
    const shells = processesOf(roles.holder, PAUSE_SHELLS);
    assert(shells.length > 0, "The pause has no shells");
    signalAll(shells, "SIGKILL");
    await lab.untilWrite();
    release();
  },

  /** Without a fault, every operation succeeds and loses nothing. */
  async planned(lab, { third }) {
    await lab.run(`muster volume move ${APP}/files ${third.name}`);
    for (const operation of Object.values(OPERATIONS)) {
      const roles = await lab.settled(0);
      await lab.run(await operation.prepare(lab, roles));
      await operation.finish?.(lab, roles, true);
    }
    await lab.settled(0);
    assertEquals(lab.witness.findings.losses.length, 0, "Planned work has lost writes");
  },

  /** The round from before the disk was full must still be intact. */
  async "full-holder"(lab, roles) {
    const free = await fillDisk(roles.holder, await ROUND_STEPS.pause(lab, roles));
    await untilRoundsFail(lab);
    const boot = await inject(lab, "kill", roles.holder);
    await lab.untilWrite(roles.holder);
    free();
    await boot();
  },

  /** Likewise, and a move to the full disk must fail without loss. */
  async "full-standby"(lab, roles) {
    const free = await fillDisk(roles.standby, await ROUND_STEPS.send(lab, roles));
    await untilRoundsFail(lab);
    assertEquals(await lab.attempt(`muster volume move ${APP}/files ${roles.standby.name}`), 1);
    await lab.untilWrite();
    const boot = await inject(lab, "kill", roles.holder);
    free();
    await lab.untilWrite(roles.holder);
    await boot();
  },

  /**
   * The standby is killed in mid-transfer, and is promoted before any round can repair its copy.
   */
  async "half-round-promoted"(lab, roles) {
    await lab.makeMaster(roles.third);
    const release = await ROUND_STEPS.send(lab, roles);
    const heal = await inject(lab, "link", roles.holder, roles.standby);
    await lab.cutPower(roles.standby);
    release();
    await lab.nodes.powerOn(roles.standby);
    const boot = await inject(lab, "kill", roles.holder);
    // The restarted standby has not heard from the holder. If an election happens now, neither has
    // the new master, which then waits for the holder as after a restart of all hosts.
    await lab.untilWrite(roles.holder, RESTART_GRACE_MS);
    await boot();
    await heal();
  },

  /** A standby that is older than `maxLossMs` is promoted only by a command. */
  async "behind-adopted"(lab, { holder, standby, third }) {
    await lab.makeMaster(third);
    const release = await holdAt(standby, "send");
    await lab.until("the standby is behind", () => lab.observer.standby?.state === "behind");
    const heal = await inject(lab, "cut", holder);
    release();
    await untilOutcome(lab);
    assertEquals(lab.observer.standby?.state, "behind");
    await lab.run(`muster volume adopt ${APP}/files ${standby.name}`);
    await lab.untilWrite(holder);
    await heal();
  },

  /** The master fails halfway through a takeover, which must still end while the holder is away. */
  async "takeover-resumed"(lab, { holder, third }) {
    await lab.makeMaster(third);
    const heal = await inject(lab, "cut", holder);
    await lab.until("a takeover begins", () => lab.observer.standby?.state === "taking-over");
    await lab.cutPower(third);
    await lab.nodes.powerOn(third);
    await lab.untilWrite(holder);
    await heal();
  },
};

/** Promotes a round whose copying took as long as several writes, as it does with large files. */
async function slowCopy(lab: StandbyLab, { holder, standby }: Roles): Promise<void> {
  const resume = await holdAt(holder, "pause");
  await delay(1_500);
  const committed = holdAt(standby, "commit");
  resume();
  const release = await committed;
  const boot = await inject(lab, "kill", holder);
  release();
  await lab.untilWrite(holder);
  await boot();
}

/** A node fails during its pause. Its programs must go on or die without it. */
function orphanedPause(fault: Fault): Scenario {
  return async (lab, roles) => {
    const release = await ROUND_STEPS.pause(lab, roles);
    const stopped = () => processesOf(roles.holder).filter(({ isStopped }) => isStopped);
    const paused = new Set(stopped().map(({ pid }) => pid));
    const undo = await inject(lab, fault, roles.holder);
    release();
    await delay(PAUSE_MS + 2_000);
    assertEquals(stopped().filter(({ pid }) => paused.has(pid)), [], "Programs stay paused");
    await lab.untilWrite(roles.holder);
    await undo();
  };
}

/** Only the holder's node fails. None of these processes may outlast its lease. */
function withoutSurvivors(fault: Fault, doomed: RegExp): Scenario {
  return async (lab, { holder }) => {
    const programs = processesOf(holder, PROGRAMS);
    assert(programs.length >= (lab.hasImageUsers ? 5 : 3), "Some programs were not found");
    const undo = await inject(lab, fault, holder);
    await delay(LEASE_MS);
    assertEquals(processesOf(holder, doomed), [], "Processes have survived their node");
    await lab.untilWrite(holder);
    await undo();
  };
}

/** All hosts lose power in mid-round, and two boot before the last. No write may be lost. */
function restartAll(first: keyof Roles, second: keyof Roles): Scenario {
  return async (lab, roles) => {
    const last = ROLES.find((role) => role !== first && role !== second) as keyof Roles;
    const release = await ROUND_STEPS.send(lab, roles);
    await lab.cutPower(...lab.hosts);
    release();
    await Promise.all([
      lab.nodes.powerOn(roles[first]),
      delay(2_000).then(() => lab.nodes.powerOn(roles[second])),
    ]);
    // A late holder is waited for, even beyond `afterMs`.
    await (last === "holder" ? delay(20_000 + ABSENCE_MS) : lab.untilWrite());
    await lab.nodes.powerOn(roles[last]);
    await lab.untilWrite();
    assertEquals(lab.witness.lastWrite?.host.name, roles.holder.name, "The holder has changed");
  };
}

/** Fills a disk while a step is held. Returns a function that frees the space. */
async function fillDisk(host: IsolatedHost, release: () => void): Promise<() => void> {
  await typeOn(host, "fallocate -l 1T filler || cat /dev/zero >> filler || true; sync filler");
  release();
  return () => Deno.removeSync(`${host.disk}/home/filler`);
}

function untilRoundsFail(lab: StandbyLab): Promise<void> {
  const isReported = (): boolean => /full|space/.test(lab.observer.standby?.problem ?? "");
  return lab.until("the view says that a disk is full", isReported);
}
