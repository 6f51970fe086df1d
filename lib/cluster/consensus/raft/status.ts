import type { Millis, NodeId } from "../../../base/core/mod.ts";
import type { Counts } from "./second_copy.ts";
import type { Role } from "./effect.ts";
import type { Config, Index, SnapshotMeta, Term } from "./entry.ts";

/** The leader's replication state for one other node. */
export interface ProgressStatus {
  /** `probe`: searching for the last match; `replicate`: streaming; `snapshot`: too far behind. */
  state: "probe" | "replicate" | "snapshot";
  /** The last index known to match the leader's log. */
  match: Index;
  /** The next index to send. */
  next: Index;
  /** Entries that the node does not have yet, as far as known. */
  lag: number;
  /** When its last reply arrived, on this node's monotonic clock; `undefined` if not this term. */
  lastHeard: Millis | undefined;
  /** The *send* time of the latest append that it acknowledged in this term, if any. */
  answeredAt: Millis | undefined;
  /** For a durable learner: whether a single voter's commit index waits for it. */
  isInStep: boolean;
}

/** A node's Raft state at one moment. */
export interface ConsensusStatus {
  /** The node's id. */
  id: NodeId;
  /** Its role. */
  role: Role;
  /** The newest term that it has seen. */
  term: Term;
  /** The leader, possibly this node; `undefined` if none is known. */
  leader: NodeId | undefined;
  /** The candidate that it voted for in this term, or `null`. */
  votedFor: NodeId | null;
  /** The first index of its log that it still holds. */
  firstIndex: Index;
  /** The last index of its log. */
  lastIndex: Index;
  /** The term of that entry. */
  lastTerm: Term;
  /** The last index known to be committed. */
  commitIndex: Index;
  /** The last index applied to the state machine. */
  appliedIndex: Index;
  /** The latest snapshot, if any. */
  snapshot: SnapshotMeta | undefined;
  /** The configuration in force: the latest in the log. */
  config: Config;
  /** The latest configuration known to be committed. */
  committedConfig: Config;
  /** Whether a leader may propose a configuration change now. */
  canChange: boolean;
  /** Whether this node is the leader or has a live one. */
  hasQuorum: boolean;
  /** Voters that have not replied recently. A follower with a leader reports none. */
  missingVoters: NodeId[];
  /** Only at the leader: every other node of the configuration. */
  progress: Record<NodeId, ProgressStatus>;
  /** The current election timeout, which adapts to latency and write load. */
  electionTimeoutMs: Millis;
  /** Only at the leader: the replication level of acknowledged entries. */
  counts: Counts | undefined;
  /** The target of a leadership transfer in progress. */
  transferTarget: NodeId | undefined;
}
