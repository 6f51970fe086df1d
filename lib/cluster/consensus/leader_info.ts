import type { ConsensusStatus, Counts, RoleReason } from "./raft/mod.ts";
import { isId, isInteger, type Message, type NodeId } from "../../base/core/mod.ts";
import { isObserver, type Member } from "../membership/swim/mod.ts";
import type { MemberRole } from "../../base/wire/mod.ts";

/** The master and the Raft configuration, as far as a node knows. */
export interface LeaderInfo {
  /** The master; `undefined` while there is none. */
  leader: NodeId | undefined;
  /** The newest term that is known. */
  term: number;
  /** The voters. */
  voters: readonly NodeId[];
  /** Nodes that receive the log but do not vote. */
  learners: readonly NodeId[];
  /** The replication level of acknowledged writes, if the master has reported it. */
  counts?: Counts | undefined;
}

/** Whether a node is a known member that was not removed. Only those are trusted on leadership. */
export function isOfCluster(member: Pick<Member, "removed"> | undefined): boolean {
  return member !== undefined && !member.removed;
}

/** The role of a member that is not the master. */
export function roleIn(view: LeaderInfo, node: NodeId, member: Member | undefined): MemberRole {
  if (view.voters.includes(node)) return "voter";
  if (view.learners.includes(node)) return "learner";
  return member !== undefined && isObserver(member) ? "observer" : "member";
}

/** The `master` message, which announces a view to other members. */
export function leadershipMessage(view: LeaderInfo): Message {
  return { type: "master", ...leadershipData(view) };
}

/** The fields of a `master` message, for embedding in another message. */
export function leadershipData(view: LeaderInfo): Record<string, unknown> {
  const { leader, term, voters, learners, counts } = view;
  return { master: leader ?? null, term, voters, learners, ...counts };
}

/** A `master-query`. It names the presumed master, so that this node can deny it if asked. */
export function leaderQuery({ leader, term }: LeaderInfo): Message {
  return { type: "master-query", ...(leader === undefined ? {} : { master: leader, term }) };
}

/**
 * The reply to a `master-query`; `undefined` if this node does not know the master.
 *
 * If the query names this node, which has since lost its quorum or restarted, the reply says that
 * the query's term no longer has a leader.
 */
export function answerQuery(
  query: Record<string, unknown>,
  self: NodeId,
  view: LeaderInfo,
  isKnown: boolean,
): Message | undefined {
  if (isKnown) return leadershipMessage(view);
  const { master, term } = query;
  if (master !== self || !isInteger(term) || view.voters.length === 0) return undefined;
  return leadershipMessage({ ...view, leader: undefined, term, counts: undefined });
}

/** Parses the fields of a `master` message; `undefined` if they are malformed. */
export function parseLeadership(message: Record<string, unknown>): LeaderInfo | undefined {
  const { master, term, voters, learners, copies, disks } = message;
  if ((master !== null && !isId(master)) || !isInteger(term)) return undefined;
  if (!isIdList(voters) || !isIdList(learners)) return undefined;
  const counts = isInteger(copies) && isInteger(disks) ? { counts: { copies, disks } } : {};
  return { leader: master ?? undefined, term, voters, learners, ...counts };
}

/** Whether a node with no Raft leader should adopt a report: it must be newer and credible. */
export function isNews(told: LeaderInfo, known: LeaderInfo, from: NodeId, self: NodeId): boolean {
  // Only Raft can make this node the leader. The sender has missed that it stepped down.
  if (!isNewer(told, known, from) || told.leader === self) return false;
  // Within a term, trust only the master: other members may have an older list of voters.
  const isHearsay = told.term === known.term && from !== told.leader && from !== known.leader;
  return !isHearsay || known.leader === undefined;
}

/**
 * Whether a report is newer than the known view: it has a later term, or in the same term it names
 * a leader or comes from the known leader, which may have stepped down.
 */
function isNewer(told: LeaderInfo, known: LeaderInfo, from: NodeId): boolean {
  if (told.term !== known.term) return told.term > known.term;
  return told.leader !== undefined || from === known.leader;
}

function isIdList(value: unknown): value is NodeId[] {
  return Array.isArray(value) && value.length <= 16 && value.every(isId);
}

/** The consensus section of `status`: log position and follower lag. */
export function viewStatus(
  status: ConsensusStatus,
  view: LeaderInfo,
  nameOf: (node: NodeId) => string,
): Record<string, unknown> {
  const { role, term, commitIndex, appliedIndex, lastIndex } = status;
  const lag = Object.fromEntries(lagsOf(status, view, nameOf));
  return { role, term, commitIndex, appliedIndex, lastIndex, lag };
}

/** Why a {@linkcode LeaderInfo} changed. */
export type LeaderReason = RoleReason | "the voters changed" | "the copies changed";

/** Each follower's lag in entries, by name. */
export function* lagsOf(
  { progress }: Pick<ConsensusStatus, "progress">,
  { voters, learners }: LeaderInfo,
  nameOf: (node: NodeId) => string,
): Iterable<[name: string, lag: number]> {
  // Removed members stay in `progress` until they have the entry that removes them, which dead ones
  // never do.
  for (const id of [...voters, ...learners]) {
    const fed = progress[id];
    if (fed !== undefined) yield [nameOf(id), fed.lag];
  }
}
