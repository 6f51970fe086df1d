import type { ClusterId, Metric, NodeId, Signal } from "../core/mod.ts";
import type { Part } from "../part/mod.ts";
import type { MemberRole } from "../wire/mod.ts";
import type { Electorate } from "./autopilot_runner.ts";
import type { LeaderInfo } from "./leader_info.ts";
import type { MissingVoters } from "./missing_voters.ts";
import type { Counts, LogEnd } from "./raft/mod.ts";

/** How members go, of their own will or an operator's, where others may need them. */
export interface MemberDepartures {
  /**
   * Waits until the others could do without this node.
   *
   * @param isForced whether it goes also when they cannot: then nothing is waited for.
   * @throws {ClusterError} `NO_QUORUM` when they cannot for too long: this node stays.
   */
  mayLeave(isForced: () => boolean): Promise<void>;
  /**
   * Gives up this node's vote and leadership for good.
   *
   * @param withinMs how long that may take.
   * @throws {ClusterError} `NO_QUORUM` as for `mayLeave`.
   */
  leave(isForced: () => boolean, withinMs: number): Promise<void>;
  /**
   * Prepares the others to do without a member that is to be removed.
   *
   * @throws {ClusterError} `NO_QUORUM` as for `mayLeave`: it stays.
   */
  remove(node: NodeId, isForced: boolean): Promise<void>;
}

/** Whose a state is that is kept elsewhere. */
export interface StateOwner {
  /** Which cluster. */
  readonly cluster: ClusterId;
  /** What the state is in, for people. */
  readonly where: string;
  /** Who leads that cluster, or did a moment ago. */
  readonly master?: { readonly name: string; readonly address: string } | undefined;
}

/**
 * Who leads the cluster, as the other parts of a node need it, whoever decides that: the voters
 * among the members (`ConsensusService`), or a program that keeps the state for them.
 */
export interface Leadership extends Part {
  /** Who leads, or votes, is another one than before, and why. */
  readonly onChange: Signal<[view: LeaderInfo, previous: LeaderInfo, reason: string]>;
  /** This node has begun or ceased to lead. */
  readonly onLeading: Signal<[isLeading: boolean]>;
  /** What the members agreed on last is in this node's copy of it. */
  readonly onApplied: Signal;
  /** What decides it and has the state, such as `etcd`; absent: the voters among the members. */
  readonly stateIn?: string;
  /** How members go. */
  readonly departures: MemberDepartures;
  /** How a voter stops for a restart; absent where members do not vote. */
  readonly restart?: {
    /** Whether this node stays a voter while it is down. Otherwise it has to leave. */
    readonly keepsVote: boolean;
    /** Transfers leadership if this node has it. */
    handOver(): Promise<void>;
  };
  /** Who may vote, where members do. */
  readonly electorate: Electorate;
  /** Who leads, as far as this node knows; the master in it may be dead. */
  readonly view: LeaderInfo;
  /** The master, unless it is dead. */
  readonly leader: NodeId | undefined;
  /** Whether this node leads, by what it knows at this very moment. */
  readonly isLeading: boolean;
  /** Whether this node has a copy of what is agreed on, or reads it as well as if it had one. */
  readonly hasCopyHere: boolean;
  /** Where this node's log ends, where members have logs and this one does. */
  readonly logEnd?: LogEnd | undefined;
  /** In how many places acknowledged writes are, where the members keep them. */
  readonly counts: Counts | undefined;
  /** What a member is in the agreement. */
  roleOf(node: NodeId): MemberRole;
  /** What a member is called, or was. */
  nameOf(node: NodeId): string;
  /** Whether so many voters are dead that nobody can lead. */
  isMajorityDead(): boolean;
  /** The voters that cannot be reached. */
  missingVoters(): MissingVoters;
  /** What a person should know of who leads and votes. */
  notes(): string[];
  /**
   * Makes the state this cluster's, if it is nobody's. Only where the state is kept elsewhere, and
   * may outlive the members.
   *
   * @returns whose it is, which may be another cluster.
   */
  claim?(cluster: ClusterId): Promise<StateOwner>;
  /**
   * Finds out how the store is that has the state, for `status` to tell. Only where it is kept
   * elsewhere: what members keep themselves they know.
   */
  look?(): Promise<void>;
  /** Takes over what the member that let this node in said of who leads. */
  expect(told: LeaderInfo): void;
  /** Takes what another member says of who leads. */
  leaderTold(from: NodeId, message: Record<string, unknown>): void;
  /** A link to a member was made, or broke. */
  link(node: NodeId, what: "link-made" | "link-broken"): void;
  /** The master did not answer, or even said that it does not lead (`isDenied`). */
  reportFailure(leader: NodeId, isDenied: boolean): void;
  /** Who leads, in numbers. */
  metrics(): Iterable<Metric>;
}
