import type { NodeId } from "../../../base/core/mod.ts";
import type { Config, Entry, Index, SnapshotMeta, Term } from "./entry.ts";
import type { RequestId } from "./input.ts";
import type { ConsensusMessage } from "./messages.ts";

/** A node's role in its current term. */
export type Role = "learner" | "follower" | "pre-candidate" | "candidate" | "leader";

/** Why a node became a follower or started an election. */
export type RoleCause =
  | "started"
  | "the leader was heard"
  | "the leader fell silent"
  | "no leader was heard"
  | "the link to the leader broke"
  | "the leader stepped down"
  | "the leader hands over"
  | "the leader's disk is stalled"
  | "this node was stalled"
  | "no majority of the voters answers"
  | "a node has a higher term"
  | "a voter has a higher term"
  | "a candidate with a higher term asked"
  | "it is no longer a voter";

/** Why the role, term or leader changed. */
export type RoleReason =
  | RoleCause
  /** The node won an election, started because of `cause`, with `granted` votes. */
  | { readonly granted: number; readonly voters: number; readonly cause: RoleCause };

/** The `ClusterError` codes with which a request can be refused. */
export type RefusalCode = "NOT_MASTER" | "NO_QUORUM" | "NOT_READY" | "OVERLOADED" | "BAD_REQUEST";

/** Makes term, vote and log durable, in one transaction. */
export interface PersistEffect {
  /** Precedes the messages that depend on it. */
  type: "persist";
  /** The term and vote, when they changed. */
  vote?: { term: Term; votedFor: NodeId | null };
  /** The initial configuration of a new cluster, as a snapshot at index 0. */
  snapshot?: SnapshotMeta;
  /** Removes every entry at this index and after it, before `entries` are added. */
  truncateFrom?: Index;
  /** Entries to append. */
  entries?: Entry[];
}

/** What the driver must do, in order. */
export type ConsensusEffect =
  | PersistEffect
  | { type: "send"; to: NodeId; message: ConsensusMessage }
  /** Committed entries, each exactly once and in order; no-ops and configurations too. */
  | { type: "apply"; entries: Entry[] }
  /**
   * Durably replace the state with the snapshot from `snapshot-received`, and delete the whole log
   * from disk. The log now starts after the snapshot.
   */
  | { type: "install"; snapshot: SnapshotMeta }
  /** Drop a received snapshot that is stale or not needed. */
  | { type: "discard-snapshot"; snapshot: SnapshotMeta }
  /** Entries up to `through` may be removed from disk; the snapshot covers them. */
  | { type: "compact"; through: Index; snapshot: SnapshotMeta }
  /** Send a snapshot at least this recent to a node, with the term, over the data connection. */
  | { type: "send-snapshot"; to: NodeId; term: Term; snapshot: SnapshotMeta }
  /** The request is in this node's log. An `apply` of the same index *and term* completes it. */
  | { type: "accepted"; request: RequestId; index: Index; term: Term }
  /** The proposal, change or transfer never entered the log, so a retry is safe. */
  | {
    type: "refused";
    request: RequestId;
    code: RefusalCode;
    reason: string;
    leader: NodeId | undefined;
    /** Unresponsive voters (`NO_QUORUM`), or nodes that lack the table (`NOT_READY`). */
    missing: NodeId[];
  }
  /**
   * An accepted proposal was overwritten by another entry or by a snapshot. Its outcome is unknown:
   * the snapshot may include it, or a node that still has it may become leader and commit it (D
   * §3.6.2).
   */
  | { type: "failed"; request: RequestId; index: Index; term: Term }
  /** The local state is applied up to at least `index`, and may be read now. */
  | { type: "read-ready"; request: RequestId; index: Index }
  /** The read could not be confirmed. */
  | {
    type: "read-failed";
    request: RequestId;
    code: RefusalCode;
    leader: NodeId | undefined;
    missing: NodeId[];
  }
  /** A transfer ended. If `ok`, the target was sent `timeout-now` and this node stepped down. */
  | { type: "transferred"; request: RequestId; to: NodeId; ok: boolean; isSent: boolean }
  /** The role, term or leader changed. Shown by `watch` and `why master`. */
  | { type: "role"; role: Role; term: Term; leader: NodeId | undefined; reason: RoleReason }
  /** The configuration in force changed (it may still be uncommitted, or have been undone). */
  | { type: "config"; config: Config; index: Index }
  /**
   * The replication level of acknowledged entries from now on. The leader reports a decrease before
   * it acknowledges anything at the lower level, and an increase once every entry has reached it.
   */
  | { type: "copies"; copies: number; disks: number }
  /**
   * This node's log contradicts another node's, because one of their data directories was rolled
   * back. This cannot be repaired here, so the node must stop.
   *
   * - `other-entry`: the leader has a different entry at `index`, which is committed here.
   * - `lost-entries`: this node acknowledged entries up to `index`, but its log is shorter.
   * - `leader-behind`: a follower has committed up to `index`, past the end of this leader's log.
   */
  | {
    type: "contradicted";
    by: NodeId;
    index: Index;
    how: "other-entry" | "lost-entries" | "leader-behind";
  }
  /** A message violated the protocol. */
  | { type: "reject"; from: NodeId; reason: string };

/** A conflict between this node's log and another's. */
export type Contradiction = Extract<ConsensusEffect, { type: "contradicted" }>;
