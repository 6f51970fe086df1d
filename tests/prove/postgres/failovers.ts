/**
 * Three ways to make PostgreSQL's primary move. The proofs of distributed transactions,
 * `bank_failover.ts` and `xatmi_bank.ts`, inflict them under load.
 */
import { assertNotEquals } from "@std/assert";
import type { DatabaseLab, Roles } from "./database_lab.ts";

interface Fault {
  /** The database host on which to put the cluster's master, which coordinates transactions. */
  readonly master: keyof Roles;
  /** Starts the fault, and returns a function that ends it. */
  inflict(lab: DatabaseLab, roles: Roles): Promise<() => unknown>;
}

/** The faults that cause a failover, by name. */
export const FAILOVERS: Record<string, Fault> = {
  "power-off": { master: "primary", inflict: (lab, { primary }) => lab.powerOff(primary) },
  // Clients still reach the old primary, whose commits wait for a standby until Patroni demotes
  // that primary.
  "cut": {
    master: "asynchronous",
    inflict: (lab, { primary }) => Promise.resolve(lab.cut(primary, lab.others(primary))),
  },
  "switchover": {
    master: "primary",
    inflict: (lab) => lab.run("muster postgres switchover db").then(() => () => {}),
  },
};

/**
 * Inflicts the fault `name`, and ends it only after the workload has resumed. `awaitWork` must
 * resolve when the workload has made progress. Returns the seconds from the fault to that progress.
 */
export async function failOver(
  lab: DatabaseLab,
  name: string,
  awaitWork: () => Promise<unknown>,
): Promise<number> {
  const { master, inflict } = FAILOVERS[name] as Fault;
  const roles = await lab.settled();
  await lab.run(`muster transfer ${roles[master].name}`);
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
