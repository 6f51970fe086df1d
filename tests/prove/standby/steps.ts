/** The steps at which faults are injected. Each function resolves while its step is held. */
import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { assert, assertEquals } from "@std/assert";
import type { IsolatedHost } from "../support/isolated_host.ts";
import { APP, FIRST_NOTE, VOLUMES } from "./application.ts";
import { type Gate, holdAt, NotHit, type Release } from "./gates.ts";
import { type Roles, type StandbyLab, volumesOf } from "./lab.ts";
import { freeze, NODE, processesOf, PROGRAMS, READER, signalAll } from "./processes.ts";

/** These fill the standby's journal in a few seconds. */
const FILLER_BYTES = 2_000_000;
const FILLER_MS = 100;

export type Step = (lab: StandbyLab, roles: Roles) => Promise<Release>;

export const ROUND_STEPS = {
  /** The holder reads a changed file while the programs run. */
  pass: at("holder", "pass"),
  async pause(_lab, { holder }) {
    const release = await holdAt(holder, "pause");
    if (processesOf(holder, PROGRAMS).every(({ isStopped }) => isStopped)) return release;
    release();
    throw new NotHit("the programs were running");
  },
  /** Patches are in flight. */
  send: at("standby", "send"),
  /** The holder has not synced what it has sent. */
  save: at("holder", "save"),
  /** The standby's journal has the whole round, before and after its sync. */
  sync: at("standby", "sync"),
  synced: at("standby", "synced"),
  /** The standby's files have a part of the round. */
  apply: at("standby", "apply"),
  /** They have all of it, and the holder has no confirmation. */
  commit: at("standby", "commit"),
  /** The journal is full and renamed, and has no successor yet. */
  async rotate(_lab, { holder, standby }) {
    const reached = holdAt(standby, "rotate");
    // Small rounds keep the standby in sync.
    const fill = (): void => putNote(holder, "filler", randomBytes(FILLER_BYTES));
    const filling = setInterval(fill, FILLER_MS);
    fill();
    try {
      return await reached;
    } finally {
      clearInterval(filling);
      Deno.removeSync(`${notesOf(holder)}/filler`);
    }
  },
  /** After a power cut, the standby has replayed a part of its journal. */
  async replay(lab, { standby }) {
    const wasMaster = await lab.observer.master() === standby.name;
    // While no response waits, the standby stays in sync.
    const resume = lab.hasVisitors ? await lab.visitors.rest() : () => {};
    const cutPower = await holdAt(standby, "apply");
    await lab.cutPower(standby).finally(cutPower);
    const [release] = await Promise.all([holdAt(standby, "replay"), lab.nodes.powerOn(standby)]);
    if (wasMaster) await lab.makeMaster(standby);
    return () => [release, resume].forEach((end) => end());
  },
  /** A draft is complete, before its sync and after its commit. */
  draft: inDraft("draft"),
  drafted: inDraft("drafted"),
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
  round: inLastRound("sync"),
  commit: inLastRound("commit"),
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

/** A gate of the standby in a handover's last round. Others go on while the programs stop. */
function inLastRound(gate: Gate): Step {
  return after("stop", async (_lab, { holder, standby }) => {
    let release = await holdAt(standby, gate);
    while (processesOf(holder, PROGRAMS).length > 0) {
      const next = holdAt(standby, gate);
      release();
      release = await next;
    }
    return release;
  });
}

/** A round goes to a draft if it deletes most files of a volume. */
function inDraft(gate: Gate): Step {
  return async (lab, { holder, standby }) => {
    const pages = Array.from({ length: 30 }, (_, page) => `draft-${page}`);
    for (const page of pages) putNote(holder, page, new TextEncoder().encode(page));
    await lab.settled(Date.now());
    const reached = holdAt(standby, gate);
    const thaw = freeze(holder, READER);
    for (const page of pages) Deno.removeSync(`${notesOf(holder)}/${page}`);
    thaw();
    return await reached;
  };
}

function notesOf(holder: IsolatedHost): string {
  return `${volumesOf(holder)}/notes/data`;
}

/** Puts a file into the volume `notes`, which is much faster than by `muster exec`. */
function putNote(holder: IsolatedHost, name: string, contents: Uint8Array): void {
  const { uid, gid } = Deno.statSync(`${notesOf(holder)}/note`);
  const unfinished = `${holder.disk}/home/note`;
  Deno.writeFileSync(unfinished, contents);
  Deno.chownSync(unfinished, uid, gid);
  Deno.renameSync(unfinished, `${notesOf(holder)}/${name}`);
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
