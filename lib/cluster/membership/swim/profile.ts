import type { Millis } from "../../../base/core/mod.ts";

/** SWIM's timing. All times are milliseconds; n is the number of live members. */
export interface Profile {
  /** The protocol period (SWIM's T'): one member is probed in each. */
  probeIntervalMs: Millis;
  /** The wait for a direct ack before helpers are asked. A tick this late indicates a pause. */
  probeTimeoutMs: Millis;
  /** How many helpers are asked about a member that did not answer (SWIM's k). */
  helpers: number;
  /** The shortest suspicion is `suspicionMultiplier * max(1, log10(n + 1)) * probeIntervalMs`. */
  suspicionMultiplier: number;
  /** The longest (unconfirmed) suspicion, as a multiple of the shortest. */
  suspicionMaxMultiplier: number;
  /** The interval between dials of a member whose address refuses. */
  refusedRetryMs: Millis;
  /** The interval between gossip rounds, while there are updates. */
  gossipIntervalMs: Millis;
  /** Members contacted per gossip round. */
  gossipFanout: number;
  /** Each member sends an update `retransmitMultiplier * ceil(log10(n + 1))` times. */
  retransmitMultiplier: number;
  /** The interval between syncs of the whole view with a random member. */
  syncIntervalMs: Millis;
  /** The interval between probes of dead members. See {@linkcode reconnectIntervalMs}. */
  reconnectIntervalMs: Millis;
  /** The longest wait for a leave to be acknowledged. */
  leaveTimeoutMs: Millis;
  /** The interval between retries of an unacknowledged `leave`. */
  leaveRetryMs: Millis;
}

/** The name of a profile: `--profile`. */
export type ProfileName = "lan" | "wan" | "local";

/**
 * The three profiles. `mod.ts` lists their detection times.
 *
 * - `lan`: machines of one site, under 10 ms apart.
 * - `wan`: sites up to 300 ms apart, with loss and jitter.
 * - `local`: test processes on one machine, where a one-second pause may count as a failure.
 */
export const PROFILES: Readonly<Record<ProfileName, Readonly<Profile>>> = {
  lan: {
    probeIntervalMs: 500,
    probeTimeoutMs: 200,
    helpers: 3,
    suspicionMultiplier: 4,
    suspicionMaxMultiplier: 6,
    refusedRetryMs: 200,
    gossipIntervalMs: 100,
    gossipFanout: 3,
    retransmitMultiplier: 4,
    syncIntervalMs: 30_000,
    reconnectIntervalMs: 2_000,
    leaveTimeoutMs: 2_000,
    leaveRetryMs: 200,
  },
  wan: {
    probeIntervalMs: 2_000,
    probeTimeoutMs: 1_000,
    helpers: 3,
    suspicionMultiplier: 5,
    suspicionMaxMultiplier: 6,
    refusedRetryMs: 1_000,
    gossipIntervalMs: 300,
    gossipFanout: 4,
    retransmitMultiplier: 4,
    syncIntervalMs: 60_000,
    reconnectIntervalMs: 5_000,
    leaveTimeoutMs: 5_000,
    leaveRetryMs: 1_000,
  },
  local: {
    probeIntervalMs: 200,
    probeTimeoutMs: 80,
    helpers: 3,
    suspicionMultiplier: 4,
    suspicionMaxMultiplier: 6,
    refusedRetryMs: 100,
    gossipIntervalMs: 50,
    gossipFanout: 3,
    retransmitMultiplier: 4,
    syncIntervalMs: 15_000,
    reconnectIntervalMs: 1_000,
    leaveTimeoutMs: 1_000,
    leaveRetryMs: 100,
  },
};

/**
 * The interval between probes of dead members. Above 8 members it grows with n, so that the
 * cluster's total rate stays constant.
 */
export function reconnectIntervalMs(profile: Profile, memberCount: number): Millis {
  return profile.reconnectIntervalMs * Math.max(1, memberCount / 8);
}

/** How many times each member sends an update. */
export function retransmitLimit(profile: Profile, memberCount: number): number {
  return profile.retransmitMultiplier * Math.ceil(Math.log10(memberCount + 1));
}
