import type { Millis, NodeId } from "../../../base/core/mod.ts";
import { type Config, type Entry, hasFolder, type Index, type Term } from "./entry.ts";
import type { ConsensusMessage } from "./messages.ts";

/** Where a log ends. */
export interface LogEnd {
  /** The last index. */
  lastIndex: Index;
  /** The term of that entry. */
  lastTerm: Term;
}

/**
 * The decisions on which safety depends. They are kept separate so that each can be compared with
 * its section of the dissertation, and so that tests can inject a bug into each.
 */
export interface Rules {
  /** Whether a candidate's log is at least as up to date as ours (§3.6.1). */
  isUpToDate(candidate: LogEnd, own: LogEnd): boolean;
  /** Whether the one vote of a term is still free for this candidate (§3.4). */
  mayVote(votedFor: NodeId | null, candidate: NodeId): boolean;
  /** Whether a voter still supports its leader, and so refuses candidates (§4.2.3). */
  isSticky(sinceHeardMs: Millis, electionTimeoutMs: Millis): boolean;
  /** Whether an election needs a pre-vote first (§9.6). */
  needsPreVote(): boolean;
  /** Whether an entry may be committed by counting: only one of the leader's own term (§3.6.2). */
  mayCommit(entryTerm: Term, currentTerm: Term): boolean;
  /** The first index at which an append conflicts with the log, or `undefined` (§3.5). */
  findConflict(entries: readonly Entry[], termAt: (index: Index) => Term | undefined):
    | Index
    | undefined;
  /** Whether a leader may append a configuration (§4.1 and the correction of 2015). */
  mayChangeConfig(hasCommittedInTerm: boolean, isPending: boolean): boolean;
  /** Whether a majority acknowledged a round that began after the read arrived (§6.4). */
  isReadConfirmed(readRound: number, majorityRound: number): boolean;
  /**
   * Whether a leader may serve reads. Its commit index is current once its no-op commits (§6.4).
   */
  mayRead(hasCommittedInTerm: boolean): boolean;
  /** Whether a single voter's commit index waits for an in-sync learner. */
  waitsForSecond(): boolean;
  /** Whether a new leader treats existing durable learners as in sync. */
  isFoundInStep(): boolean;
  /** Whether an out-of-sync learner is keeping up. */
  isSteady(state: "probe" | "replicate" | "snapshot", match: Index, needed: Index): boolean;
  /** Whether a learner's log reaches the needed index. */
  hasAll(match: Index, needed: Index): boolean;
  /** The number of voters without a data directory. */
  memoryVoters(config: Config): number;
  /** Whether a message promises that earlier writes are durable, and so waits for them (§3.8). */
  waitsForDisk(message: ConsensusMessage): boolean;
  /** How far a leader's own log counts towards a majority: as far as it is durable (§10.2.1). */
  ownMatch(syncedIndex: Index, lastIndex: Index): Index;
  /** Whether a node takes part in a new election. Its last vote must be durable first. */
  mayElect(isDiskReady: boolean): boolean;
  /** Whether a follower answers heartbeats while its acknowledgements wait for the disk. */
  sendsReceipts(): boolean;
  /** Whether a majority without the leader has stored more than the leader's disk. */
  isDiskBehind(syncedIndex: Index, othersIndex: Index): boolean;
  /** How much of a node's own stall does not count as its leader's silence. */
  excusedMs(stalledMs: Millis): Millis;
}

/** The correct rules. */
export const RULES: Rules = {
  isUpToDate: (candidate, own) =>
    candidate.lastTerm > own.lastTerm ||
    (candidate.lastTerm === own.lastTerm && candidate.lastIndex >= own.lastIndex),
  mayVote: (votedFor, candidate) => votedFor === null || votedFor === candidate,
  isSticky: (sinceHeardMs, electionTimeoutMs) => sinceHeardMs < electionTimeoutMs,
  needsPreVote: () => true,
  mayCommit: (entryTerm, currentTerm) => entryTerm === currentTerm,
  findConflict(entries, termAt) {
    // Keep matching entries and everything after them: the append may be stale.
    for (const entry of entries) {
      const term = termAt(entry.index);
      if (term !== undefined && term !== entry.term) return entry.index;
    }
    return undefined;
  },
  mayChangeConfig: (hasCommittedInTerm, isPending) => hasCommittedInTerm && !isPending,
  isReadConfirmed: (readRound, majorityRound) => majorityRound >= readRound,
  mayRead: (hasCommittedInTerm) => hasCommittedInTerm,
  waitsForSecond: () => true,
  isFoundInStep: () => true,
  isSteady: (state, match, needed) => state === "replicate" && match >= needed,
  hasAll: (match, needed) => match >= needed,
  memoryVoters: (config) => config.voters.filter((voter) => !hasFolder(config, voter)).length,
  waitsForDisk(message) {
    if (message.type === "appended") return message.ok;
    if (message.type === "vote") return message.granted && !message.pre;
    return message.type === "vote-request" && !message.pre;
  },
  ownMatch: (syncedIndex) => syncedIndex,
  mayElect: (isDiskReady) => isDiskReady,
  sendsReceipts: () => true,
  isDiskBehind: (syncedIndex, othersIndex) => othersIndex > syncedIndex,
  excusedMs: (stalledMs) => stalledMs,
};

/** The decisions behind the voter floor, kept separate so that tests can inject bugs. */
export interface AutopilotRules {
  /** Whether a dead voter of a small set is kept. Only a durable node returns under its id. */
  isAwaited(hasFolder: boolean): boolean;
  /**
   * Whether a dead voter is removed before its replacement is promoted. Four voters with one dead
   * would tolerate no further failure.
   */
  vacatesFirst(): boolean;
  /** Whether a voter has acknowledged an append recently. Its membership state does not count. */
  hasAnswered(answeredAt: Millis | undefined, notBefore: Millis): boolean;
}

/** The correct autopilot rules. */
export const AUTOPILOT_RULES: AutopilotRules = {
  isAwaited: (hasFolder) => hasFolder,
  vacatesFirst: () => true,
  hasAnswered: (answeredAt, notBefore) => (answeredAt ?? -Infinity) >= notBefore,
};
