import type { Leadership, VoterNames } from "../consensus/mod.ts";
import type { Address, Certified } from "../../base/core/mod.ts";
import type { MembershipService } from "../membership/mod.ts";
import type { ServiceRegistry } from "../../base/rpc/mod.ts";
import type { Connections, LocalIdentity, PeerPool } from "../../base/transport/mod.ts";

/** The start options that decide how a node enters a cluster. */
export interface BootstrapPlan {
  /** Members to join through. */
  readonly join: readonly Address[];
  /** The addresses that the user gave; `undefined` if `join` is the default address. */
  readonly named: readonly Address[] | undefined;
  /** Whether the user specified that there is no cluster to join. */
  readonly joinsNobody: boolean;
  /** Whether to create a cluster if none admits this node. */
  readonly makeMasterOnError: boolean;
  /** How many nodes create the cluster together (`--expect`). */
  readonly expect: number | undefined;
  /** Whether to become the only voter of the node's former cluster. */
  readonly forceNewCluster: boolean;
  /** The port to listen on; 0 for any. */
  readonly port: number;
  /** The address to advertise; `undefined` to detect it. */
  readonly advertise: Address | undefined;
  /** The member's tags. */
  readonly tags: Readonly<Record<string, string>>;
  /** The identity in the node's certificate; `undefined` in an unsecured cluster. */
  readonly certified: Certified | undefined;
  /** If it returns a reason, only observers may join, and other nodes are refused with it. */
  readonly voterRefusal: () => string | undefined;
}

/** The parts that bootstrap uses. */
export interface BootstrapParts {
  /** The node's own identity and address. */
  readonly local: LocalIdentity;
  /** All open connections. */
  readonly connections: Connections;
  /** The connections to members. */
  readonly peers: PeerPool;
  /** The services that this node offers. */
  readonly registry: ServiceRegistry;
  /** The member list. */
  readonly membership: MembershipService;
  /** The cluster's leadership. */
  readonly consensus: Leadership;
  /** The voters' remembered names. */
  readonly names: VoterNames;
  /** The cluster version: by the local copy, and by the master. */
  readonly version: { readonly known: number; read(): Promise<{ readonly current: number }> };
}
