import type { ClusterId, Metric, Millis, NodeId, Signal } from "../../base/core/mod.ts";
import type { Part } from "../../base/part/mod.ts";
import type { MemberRole } from "../../base/wire/mod.ts";
import type { Electorate } from "./autopilot_runner.ts";
import type { LeaderInfo } from "./leader_info.ts";
import type { MissingVoters } from "./missing_voters.ts";
import type { Counts, LogEnd } from "./raft/mod.ts";
import type { StallReport } from "./stall_watch.ts";

/** Lets members leave or be removed without costing the cluster its quorum. */
export interface MemberDepartures {
  /**
   * Waits until the cluster could continue without this node.
   *
   * @param isForced whether to leave regardless, without waiting.
   * @throws {ClusterError} `NO_QUORUM` on timeout. This node stays.
   */
  mayLeave(isForced: () => boolean): Promise<void>;
  /**
   * Permanently gives up this node's vote and leadership.
   *
   * @param withinMs the longest wait. The embedded backend applies it only to a forced leave.
   * @throws {ClusterError} `NO_QUORUM` as for `mayLeave`.
   */
  leave(isForced: () => boolean, withinMs: number): Promise<void>;
  /**
   * Prepares the cluster for the removal of a member.
   *
   * @throws {ClusterError} `NO_QUORUM` as for `mayLeave`. The member stays.
   */
  remove(node: NodeId, isForced: boolean): Promise<void>;
}

/** The cluster that owns the state in an external backend. */
export interface StateOwner {
  /** The owning cluster. */
  readonly cluster: ClusterId;
  /** Where the state is stored, for messages. */
  readonly where: string;
  /** That cluster's current or most recent master. */
  readonly master?: { readonly name: string; readonly address: string } | undefined;
}

/**
 * The cluster's leadership as other parts see it, whether it is decided by Raft among the members
 * (`ConsensusService`) or by an external backend such as etcd.
 */
export interface Leadership extends Part {
  /** Emitted when the master, the voters or the replication level changes. */
  readonly onChange: Signal<[view: LeaderInfo, previous: LeaderInfo, reason: string]>;
  /** Emitted when this node gains or loses leadership. */
  readonly onLeading: Signal<[isLeading: boolean]>;
  /** Emitted after committed changes are applied to this node's copy. */
  readonly onApplied: Signal;
  /** The external backend, such as `etcd`. Absent with the embedded backend. */
  readonly stateIn?: string;
  /** Handles members that leave or are removed. */
  readonly departures: MemberDepartures;
  /** Prepares a voter for a restart. Absent with an external backend. */
  readonly restart?: {
    /** Whether this node stays a voter while it is down. Otherwise it has to leave. */
    readonly keepsVote: boolean;
    /** Transfers leadership if this node has it. */
    handOver(): Promise<void>;
  };
  /** Which members may vote, with the embedded backend. */
  readonly electorate: Electorate;
  /** The last known master and voters. That master may be dead. */
  readonly view: LeaderInfo;
  /** The master, unless it is dead. */
  readonly leader: NodeId | undefined;
  /** Whether this node is the leader right now. */
  readonly isLeading: boolean;
  /** Whether this node has a copy of the state, or equivalent direct access to it. */
  readonly hasCopyHere: boolean;
  /** Whether that copy may have stopped following the master's, because of its disk. */
  readonly mayLag?: boolean;
  /** Whether Raft on this node has a leader, even if membership considers that member dead. */
  readonly hasRaftLeader?: boolean;
  /** Where this node's Raft log ends, if it has one. */
  readonly logEnd?: LogEnd | undefined;
  /** The latest warnings about the replicas' CPUs and disks. */
  readonly stalls?: readonly StallReport[];
  /** The replication level of acknowledged writes, with the embedded backend. */
  readonly counts: Counts | undefined;
  /** A member's role in consensus. */
  roleOf(node: NodeId): MemberRole;
  /** A member's current or last known name. */
  nameOf(node: NodeId): string;
  /** Whether too many voters are dead to elect a master. */
  isMajorityDead(): boolean;
  /** The voters that cannot be reached. */
  missingVoters(): MissingVoters;
  /** Warnings for `status` about the master and voters. */
  notes(): string[];
  /**
   * External backends only: claims the state for this cluster if it has no owner. Returns the
   * owner, which may be another cluster.
   */
  claim?(cluster: ClusterId): Promise<StateOwner>;
  /** External backends only: checks the backend's health, for `status`. */
  look?(): Promise<void>;
  /**
   * Call this on the master before blocking its event loop for about `stallMs`. It resolves when a
   * majority has a longer election timeout. It changes nothing on a follower or a single voter, and
   * is absent with an external backend.
   *
   * @throws {ClusterError} as a linearizable read does.
   */
  expectStall?(stallMs: Millis): Promise<void>;
  /** Adopts the leader information from the reply to this node's join. */
  expect(told: LeaderInfo): void;
  /** Handles a `master` message from another member. */
  leaderTold(from: NodeId, message: Record<string, unknown>): void;
  /** Handles a connection to a member being established or broken. */
  link(node: NodeId, what: "link-made" | "link-broken"): void;
  /** Reports that the master did not reply, or denied being the master (`isDenied`). */
  reportFailure(leader: NodeId, isDenied: boolean): void;
  /** The leadership metrics. */
  metrics(): Iterable<Metric>;
}
