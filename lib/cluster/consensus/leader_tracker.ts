import { type Message, type NodeId, Signal } from "../../base/core/mod.ts";
import { isLive } from "../membership/swim/mod.ts";
import type { MembershipService } from "../membership/mod.ts";
import type { NodeContext } from "../../base/part/mod.ts";
import type { MemberRole } from "../../base/wire/mod.ts";
import {
  answerQuery,
  isNews,
  isOfCluster,
  type LeaderInfo,
  type LeaderReason,
  leadershipMessage,
  roleIn,
} from "./leader_info.ts";
import { isMajorityDead, StartupGrace } from "./missing_voters.ts";
import type { RaftNode } from "./raft_node.ts";
import type { Counts } from "./raft/mod.ts";
import { ReportedCounts } from "./copies.ts";
import type { VoterNames } from "./voter_names.ts";

/**
 * Tracks the master and the voters. Voters and learners learn them through Raft. Other members get
 * a `master` message on each change, and send `master-query` when they know no live master.
 */
export class LeaderTracker {
  /** Emitted when the view changes. */
  readonly onChange: Signal<[view: LeaderInfo, previous: LeaderInfo, reason: string]> =
    new Signal();
  readonly told: ReportedCounts = new ReportedCounts();
  /** The startup grace period, which ends once a master is known. */
  readonly startupGrace: StartupGrace;
  readonly #id: NodeId;
  readonly #names: VoterNames;
  readonly #membership: Pick<MembershipService, "member" | "record" | "send" | "broadcast">;
  readonly #raft: RaftNode;
  #view: LeaderInfo = { leader: undefined, term: 0, voters: [], learners: [] };

  constructor(
    { id, ports }: Pick<NodeContext, "id" | "ports">,
    names: VoterNames,
    membership: Pick<MembershipService, "member" | "record" | "send" | "broadcast">,
    raft: RaftNode,
  ) {
    this.startupGrace = new StartupGrace(ports.clock);
    this.#id = id;
    this.#names = names;
    this.#membership = membership;
    this.#raft = raft;
    raft.onChange.subscribe((view, reason) => this.#heard(view, reason));
  }

  /** The last known view. Its master may be dead. */
  get view(): LeaderInfo {
    return this.#view;
  }

  /** The master, unless it is dead. */
  get leader(): NodeId | undefined {
    const { leader } = this.#view;
    const record = leader === undefined ? undefined : this.#membership.record(leader);
    return record !== undefined && isLive(record.state) ? leader : undefined;
  }

  /** The replication level that the current master last reported. */
  get counts(): Counts | undefined {
    return this.leader === undefined ? undefined : this.#view.counts;
  }

  /** Whether the live voters, according to membership, are fewer than a majority. */
  get isMajorityDead(): boolean {
    return isMajorityDead(this.#view.voters, (voter) => this.#membership.member(voter));
  }

  roleOf(node: NodeId): MemberRole {
    return node === this.leader
      ? "master"
      : roleIn(this.#view, node, this.#membership.member(node));
  }

  /**
   * Whether a node is a voter in the committed or the latest configuration.
   *
   * @throws {ClusterError} `NOT_A_MEMBER` while this node is joining.
   */
  hasVote(node: NodeId): boolean {
    const { committedConfig, config, leader } = this.#raft.status();
    const { voters } = this.#view;
    // A node that lost its vote while offline has no Raft leader, and learns that from others.
    const isTold = leader === undefined && !voters.includes(node);
    if (config.voters.includes(node)) return !isTold;
    // The commit notice may be lost, but a later change of voters proves that it committed.
    const isOver = isTold && voters.join() !== config.voters.join();
    return committedConfig.voters.includes(node) && !isOver;
  }

  /** A member's current or last known name. */
  nameOf(node: NodeId): string {
    return this.#names.of(node, this.#membership.member(node)).name;
  }

  /** Adopts the view from the reply to this node's join, without emitting a change. */
  expect(told: LeaderInfo): void {
    this.#view = told;
  }

  /** Handles a `master` message. */
  receive(from: NodeId, told: LeaderInfo): void {
    if (told.leader === from && from !== this.#id) {
      // Raft does not carry the replication level, so replicas take it from this message too.
      const counted = this.told.updateView(told, this.#view);
      if (counted !== undefined) this.#adopt(counted, "announced by the master");
    }
    if (told.leader === undefined) {
      this.#raft.step({ type: "leader-resigned", node: from, term: told.term });
    }
    // A node with a Raft leader ignores reports. One without may have lost its vote while offline,
    // and can learn the master only from other members.
    const isHearing = this.#raft.hasState && this.#raft.status().leader !== undefined;
    if (isHearing || !isNews(told, this.#view, from, this.#id)) return;
    this.#adopt(told, "announced by the master");
  }

  /** Handles a `master-query`. */
  answer(from: NodeId, query: Message): void {
    if (!isOfCluster(this.#membership.member(from))) return;
    // A leader that is being removed may lead until the end. If it denied that, voters would elect
    // another while it still serves reads.
    const isKnown = this.leader !== undefined || this.#raft.isLeader;
    const answer = answerQuery(query, this.#id, this.#view, isKnown);
    if (answer !== undefined) this.#membership.send(from, answer);
  }

  /**
   * If this node leads, announces that to a member that may have missed the broadcast because it
   * was disconnected or considered dead.
   */
  tell(node: NodeId): void {
    if (this.#raft.isLeader) this.#membership.send(node, leadershipMessage(this.#view));
  }

  /** Handles a change reported by the local Raft instance. */
  #heard(view: LeaderInfo, reason: LeaderReason): void {
    // An empty log has no configuration, so keep the voters that others reported.
    if (view.voters.length === 0) return;
    if (!takesPart(view, this.#id) && !takesPart(this.#view, this.#id)) return;
    if (view.leader === undefined && view.term < this.#view.term) return;
    const counts = view.counts ?? this.told.of(view);
    const { leader, term } = this.#view;
    this.#adopt({ ...view, counts }, reasonText(reason));
    // Also announce stepping down, or members outside Raft would keep using this node.
    const resigns = leader === this.#id && view.leader === undefined && view.term === term;
    if (view.leader === this.#id || resigns) this.#membership.broadcast(leadershipMessage(view));
  }

  #adopt(view: LeaderInfo, reason: string): void {
    const previous = this.#view;
    this.#view = view;
    if (view.leader !== undefined) this.startupGrace.end();
    this.onChange.emit(view, previous, reason);
  }
}

function takesPart({ voters, learners }: LeaderInfo, node: NodeId): boolean {
  return voters.includes(node) || learners.includes(node);
}

/** User-facing text for each reason. Users see "master" where Raft says "leader". */
const TEXTS: Readonly<Record<Extract<LeaderReason, string>, string>> = {
  "started": "this node has just started",
  "the leader was heard": "the master made contact",
  "the leader fell silent": "the master stopped responding",
  "no leader was heard": "no master made contact",
  "the link to the leader broke": "the connection to the master broke",
  "the leader stepped down": "the master stepped down",
  "the leader hands over": "the master is transferring leadership",
  "the leader's disk is stalled": "the master handed over because its disk was stalled",
  "this node was stalled": "this node got no CPU time for too long, or was paused",
  "no majority of the voters answers": "no majority of the voters answers",
  "a node has a higher term": "a node has a higher term",
  "a voter has a higher term": "a voter has a higher term",
  "a candidate with a higher term asked": "a candidate with a higher term asked",
  "it is no longer a voter": "it is no longer a voter",
  "the voters changed": "the voters changed",
  "the copies changed": "the copies changed",
};

/** Explains a change of the view to users. */
export function reasonText(reason: LeaderReason): string {
  if (typeof reason === "string") return TEXTS[reason];
  const { granted, voters, cause } = reason;
  return voters === 1
    ? "it is the only voter"
    : `elected by ${granted} of ${voters} voters: ${TEXTS[cause]}`;
}
