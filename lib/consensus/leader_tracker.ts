import { type Message, type NodeId, Signal } from "../core/mod.ts";
import { isLive } from "../membership/swim/mod.ts";
import type { MembershipService } from "../membership/mod.ts";
import type { NodeContext } from "../part/mod.ts";
import type { MemberRole } from "../wire/mod.ts";
import {
  answerQuery,
  isNews,
  isOfCluster,
  type LeaderInfo,
  type LeaderReason,
  leadershipMessage,
  roleIn,
} from "./leader_info.ts";
import { isMajorityDead, Youth } from "./missing_voters.ts";
import type { RaftNode } from "./raft_node.ts";
import type { Counts } from "./raft/mod.ts";
import { ToldCounts } from "./copies.ts";
import type { VoterNames } from "./voter_names.ts";

/**
 * Who leads and who votes, as far as this node knows.
 *
 * Voters and learners know it from consensus itself; everybody else is told by the master
 * (`master`) when something changes, and asks (`master-query`) when it knows of no living one.
 */
export class LeaderTracker {
  /** Who leads, or votes, is another one than before, and why. */
  readonly onChange: Signal<[view: LeaderInfo, previous: LeaderInfo, reason: string]> =
    new Signal();
  /** What masters said last of the copies of acknowledged writes. */
  readonly told: ToldCounts = new ToldCounts();
  /** The first moments of this node, until it knows a master. */
  readonly youth: Youth;
  readonly #id: NodeId;
  readonly #names: VoterNames;
  readonly #membership: Pick<MembershipService, "member" | "record" | "send" | "broadcast">;
  readonly #raft: RaftNode;
  #view: LeaderInfo = { leader: undefined, term: 0, voters: [], learners: [] };

  /**
   * Knows of nobody who leads yet.
   *
   * @param names what voters are called that membership does not know.
   * @param raft this node's part in consensus.
   */
  constructor(
    { id, ports }: Pick<NodeContext, "id" | "ports">,
    names: VoterNames,
    membership: Pick<MembershipService, "member" | "record" | "send" | "broadcast">,
    raft: RaftNode,
  ) {
    this.youth = new Youth(ports.clock);
    this.#id = id;
    this.#names = names;
    this.#membership = membership;
    this.#raft = raft;
    raft.onChange.subscribe((view, reason) => this.#heard(view, reason));
  }

  /** All that is known; the master in it may be dead. */
  get view(): LeaderInfo {
    return this.#view;
  }

  /** The master, unless it is dead. */
  get leader(): NodeId | undefined {
    const { leader } = this.#view;
    const record = leader === undefined ? undefined : this.#membership.record(leader);
    return record !== undefined && isLive(record.state) ? leader : undefined;
  }

  /** In how many places acknowledged writes are, as the master told last, if there is one. */
  get counts(): Counts | undefined {
    return this.leader === undefined ? undefined : this.#view.counts;
  }

  /** Whether so many voters are dead, as membership sees it, that the rest is not a majority. */
  get isMajorityDead(): boolean {
    return isMajorityDead(this.#view.voters, (voter) => this.#membership.member(voter));
  }

  /** What a member is in the agreement. */
  roleOf(node: NodeId): MemberRole {
    return node === this.leader
      ? "master"
      : roleIn(this.#view, node, this.#membership.member(node));
  }

  /**
   * Whether a node has a vote, or may have: by what is committed, or by what may be.
   *
   * @throws {ClusterError} `NOT_A_MEMBER` while this node joins.
   */
  hasVote(node: NodeId): boolean {
    const { committedConfig, config, leader } = this.#raft.status();
    const { voters } = this.#view;
    // A member that was away while it lost its vote hears of no leader, but others have told it.
    const isTold = leader === undefined && !voters.includes(node);
    if (config.voters.includes(node)) return !isTold;
    // The message that this is committed may be lost; but only after that the voters change again.
    const isOver = isTold && voters.join() !== config.voters.join();
    return committedConfig.voters.includes(node) && !isOver;
  }

  /** What a member is called, or was. */
  nameOf(node: NodeId): string {
    return this.#names.of(node, this.#membership.member(node)).name;
  }

  /** Takes over what the member that let this node in said: nobody has to be told. */
  expect(told: LeaderInfo): void {
    this.#view = told;
  }

  /** Another member says who leads. */
  receive(from: NodeId, told: LeaderInfo): void {
    if (told.leader === from && from !== this.#id) {
      // What a master says of copies is news also to who hears it by consensus.
      const counted = this.told.countedAnew(told, this.#view);
      if (counted !== undefined) this.#adopt(counted, "announced by the master");
    }
    if (told.leader === undefined) {
      this.#raft.step({ type: "leader-resigned", node: from, term: told.term });
    }
    // A member that hears a leader knows better than others can tell it. One that hears none may
    // have lost its vote while it was away: then nobody but a member that knows the master can
    // tell.
    const isHearing = this.#raft.hasState && this.#raft.status().leader !== undefined;
    if (isHearing || !isNews(told, this.#view, from, this.#id)) return;
    this.#adopt(told, "announced by the master");
  }

  /** Another member asks who leads. */
  answer(from: NodeId, query: Message): void {
    if (!isOfCluster(this.#membership.member(from))) return;
    // One that is made to leave may lead to the end: voters that heard otherwise would elect
    // another while it still answers reads.
    const isKnown = this.leader !== undefined || this.#raft.isLeader;
    const answer = answerQuery(query, this.#id, this.#view, isKnown);
    if (answer !== undefined) this.#membership.send(from, answer);
  }

  /**
   * The leader says once more that it leads: the message may be lost with a link, and nobody tells
   * a member that seems dead.
   */
  tell(node: NodeId): void {
    if (this.#raft.isLeader) this.#membership.send(node, leadershipMessage(this.#view));
  }

  /** This node's own part in consensus says who leads. */
  #heard(view: LeaderInfo, reason: LeaderReason): void {
    // A log that is still empty names nobody: what this node was told of the voters is better.
    if (view.voters.length === 0) return;
    if (!takesPart(view, this.#id) && !takesPart(this.#view, this.#id)) return;
    if (view.leader === undefined && view.term < this.#view.term) return;
    const counts = view.counts ?? this.told.of(view);
    const { leader, term } = this.#view;
    this.#adopt({ ...view, counts }, reasonText(reason));
    // Members outside consensus would otherwise go on believing in a leader that has lost its
    // majority.
    const resigns = leader === this.#id && view.leader === undefined && view.term === term;
    if (view.leader === this.#id || resigns) this.#membership.broadcast(leadershipMessage(view));
  }

  #adopt(view: LeaderInfo, reason: string): void {
    const previous = this.#view;
    this.#view = view;
    if (view.leader !== undefined) this.youth.end();
    this.onChange.emit(view, previous, reason);
  }
}

function takesPart({ voters, learners }: LeaderInfo, node: NodeId): boolean {
  return voters.includes(node) || learners.includes(node);
}

/** Each reason for people: they know the master, whom consensus calls leader as the field does. */
const TEXTS: Readonly<Record<Extract<LeaderReason, string>, string>> = {
  "started": "this node has just started",
  "the leader was heard": "the master made contact",
  "the leader fell silent": "the master stopped responding",
  "no leader was heard": "no master made contact",
  "the link to the leader broke": "the connection to the master broke",
  "the leader stepped down": "the master stepped down",
  "the leader hands over": "the master is transferring leadership",
  "no majority of the voters answers": "no majority of the voters answers",
  "a node has a higher term": "a node has a higher term",
  "a voter has a higher term": "a voter has a higher term",
  "a candidate with a higher term asked": "a candidate with a higher term asked",
  "it is no longer a voter": "it is no longer a voter",
  "the voters changed": "the voters changed",
  "the copies changed": "the copies changed",
};

/** Why the master changed, or what is known of it, for people. */
export function reasonText(reason: LeaderReason): string {
  if (typeof reason === "string") return TEXTS[reason];
  const { granted, voters, cause } = reason;
  return voters === 1
    ? "it is the only voter"
    : `elected by ${granted} of ${voters} voters: ${TEXTS[cause]}`;
}
