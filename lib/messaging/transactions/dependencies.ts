/** What a node passes to its distributed transactions component when it constructs it. */
import type { Leadership } from "../../cluster/consensus/mod.ts";
import type { MembershipService } from "../../cluster/membership/mod.ts";
import type { Queues } from "../queues/mod.ts";
import type { Rpc } from "../../base/rpc/mod.ts";
import type { ServiceCalls } from "../../cluster/services/mod.ts";
import type { Hold, SharedState } from "../../cluster/state/mod.ts";
import type { Resource } from "./resource_keeper.ts";
import type { TransactionBackend } from "./store.ts";

/** The node components that transactions build on. */
export interface TransactionDependencies {
  /** The member list. */
  readonly membership: MembershipService;
  /** The master and the voters. */
  readonly consensus: Leadership;
  /** The shared state. The etcd backend has no Raft log, and keeps records in `transactions`. */
  readonly state: SharedState & { readonly transactions?: TransactionBackend };
  /** Whether the cluster is paused after a restore from a backup, which blocks transactions. */
  readonly hold: Hold;
  /** Calls between members. */
  readonly rpc: Rpc;
  /** Calls of services. */
  readonly services: ServiceCalls;
  /** Job queues. */
  readonly queues: Queues;
}

/** A node's settings for transactions. */
export interface TransactionSettings {
  /** The databases that the node can reach, by name. */
  readonly resources: ReadonlyMap<string, Resource>;
  /** Whether transactions are allowed even if a voter has no data directory. */
  readonly allowsVolatile: boolean;
}
