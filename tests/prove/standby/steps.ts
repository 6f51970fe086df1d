/** The steps at which faults are injected. Each function resolves while its step is held. */
import { existsSync } from "node:fs";
import { assert, assertEquals } from "@std/assert";
import type { IsolatedHost } from "../support/isolated_host.ts";
import { APP, FIRST_NOTE, VOLUMES } from "./application.ts";
import { type Gate, holdAt, NotHit, type Release } from "./gates.ts";
import { type Roles, type StandbyLab, volumesOf } from "./lab.ts";
import { NODE, processesOf, PROGRAMS, signalAll } from "./processes.ts";

export type Step = (lab: StandbyLab, roles: Roles) => Promise<Release>;

export const ROUND_STEPS = {
  scan: at("holder", "scan"),
  async pause(_lab, { holder }) {
    const release = await holdAt(holder, "pause");
    if (processesOf(holder, PROGRAMS).every(({ isStopped }) => isStopped)) return release;
    release();
    throw new NotHit("the programs were running");
  },
  send: at("standby", "send"),
  sync: at("standby", "sync"),
  commit: at("standby", "commit"),
} satisfies Record<string, Step>;

/** These follow a fault of the holder. */
export const PROMOTION_STEPS: Record<string, Step> = {
  /** The master waits for the holder's lease to expire. */
  async takeover(lab) {
    await lab.until("a takeover begins", () => lab.observer.standby?.state === "taking-over");
    return () => {};
  },
  rename: (_lab, { standby }) => betweenRenames(standby),
  start: at("standby", "start"),
};

/** A command of an operator. */
export interface Operation {
  readonly steps: Readonly<Record<string, Step>>;
  /** Returns the command. */
  prepare(lab: StandbyLab, roles: Roles): Promise<string> | string;
  /** Runs when the command has exited and all faults are healed. */
  finish?(lab: StandbyLab, roles: Roles, hasSucceeded: boolean): Promise<unknown>;
}

const HANDOVER_STEPS: Record<string, Step> = {
  stop: at("holder", "stop"),
  round: after("stop", ROUND_STEPS.sync),
  commit: after("stop", ROUND_STEPS.commit),
  start: at("standby", "start"),
};

export const OPERATIONS: Record<string, Operation> = {
  deploy: {
    steps: { stop: at("holder", "stop"), start: at("holder", "start") },
    prepare: (lab) => lab.newRelease({ migrates: false }),
  },
  migrate: {
    steps: {
      hook: at("holder", "migrate"),
      round: after("migrate", ROUND_STEPS.sync),
      start: at("holder", "start"),
    },
    prepare: (lab) => lab.newRelease({ migrates: true }),
  },
  move: {
    steps: HANDOVER_STEPS,
    prepare: (_lab, { standby }) => `muster volume move ${APP}/files ${standby.name}`,
  },
  drain: {
    steps: HANDOVER_STEPS,
    prepare: (_lab, { holder }) => `muster drain ${holder.name}`,
    finish: (lab, { holder }) => lab.run(`muster drain ${holder.name} --undo --timeout 1m`),
  },
  restore: {
    steps: {
      download: at("holder", "download"),
      stop: at("holder", "stop"),
      start: at("holder", "start"),
    },
    async prepare(lab) {
      await lab.ensureBackup();
      await lab.run(`muster exec ${APP} -- sh -c 'printf later > notes/note'`);
      await lab.settled(Date.now());
      lab.witness.notes.length = 0;
      return `muster volume restore ${APP}/notes`;
    },
    async finish(lab, _roles, hasSucceeded) {
      await lab.settled(0);
      const notes = lab.witness.notes;
      assert(!notes.join().includes(`${FIRST_NOTE},later`), "The restore was undone");
      if (hasSucceeded) assertEquals(notes.at(-1), FIRST_NOTE);
    },
  },
};

function at(role: keyof Roles, gate: Gate): Step {
  return (_lab, roles) => holdAt(roles[role], gate);
}

/** The first `step` after the holder has passed a gate. */
function after(gate: Gate, step: Step): Step {
  return async (lab, roles) => {
    const release = await holdAt(roles.holder, gate);
    const reached = step(lab, roles);
    release();
    return await reached;
  };
}

/** Stops a standby's node when only some of its round's volumes are promoted. No tool runs then. */
async function betweenRenames(standby: IsolatedHost): Promise<Release> {
  const node = processesOf(standby, NODE);
  const countPromoted = (): number =>
    VOLUMES.filter((name) => existsSync(`${volumesOf(standby)}/${name}/data`)).length;
  using watcher = Deno.watchFs(volumesOf(standby), { recursive: false });
  const timer = setTimeout(() => watcher.close(), 120_000);
  for await (const _ of watcher) {
    if (countPromoted() === 0) continue;
    signalAll(node, "SIGSTOP");
    clearTimeout(timer);
    if (countPromoted() === VOLUMES.length) throw new NotHit("all volumes were renamed already");
    return () => signalAll(node, "SIGCONT");
  }
  throw new Error(`${standby.name} was not promoted`);
}
