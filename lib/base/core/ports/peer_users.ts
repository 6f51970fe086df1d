import type { Address } from "../address.ts";
import type { ClusterError } from "../errors.ts";

/** The two ends of a TCP connection, as IP addresses. */
export interface ConnectionEnds {
  /** This process's end. */
  readonly local: Address;
  /** The other end. */
  readonly remote: Address;
}

/**
 * Who has the other end of a connection:
 *
 * - `own`: this process's user, or root;
 * - `other`: another user;
 * - `gone`: nobody on this machine, or nobody any more;
 * - `failure`: the system did not say, for this reason.
 */
export type PeerUser = "own" | "other" | "gone" | { readonly failure: string };

/** Asks the system who has the other end of a connection, and calls back once. */
export type FindPeerUser = (ends: ConnectionEnds, told: (user: PeerUser) => void) => void;

/** Keeps an unsecured node's connections to its own user. Each method calls back once. */
export interface UserCheck {
  /** Whether the node admits only its own user. */
  readonly isOn: boolean;
  /** Tells why a connection must be refused, if so. */
  check(ends: ConnectionEnds, told: (refusal?: ClusterError) => void): void;
  /** Like `check`, for a member that differs in `isOn`. A joining node may then begin to check. */
  reconcile(ends: ConnectionEnds, told: (refusal?: ClusterError) => void): void;
}
