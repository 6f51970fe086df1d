import type { Counts } from "./raft/mod.ts";
import type { NodeId } from "../../base/core/mod.ts";
import { isObserver } from "../membership/swim/mod.ts";
import type { MemberView } from "../../base/wire/mod.ts";
import { keptHere, type SecondCopyView } from "./copies.ts";
import { type MissingVoters, noMasterText } from "./missing_voters.ts";

/** The inputs of {@linkcode quorumWarnings}, as one node sees them. */
export interface VotersView {
  /** All known members. */
  readonly members: readonly Pick<MemberView, "id" | "name" | "state" | "tags">[];
  /** The master, if any. */
  readonly leader: NodeId | undefined;
  /** The voters. */
  readonly voters: readonly NodeId[];
  /** Nodes that receive the log but do not vote. */
  readonly learners?: readonly NodeId[];
  /** The voters that do not answer, or have left. */
  readonly missing: MissingVoters;
  /** Whether a live member has a copy of the state, which stale reads need. */
  readonly hasCopy: boolean;
  /** The replication level that the master reported. */
  readonly counts?: Counts | undefined;
  /** This node's second copy, if it holds one. */
  readonly second?: SecondCopyView | undefined;
}

/** Warnings that there is no quorum, or that one crash would lose it. */
export function quorumWarnings(view: VotersView): string[] {
  const { members, leader, voters, missing, hasCopy } = view;
  if (leader === undefined) {
    const note =
      `There is no master: ${
        noMasterText(missing, voters.length)
      }; until then nothing can be written, but ` +
      (hasCopy ? "members, calls and stale reads work" : "members and calls work");
    const kept = keptHere(view.second);
    return kept === undefined ? [note] : [note, kept];
  }
  const live = members.filter(({ state }) => state === "alive" || state === "suspect");
  const [only] = voters;
  if (voters.length !== 1 || only === undefined) return [];
  return [
    ...(live.length === 2 ? [twoMembers(view, only)] : []),
    ...(live.length === 1 ? absentNote(view) : []),
    ...observerNote(members.find(({ id }) => id === only)),
  ];
}

/** Warns that an observer is the only voter, because no member can take over its vote. */
function observerNote(only: VotersView["members"][number] | undefined): string[] {
  if (only === undefined || !isObserver(only)) return [];
  return [
    `${only.name} is an observer, but its data directory makes it the only voter: it will give ` +
    "up its vote when a member that may vote joins",
  ];
}

/** Warns that new writes have one copy, because the learner is down. */
function absentNote({ members, learners = [], counts }: VotersView): string[] {
  const [learner] = learners;
  if (learner === undefined || counts?.copies !== 1) return [];
  const name = nameIn(members, learner);
  return [`New writes have only one copy, because ${name} is down: start it again`];
}

function nameIn(members: VotersView["members"], id: NodeId): string {
  return members.find((member) => member.id === id)?.name ?? id;
}

function twoMembers({ members, learners = [], counts }: VotersView, only: NodeId): string {
  const third = "add a third member to tolerate any one failure";
  const voter = `Two members have one voter, ${nameIn(members, only)}`;
  const [learner] = learners;
  if (learner === undefined || counts === undefined) {
    return `${voter}: without it nothing can be written; ${third}`;
  }
  const second = counts.copies > 1
    ? `${nameIn(members, learner)} also stores every acknowledged write`
    : `there is one copy, because ${nameIn(members, learner)} is not in sync`;
  return `${voter}: without it nothing can be written; ${second}; ${third}`;
}
