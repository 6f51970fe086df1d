/**
 * Tells an application that has only ever had one host from one that has lost its others. The first
 * lacks its further replicas, standby and copies by the operator's choice, which is no problem.
 */
import type { AppRecord } from "./records.ts";

/**
 * The note of a PostgreSQL primary that has no standby, which is expected on a first host. Servers
 * keep the scripts that they were deployed with, and those send no code with it.
 */
export const ONE_COPY_NOTE =
  "commits are acknowledged with one copy, until it has a synchronous standby";

/** Whether the cluster has one host, and the application has lost nothing with another. */
export function awaitsHosts(record: AppRecord, hosts: readonly unknown[]): boolean {
  // Older masters did not set `wasRedundant`, but their rollouts name the hosts.
  const hadOthers = record.wasRedundant ||
    record.rollouts.some(({ members }) => members.length > 1);
  return hosts.length === 1 && !hadOthers;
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
