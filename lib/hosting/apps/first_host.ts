/**
 * Tells an application that has only ever had one host from one that has lost its others. The first
 * lacks its further replicas, standby and copies by the operator's choice, which is no problem.
 */
import type { CopyStatus } from "../../base/wire/mod.ts";
import type { AppRecord } from "./records.ts";

/** Whether a copy's note only says that it has no standby, which is expected on a first host. */
export function hasOneCopyNote({ noteCode }: Pick<CopyStatus, "noteCode">): boolean {
  return noteCode === "ONE_COPY";
}

/** Whether the cluster has one host, and the application has lost nothing with another. */
export function awaitsHosts(record: AppRecord, hosts: readonly unknown[]): boolean {
  // Only the rollouts show the hosts of programs that run on every member.
  const hadOthers = record.wasRedundant ||
    record.rollouts.some(({ members }) => members.length > 1);
  return hosts.length === 1 && !hadOthers;
}

/**
 * Whether a replicated volume lacks its further copies by choice. One that has lost them counts too
 * once its primary takes writes alone, as after `muster postgres set --accept-one-copy`.
 */
export function hasOneCopyByChoice(
  record: AppRecord,
  hosts: readonly unknown[],
  copies: readonly Pick<CopyStatus, "noteCode">[],
): boolean {
  const isAccepted = hosts.length === 1 && copies.length === 1 && copies.every(hasOneCopyNote);
  return isAccepted || awaitsHosts(record, hosts);
}

/** Sets `wasRedundant` once there is a standby, a second copy or a second replica. */
export function noteRedundancy(record: AppRecord): AppRecord {
  if (record.wasRedundant) return record;
  const { standby, volumes = {}, placements = {} } = record;
  const placed = Object.values(placements).flatMap((placement) => Object.values(placement));
  const isRedundant = standby?.member !== undefined ||
    Object.values(volumes).some(({ copies }) => copies !== undefined && copies.placed.length > 1) ||
    placed.some(({ members = [] }) => members.length > 1);
  return isRedundant ? { ...record, wasRedundant: true } : record;
}
