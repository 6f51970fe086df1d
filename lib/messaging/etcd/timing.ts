import type { ProfileName } from "../../cluster/membership/swim/mod.ts";

/**
 * The TTL of the master's key in milliseconds, which bounds failover. If too short, a brief stall
 * deposes the master. etcd grants no less than 2 s.
 */
export const LEADER_LEASE_MS: Readonly<Record<ProfileName, number>> = {
  lan: 5_000,
  wan: 10_000,
  local: 2_000,
};
