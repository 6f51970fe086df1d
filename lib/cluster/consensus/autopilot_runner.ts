import {
  type Clock,
  type Millis,
  type NodeId,
  RESERVED_TAG_PREFIX,
  type Timer,
  VERSION_TAG,
} from "../../base/core/mod.ts";
import { ANNOUNCED_TAG } from "../../base/previous_release/mod.ts";
import { AUTOPILOT_MS, LEAVING_FORGOTTEN_MS, LEAVING_LOOK_MS, UNDIALABLE_MS } from "./limits.ts";
import {
  type AutopilotMember,
  type AutopilotStep,
  type AutopilotTiming,
  awaitedVoters,
  type ConsensusStatus,
  missedVoters,
  nextStep,
} from "./raft/mod.ts";
import { isLive, isObserver, type Member } from "../membership/swim/mod.ts";
import type { MembershipService } from "../membership/mod.ts";
import type { RaftNode } from "./raft_node.ts";
import { STALLED_TAG } from "./stall_watch.ts";

/** A member's state, as input to the choice of voters. */
export interface Candidate extends AutopilotMember {
  /** Whether this node, or every node, cannot dial it. Such a member is not made a voter. */
  isApart: boolean;
  /** Whether no node can dial it. */
  isUndialable: boolean;
}

/**
 * Converts a membership record for the autopilot.
 *
 * @param mayVote whether the cluster allows it to vote. An unsecured cluster allows every member.
 * @param isLeftBelieved whether `left` is final. Otherwise it counts as dead, and may return.
 */
export function candidate(member: Member, mayVote: boolean, isLeftBelieved = true): Candidate {
  const { id, state, since, tags, isUndialable, isOutOfReach } = member;
  const memory = !hasFolder(tags);
  const known = { id, since, memory, isUndialable, isApart: isUndialable || isOutOfReach };
  if (!isLive(state)) {
    const hasLeft = state === "left" && (isLeftBelieved || !mayVote);
    return { ...known, state: hasLeft ? "left" : "dead" };
  }
  // An observer must not vote, so it gives up any vote that it kept from an earlier run.
  return { ...known, state: isObserver(member) || !mayVote ? "leaving" : "alive" };
}

/** Decides which members may vote, and so hold a copy of the state. */
export interface Electorate {
  /** Whether a member may vote. */
  readonly mayVote: (node: NodeId) => boolean;
  /** Whether to trust gossip that a voter has left the cluster. */
  readonly isLeftBelieved: boolean;
}

/** Runs the autopilot while this node leads, one committed change at a time. */
export class AutopilotRunner {
  readonly #clock: Clock;
  readonly #membership: Pick<MembershipService, "members">;
  readonly #electorate: Electorate;
  readonly #raft: RaftNode;
  readonly #patience: AutopilotTiming;
  /** Voters that asked to leave, with their first and latest request. Requests expire. */
  readonly #leaving = new Map<NodeId, { since: Millis; toldAt: Millis }>();
  /** Members that no node can dial, and when this node learned that. */
  readonly #undialable = new Map<NodeId, Millis>();
  #timer: Timer | undefined;
  #isStopped = false;

  /** Creates the runner, which is idle until this node leads. */
  constructor(
    clock: Clock,
    membership: Pick<MembershipService, "members">,
    electorate: Electorate,
    raft: RaftNode,
    patience: AutopilotTiming,
  ) {
    this.#clock = clock;
    this.#membership = membership;
    this.#electorate = electorate;
    this.#raft = raft;
    this.#patience = patience;
    raft.onReconfigured.subscribe(() => this.look());
    // A leaving voter repeats its request to the next leader.
    raft.onLeading.subscribe((isLeading) => isLeading || this.#leaving.clear());
  }

  /** Starts the periodic check of the voters. */
  start(): void {
    this.#timer?.cancel();
    const pauseMs = this.#leaving.size === 0 ? AUTOPILOT_MS : LEAVING_LOOK_MS;
    this.#timer = this.#clock.setTimer(pauseMs, () => {
      this.look();
      if (!this.#isStopped) this.start();
    });
  }

  /** Stops the periodic check. */
  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  /**
   * Starts to replace a voter that asked to leave. Returns the unresponsive voters that block it.
   */
  leaves(node: NodeId): NodeId[] {
    if (this.#isStopped || !this.#raft.isLeader) return [];
    const now = this.#clock.now();
    const since = this.#leaving.get(node)?.since;
    this.#leaving.set(node, { since: since ?? now, toldAt: now });
    this.look();
    if (since !== undefined) {
      return awaitedVoters(this.#raft.status(), node, since, now);
    }
    // Only acknowledgements from now on count, so force a round of them with a read.
    void this.#raft.read().then(() => this.look(), () => {});
    this.start();
    return [];
  }

  /** The voters that would block `node` from leaving, judged by acknowledgements since `since`. */
  missedBy(node: NodeId, since: Millis): NodeId[] {
    const status = this.#raft.status();
    const now = this.#clock.now();
    return missedVoters(status, this.#candidates(), node, since, now, this.#patience);
  }

  /** Takes the next step, if any. */
  look(): void {
    if (this.#isStopped || !this.#raft.isLeader) return;
    const now = this.#clock.now();
    const status = this.#raft.status();
    const { voters, learners } = status.config;
    const members = this.#candidates()
      .filter(({ id, isApart }) => !isApart || voters.includes(id) || learners.includes(id))
      .map((member) => this.#asItWants(this.#asDialled(member, now), now));
    const step = this.choose(status, members, now);
    if (step?.type === "transfer") this.#raft.transfer(step.node).catch(() => {});
    else if (step !== undefined) this.#raft.change(step);
  }

  /** Chooses the next step, if any. */
  choose(
    status: ConsensusStatus,
    members: readonly AutopilotMember[],
    now: Millis,
  ): AutopilotStep | undefined {
    return nextStep(status, members, now, this.#patience);
  }

  #candidates(): Candidate[] {
    const { mayVote, isLeftBelieved } = this.#electorate;
    const { voters } = this.#raft.status().config;
    return this.#membership.members().map((member) => {
      // A voter that leaves permanently gives up its vote first, so this one has only stopped.
      const mayReturn = voters.includes(member.id) && hasFolder(member.tags) && !member.removed;
      return candidate(member, mayVote(member.id), isLeftBelieved && !mayReturn);
    });
  }

  /**
   * After `UNDIALABLE_MS`, treats a voter that no node can dial as dead, so that it is replaced
   * when possible. An undialable leader is treated as leaving, and transfers leadership.
   */
  #asDialled(member: Candidate, now: Millis): AutopilotMember {
    const { id, state, isUndialable } = member;
    if (!isUndialable) this.#undialable.delete(id);
    if (!isUndialable || state !== "alive") return member;
    const since = this.#undialable.get(id) ?? now;
    this.#undialable.set(id, since);
    if (now - since < UNDIALABLE_MS) return member;
    return { ...member, since, state: id === this.#raft.status().id ? "leaving" : "dead" };
  }

  #asItWants(member: AutopilotMember, now: Millis): AutopilotMember {
    const told = this.#leaving.get(member.id);
    if (told === undefined) return member;
    const isMeant = member.state === "alive" && member.since <= told.since &&
      now - told.toldAt < LEAVING_FORGOTTEN_MS;
    if (isMeant) return { ...member, state: "leaving", since: told.since };
    // The voter is gone, has restarted, or has stopped asking. To leave, it must ask again.
    this.#leaving.delete(member.id);
    return member;
  }
}

/** The tag that says whether a member has a data directory. */
const FOLDER_TAG = `${RESERVED_TAG_PREFIX}folder`;

/** Adds the data directory tag to a member's tags. */
export function withFolderTag(
  tags: Readonly<Record<string, string>>,
  isDurable: boolean,
): Record<string, string> {
  return { ...tags, [FOLDER_TAG]: isDurable ? "yes" : "no" };
}

function hasFolder(tags: Readonly<Record<string, string>>): boolean {
  return tags[FOLDER_TAG] === "yes";
}

/** Whether a member says that it has no data directory. */
export function keepsNothing(tags: Readonly<Record<string, string>>): boolean {
  return tags[FOLDER_TAG] === "no";
}

/** A member's tags without the internal ones that users need not see. */
export function shownTags(tags: Readonly<Record<string, string>>): Record<string, string> {
  const {
    [FOLDER_TAG]: _folder,
    [VERSION_TAG]: _version,
    [ANNOUNCED_TAG]: _capabilities,
    [STALLED_TAG]: _stalled,
    ...shown
  } = tags;
  return shown;
}
