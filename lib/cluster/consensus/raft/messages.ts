import type { Entry, Index, Term } from "./entry.ts";

/** Requests a vote or a pre-vote (dissertation §3.4, §9.6). */
export type VoteRequest = {
  /** RequestVote in the Raft paper (§5.2). */
  type: "vote-request";
  /** The candidate's term. For a pre-vote, the term that it would enter. */
  term: Term;
  /** Whether this is a pre-vote, which changes no term (§9.6). */
  pre: boolean;
  /** The last index of the candidate's log. */
  lastIndex: Index;
  /** The term of that entry (§5.4.1). */
  lastTerm: Term;
  /** The leader requested this election (§3.10), so leader stickiness does not apply. */
  transfer: boolean;
};

/** Answers a {@linkcode VoteRequest}. */
export type Vote = {
  /** The message type. */
  type: "vote";
  /** The request's term when granted, else the voter's own. */
  term: Term;
  /** Whether it answers a pre-vote. */
  pre: boolean;
  /** Whether the vote is granted. */
  granted: boolean;
};

/** Replicates entries. Without entries it is a heartbeat or a commit index update (§3.5). */
export type Append = {
  /** AppendEntries in the Raft paper (§5.3). */
  type: "append";
  /** The leader's term. */
  term: Term;
  /** The index before the first entry. */
  previousIndex: Index;
  /** The term of that entry. The follower rejects the append unless it matches. */
  previousTerm: Term;
  /** The entries after it; empty in a heartbeat. */
  entries: Entry[];
  /** The leader's commit index, capped at the last index that this append covers. */
  commit: Index;
  /** Identifies the leader's process. The no-op that began its term has the same value. */
  life?: string;
  /** The last index that the receiver has acknowledged to this leader. */
  held?: Index;
  /** The position of the slowest responsive follower. Later entries should stay in memory. */
  slowest?: Index;
  /** The confirmation round. With 0 and no entries, the follower replies only to reject. */
  round: number;
  /** The send time on the leader's clock. The follower only echoes it. */
  sentAt: number;
  /** The leader's election timeout, if it differs from the default. See {@linkcode Pace}. */
  electionTimeoutMs?: number;
};

/** Answers an {@linkcode Append} or a received snapshot. */
export type Appended = {
  /** The message type. */
  type: "appended";
  /** The follower's term. */
  term: Term;
  /** Whether the log matched at `previousIndex`. */
  ok: boolean;
  /** If ok, the last index known to match; otherwise the rejected `previousIndex`. */
  index: Index;
  /** If not ok, the index to try next; otherwise 0. */
  hintIndex: Index;
  /** The follower's term at `hintIndex`. */
  hintTerm: Term;
  /** The append's `round`. */
  round: number;
  /** The append's `sentAt`. */
  sentAt: number;
  /** The tables newer than protocol 1 that this node supports, if any. Sent once per round. */
  tables?: readonly string[];
  /**
   * Marks a *receipt*: the follower has the log up to this index in memory and takes more, or with
   * 0 takes no more, while its acknowledgement waits for the disk. A receipt is not `ok` and has
   * `index` 0, so that it never counts towards a commit.
   */
  received?: Index;
};

/** Tells the target of a leadership transfer to start its election now (§3.10). */
export type TimeoutNow = {
  /** The message type. */
  type: "timeout-now";
  /** The leader's term. */
  term: Term;
  /** Set if the leader hands over because its disk is stalled. */
  stalled?: boolean;
};

/** A follower asks its leader for a read index (§6.4). */
export type ReadRequest = {
  /** The message type. */
  type: "read-request";
  /** The sender's term. */
  term: Term;
  /** The sender's id for this batch of reads. */
  read: number;
};

/** Answers a {@linkcode ReadRequest}. */
export type ReadReply = {
  /** The message type. */
  type: "read-reply";
  /** The leader's term. */
  term: Term;
  /** The request's `read`. */
  read: number;
  /** Whether leadership was confirmed. */
  ok: boolean;
  /** The state may be read once this index is applied; 0 if not ok. */
  index: Index;
};

/** Any Raft message. */
export type ConsensusMessage =
  | VoteRequest
  | Vote
  | Append
  | Appended
  | TimeoutNow
  | ReadRequest
  | ReadReply;

/** The `type`s of {@linkcode ConsensusMessage}, for routing. */
export const CONSENSUS_MESSAGE_TYPES: readonly ConsensusMessage["type"][] = [
  "vote-request",
  "vote",
  "append",
  "appended",
  "timeout-now",
  "read-request",
  "read-reply",
];
