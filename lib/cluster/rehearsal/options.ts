import type { Millis } from "../../base/core/mod.ts";
import type { Membership, MembershipOptions, Profile } from "../membership/swim/mod.ts";
import type { Conditions } from "../../base/simulation/mod.ts";

/** Options of a rehearsal. */
export interface RehearsalOptions {
  /** The initial number of members, which all know each other. */
  nodes: number;
  /** The same seed gives the same run. */
  seed: number;
  /** Timing. Default `lan`. */
  profile?: Readonly<Profile>;
  /** Default {@linkcode CALM}. */
  conditions?: Partial<Conditions>;
  /** Whether the Lifeguard extensions are on. Default `true`. */
  lifeguard?: boolean;
  /** Whether members share their initial view, so that ten thousand fit. Default: above 200. */
  light?: boolean;
  /** Clock drift: each clock runs at 1 ± this. Default 0.0001, that of a poor crystal. */
  clockSpread?: number;
  /** Whether to serialize messages to measure them, which halves the speed. Default `false`. */
  measuresBytes?: boolean;
  /** Reports progress as simulated time, which is negative while the cluster forms. */
  told?: (now: Millis) => void;
  /** Creates a machine. Tests use it to inject bugs. */
  create?: (options: MembershipOptions) => Membership;
}
