import type { ProfileName } from "../membership/swim/mod.ts";

/**
 * Milliseconds that a master's key outlives it: then the next one leads. Too short, and a machine
 * that stalls for a moment loses its part; etcd grants no less than 2 s.
 */
export const LEADER_LEASE_MS: Readonly<Record<ProfileName, number>> = {
  lan: 5_000,
  wan: 10_000,
  local: 2_000,
};
