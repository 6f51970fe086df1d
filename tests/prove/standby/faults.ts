/** The faults of the standby proof, and how long they last. */
import { setTimeout as delay } from "node:timers/promises";
import type { IsolatedHost } from "../support/isolated_host.ts";
import type { StandbyLab } from "./lab.ts";
import { freeze, NODE, processesOf, signalAll } from "./processes.ts";

/** Long enough for an election, and for the others to consider a host down. */
export const ABSENCE_MS = 7_000;
/** Longer than the holder's lease. */
export const LEASE_MS = 13_000;

/** Ends a fault. */
export type Undo = () => Promise<void> | void;
type Inject = (lab: StandbyLab, host: IsolatedHost, peer?: IsolatedHost) => Promise<Undo> | Undo;

export const FAULTS = {
  /** A power failure: peers get no TCP reset, and data that was not synced is lost. */
  async kill(lab, host) {
    const heal = lab.cut(host);
    await lab.cutPower(host);
    return () => {
      heal();
      return lab.nodes.powerOn(host);
    };
  },
  /** All processes stop, as in a suspended virtual machine. */
  freeze(lab, host) {
    const thaw = freeze(host);
    return () => {
      lab.witness.wokeAt.set(host, Date.now());
      thaw();
    };
  },
  cut: (lab, host) => lab.cut(host),
  /** Only the link between two hosts fails. */
  link: (lab, host, peer) => lab.cut(host, peer),
  /** Only the node is killed. Its programs and their guards are left. */
  crash(lab, host) {
    signalAll(processesOf(host, NODE), "SIGKILL");
    return () => lab.nodes.powerOff(host).then(() => lab.nodes.powerOn(host));
  },
  /** Only the node stops. */
  hang: (_lab, host) => freeze(host, NODE),
} satisfies Record<string, Inject>;

export type Fault = keyof typeof FAULTS;

/** Injects a fault, and adds its start and end to the timeline. */
export async function inject(
  lab: StandbyLab,
  fault: Fault,
  host: IsolatedHost,
  peer?: IsolatedHost,
): Promise<Undo> {
  const undo = await FAULTS[fault](lab, host, peer);
  lab.log(`fault: ${fault} ${host.name}`);
  return () => {
    lab.log(`healed: ${fault} ${host.name}`);
    return undo();
  };
}

/** Waits for a write under any lease that was granted during the fault, or until none can come. */
export async function untilOutcome(lab: StandbyLab): Promise<void> {
  await delay(LEASE_MS);
  const since = Date.now();
  const isWriting = (): boolean => (lab.witness.lastWrite?.at ?? 0) > since;
  await lab.until("a write succeeds, or the view says why none can", () => {
    if (isWriting()) return true;
    const { standby, volumes, askedAt } = lab.observer;
    const problem = standby?.problem ?? volumes.find((it) => it.problem)?.problem;
    const isHolderAway = volumes[0]?.copies.some(({ state }) => state === "away");
    const mayFailOver = !standby?.problem && ["ready", "taking-over"].includes(`${standby?.state}`);
    // A view that has waited for a silent member can mix the times before and after a promotion.
    const isPromoted = (standby?.failover?.at ?? 0) > since;
    if (askedAt < since || !isHolderAway || mayFailOver || isPromoted) return false;
    lab.remarks.push(`down until healed (${problem})`);
    return true;
  });
}
