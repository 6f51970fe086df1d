import type { Millis, NodeId } from "../../base/core/mod.ts";
import { REMOVED_NODES } from "./rules/mod.ts";

/** What every member needs to verify its peers. */
export interface Policy {
  /** Increases after a restore or a forced new cluster, which invalidates older policies. */
  readonly epoch: number;
  /** Never decreases within an epoch. */
  readonly revision: number;
  /** The removed members. */
  readonly removed: readonly NodeId[];
  /** The trusted CA certificates, in PEM. */
  readonly trust: readonly string[];
  /** The master's clock, in Unix milliseconds. */
  readonly time: Millis;
  /** The signing CA's pin, and the period over which other CAs' certificates are renewed. */
  readonly signing: { readonly pin: string; readonly overMs: Millis };
}

/** What an operator is told about the removal of a member. */
export type MemberRemoval = {
  /** When its certificate expires, in Unix milliseconds. */
  readonly certificateEndsAt: Millis | null;
  /** Whether it knew the CA's key. */
  readonly knewAuthority: boolean;
  /** The names of the members that have not confirmed the removal. */
  readonly unheard: readonly string[];
};

/**
 * Adds the removals that a member already knows to the `current` ones, within `REMOVED_NODES`. The
 * table drops a removal once the node's certificates are invalid, but a former voter can sign
 * itself a new one, and any node could use a token to return under its old id.
 */
export function withEarlierRemovals(
  earlier: Iterable<NodeId>,
  current: readonly NodeId[],
): NodeId[] {
  return [...new Set(earlier).difference(new Set(current)), ...current].slice(-REMOVED_NODES);
}
