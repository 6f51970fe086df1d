import type { Millis } from "../../base/core/mod.ts";
import { type Profile, retransmitLimit } from "../membership/swim/mod.ts";
import type { Fault } from "./fault.ts";
import {
  FULL_MEMBERS,
  FULL_PAIR_BYTES,
  HEAP_SLACK,
  MEMBER_BYTES,
  NEWS_BYTES,
  NEWS_MAX,
  PAIR_BYTES,
  PROGRAM_BYTES,
} from "./limits.ts";

/** The parameters that determine a rehearsal's memory use. */
export interface RehearsalSize {
  /** The initial number of members. */
  readonly nodes: number;
  /** The simulated duration. */
  readonly durationMs: Millis;
  /** The timing profile. */
  readonly profile: Readonly<Profile>;
  /** The share of transmissions that are lost, 0 to 1. */
  readonly loss: number;
  /** The faults to inject. */
  readonly faults: readonly Fault[];
}

/** Mean milliseconds between suspicions of a slow member. */
const SLOW_NEWS_MS = 1_500;
/** The largest share of probes that cause a false suspicion: the target may be suspect already. */
const LOST_PROBES_MAX = 0.08;

/** Estimates a rehearsal's memory, so that one that would run out is refused up front. */
export function rehearsalBytes(size: RehearsalSize): number {
  return PROGRAM_BYTES + HEAP_SLACK * keptBytes(size);
}

/** Estimates the live data of the members and timeline at the end of a run. */
export function keptBytes({ nodes, durationMs, profile, loss, faults }: RehearsalSize): number {
  const probes = durationMs / profile.probeIntervalMs;
  const wrong = nodes * probes * lostProbes(loss, profile);
  const news = Math.min(
    nodes * NEWS_MAX,
    wrong + faults.reduce((sum, each) => sum + newsOf(each), 0),
  );
  if (nodes <= FULL_MEMBERS) return nodes * (nodes * FULL_PAIR_BYTES + news * NEWS_BYTES);
  // A light roster holds only the members that it has exchanged probes or gossip with.
  const met = Math.min(nodes, 2 * probes + news * retransmitLimit(profile, nodes));
  return nodes * (MEMBER_BYTES + met * PAIR_BYTES + news * NEWS_BYTES);
}

/**
 * The share of probes that fail from packet loss alone. One loss is retransmitted in time, so it
 * takes two on the direct path and on each helper's. The factor is measured.
 */
function lostProbes(loss: number, { helpers }: Readonly<Profile>): number {
  return Math.min(LOST_PROBES_MAX, (5.6 * loss ** 2) ** (1 + helpers));
}

/** How many membership changes a fault causes. */
function newsOf(fault: Fault): number {
  switch (fault.type) {
    case "partition":
      // Each side declares the others dead, and later learns that they are alive.
      return 2 * fault.parts.flat().length;
    case "slow":
      return 1 + fault.forMs / SLOW_NEWS_MS;
    case "kill":
    case "silence":
      return fault.forMs === undefined ? 1 : 2;
    default:
      return 2;
  }
}
