import type { Json, Message, Millis, NodeId } from "../../../base/core/mod.ts";
import type { Index, SnapshotMeta, Term } from "./entry.ts";

/** Identifies a request from the driver. Unique within a process. */
export type RequestId = number;

/** A command to append to the log. */
export interface Proposal {
  /** The id under which the outcome is reported. */
  request: RequestId;
  /** The command for the state machine. */
  data: Json;
  /** The command's table, if it is newer than protocol 1. */
  table?: string | undefined;
  /**
   * Whether a command of that table was already applied, so that every node must support it anyway.
   * Default: false.
   */
  isTableUsed?: boolean;
}

/** A single-node configuration change (dissertation §4.1). */
export interface Change {
  /**
   * - `add-learner`: the node starts to receive the log.
   * - `promote`: a learner that has caught up becomes a voter.
   * - `demote`: a voter becomes a learner.
   * - `remove`: the node leaves the configuration.
   * - `mark`: corrects whether the node is listed as in-memory.
   */
  type: "add-learner" | "promote" | "demote" | "remove" | "mark";
  /** The node to change. */
  node: NodeId;
  /** For `add-learner` and `mark`: whether the node has no data directory. Default: false. */
  memory?: boolean;
  /** For `remove`: reserves the voter's place for the learner that is promoted next. */
  vacates?: boolean;
}

/** An event that the driver passes to the state machine. */
export type ConsensusInput =
  /** `nextDeadline()` has been reached. Harmless at any other time. */
  | { type: "tick" }
  /** The oldest `writes` unsynced `persist` and `install` effects are durable, after `waitedMs`. */
  | { type: "synced"; writes: number; waitedMs: Millis }
  /** This process did not run for that long. It precedes the inputs that arrived meanwhile. */
  | { type: "stalled"; stalledMs: Millis }
  /** This process is about to block for that long. A leader raises its election timeout first. */
  | { type: "stall-expected"; stallMs: Millis }
  /** An unvalidated message. `from` is the peer of the connection. */
  | { type: "message"; from: NodeId; message: Message }
  /** The connection to a node closed unexpectedly, or was closed because the node crashed. */
  | { type: "link-broken"; node: NodeId }
  /** The leader of `term` announced that it lost its quorum and stepped down. */
  | { type: "leader-resigned"; node: NodeId; term: Term }
  /** Membership reports that a node is dead or has left. */
  | { type: "node-gone"; node: NodeId }
  /** A connection to a node was established. */
  | { type: "link-made"; node: NodeId }
  /** Commands for the log. They are sent together, in one append per follower. */
  | { type: "propose"; proposals: Proposal[] }
  /** A configuration change, from an operator or the autopilot. */
  | { type: "change"; request: RequestId; change: Change }
  /** Requests a linearizable read. */
  | { type: "read"; request: RequestId }
  /** Transfers leadership, by default to the voter with the longest matching log. */
  | { type: "transfer"; request: RequestId; to?: NodeId }
  /** The driver has stored a snapshot at `index`. Later entries may have been applied since. */
  | {
    type: "snapshot-taken";
    index: Index;
    /** The indexes of older snapshots in transit: their receivers need the log from there. */
    sending?: readonly Index[];
  }
  /**
   * Frees applied entries that no follower needs from memory, except the last `keepBytes`. They
   * stay on disk. The log may then start after the snapshot, so the driver must take a newer one
   * for `send-snapshot`. `taking` is the index of a snapshot in progress, and `sending` is as
   * above. At most twice `keepBytes` is kept for a disconnected follower.
   */
  | { type: "trim-log"; keepBytes: number; taking?: Index | undefined; sending?: readonly Index[] }
  /** The driver is writing that many bytes of snapshot or blobs. See `Pace`. */
  | { type: "bulk-write"; bytes: number }
  /** The snapshot requested by `send-snapshot`, or a later one, was delivered. */
  | { type: "snapshot-sent"; to: NodeId; index: Index }
  | { type: "snapshot-failed"; to: NodeId }
  /** A leader's snapshot was fully received, but is not installed yet. */
  | { type: "snapshot-received"; from: NodeId; term: Term; snapshot: SnapshotMeta }
  /** Several inputs whose effects share one persist and one append per follower. */
  | { type: "batch"; inputs: Exclude<ConsensusInput, { type: "batch" }>[] };
