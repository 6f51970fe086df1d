import type { Address, NodeId } from "../../base/core/mod.ts";

/** What a stream between proxies carries: forwarded requests, or a private port's connection. */
export type StreamKind = "http" | "tcp";

/** A program that other members reach. A member that may vote may always serve and use it. */
export interface SharedProgram {
  /** Its name, as `APP/PROGRAM`. */
  readonly program: string;
  /** How it is reached. */
  readonly kind: StreamKind;
  /** The other members that may serve it. */
  readonly servers: readonly NodeId[];
  /** The other members that may connect to it. */
  readonly users: readonly NodeId[];
  /** The id of each member's copy. If set, only these serve it, or use `tcp.each`. */
  readonly copies?: Readonly<Record<NodeId, string>>;
  /** The members that may run it. The master adds them to what the file says. */
  readonly hosts?: readonly NodeId[];
  /** Set in a plan if all of those are down, so that no client should wait for a worker. */
  readonly isDown?: boolean;
}

/** A member that takes part in the traffic between hosts. */
export interface PeerMember {
  /** Its id. */
  readonly id: NodeId;
  /** Its name. */
  readonly name: string;
  /** Whether it may vote. */
  readonly mayVote: boolean;
}

/** How a member's proxy is reached and recognized. */
export interface PeerContact {
  /** Its proxy port, as `HOST:PORT`. */
  readonly address: string;
  /** The SHA-256 of its certificate, in hex; `null` in an unsecured cluster. */
  readonly pin: string | null;
}

/** All that a proxy needs to work with the others. */
export interface PeerPlan {
  /** This member's id. */
  readonly self: NodeId;
  /** Where the proxy port listens; port 0 picks a free one. */
  readonly listen: Address;
  /** The proxy's certificate and key, as PEM; `null` in an unsecured cluster. */
  readonly certificate: { readonly cert: string; readonly key: string } | null;
  /** See `ProxyContext.checksUsers`. */
  readonly checksUsers?: boolean | undefined;
  /** The other members. Nobody else is answered. */
  readonly peers: readonly (PeerMember & PeerContact)[];
  /** Who may do what. */
  readonly programs: readonly SharedProgram[];
}

/** The state of a proxy port, and of the ways to the other members' ports. */
export interface PeerStatus {
  /** The port's number. */
  readonly port: number;
  /** This proxy's {@linkcode PeerContact.pin}. */
  readonly pin: string | null;
  /** Why the port is not open. */
  readonly bindFailure?: string | undefined;
  /** The peers that answer probes. */
  readonly reached: readonly NodeId[];
  /** Why others do not. A peer whose first probe is in progress is in neither list. */
  readonly failures: Readonly<Record<NodeId, string>>;
}
