/** The failovers that the bank tests go through. */
import { assertNotEquals } from "@std/assert";
import type { DatabaseLab, Roles } from "./database_lab.ts";

interface Fault {
  /** Beside which copy the master is, which coordinates the transactions. */
  readonly master: keyof Roles;
  /** Returns what ends the fault. */
  inflict(lab: DatabaseLab, roles: Roles): Promise<() => unknown>;
}

/** By name. */
export const FAILOVERS: Record<string, Fault> = {
  "power-off": { master: "primary", inflict: (lab, { primary }) => lab.powerOff(primary) },
  // Clients still reach the old primary, whose commits wait for a standby until it is demoted.
  "cut": {
    master: "asynchronous",
    inflict: (lab, { primary }) => Promise.resolve(lab.cut(primary, lab.others(primary))),
  },
  "switchover": {
    master: "primary",
    inflict: (lab) => lab.type("muster postgres switchover db").then(() => () => {}),
  },
};

/** Inflicts and ends one. Work must resume while it lasts; returns after how many seconds. */
export async function failOver(
  lab: DatabaseLab,
  name: string,
  awaitWork: () => Promise<unknown>,
): Promise<number> {
  const { master, inflict } = FAILOVERS[name] as Fault;
  const roles = await lab.settled();
  await lab.type(`muster transfer ${roles[master].name}`);
  await awaitWork();
  const startedAt = performance.now();
  const heal = await inflict(lab, roles);
  await lab.writers.progress(lab.others(roles.primary));
  await awaitWork();
  const seconds = Math.round((performance.now() - startedAt) / 1_000);
  await heal();
  const { primary } = await lab.settled();
  assertNotEquals(primary.name, roles.primary.name, "There was no failover");
  return seconds;
}
