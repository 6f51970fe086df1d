import {
  CAPABILITIES_TAG,
  type Clock,
  type Millis,
  type NodeId,
  RESERVED_TAG_PREFIX,
  type Timer,
} from "../core/mod.ts";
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

/** What membership says of one member, for the choice of voters. */
export interface Candidate extends AutopilotMember {
  /** Whether it cannot be dialled, by this node or by anybody: then it gets no vote. */
  isApart: boolean;
  /** Whether nobody can dial it. */
  isUndialable: boolean;
}

/**
 * Reads what membership says of one member.
 *
 * @param mayVote whether the cluster lets it vote; a plain one lets every member.
 * @param isLeftBelieved whether a voter has gone for good when members say that it left. Otherwise
 * it is dead, and may still say that it is not. Default: true.
 */
export function candidate(member: Member, mayVote: boolean, isLeftBelieved = true): Candidate {
  const { id, state, since, tags, isUndialable, isOutOfReach } = member;
  const memory = keepsNothing(tags);
  const known = { id, since, memory, isUndialable, isApart: isUndialable || isOutOfReach };
  if (!isLive(state)) {
    const hasLeft = state === "left" && (isLeftBelieved || !mayVote);
    return { ...known, state: hasLeft ? "left" : "dead" };
  }
  // An observer gets no vote; one that has one, from a life before, gives it up.
  return { ...known, state: isObserver(member) || !mayVote ? "leaving" : "alive" };
}

/** Who may have a vote, and with it a copy of all that is agreed on. */
export interface Electorate {
  /** Whether that member may. */
  mayVote: (node: NodeId) => boolean;
  /** Whether members are believed that say of a voter that it left the cluster. */
  isLeftBelieved: boolean;
}

/** Keeps the set of voters healthy while this node leads: one committed step after another. */
export class AutopilotRunner {
  readonly #clock: Clock;
  readonly #membership: Pick<MembershipService, "members">;
  readonly #electorate: Electorate;
  readonly #raft: RaftNode;
  readonly #patience: AutopilotTiming;
  /**
   * Voters that want to go, since when, and when they said so last: one that changes its mind is
   * silent.
   */
  readonly #leaving = new Map<NodeId, { since: Millis; toldAt: Millis }>();
  /** Members that nobody can dial, and since when this node knows. */
  readonly #undialable = new Map<NodeId, Millis>();
  #timer: Timer | undefined;
  #isStopped = false;

  /**
   * Steers nobody before this node leads.
   *
   * @param electorate who may have a vote.
   */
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
    // A voter that wants to leave tells the next leader, too.
    raft.onLeading.subscribe((isLeading) => isLeading || this.#leaving.clear());
  }

  /** Looks at the voters from now on, again and again. */
  start(): void {
    this.#timer?.cancel();
    const pauseMs = this.#leaving.size === 0 ? AUTOPILOT_MS : LEAVING_LOOK_MS;
    this.#timer = this.#clock.setTimer(pauseMs, () => {
      this.look();
      if (!this.#isStopped) this.start();
    });
  }

  /** Stops looking. */
  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  /**
   * A voter wants to go: its replacement begins at once. Says which voters would remain and are
   * silent.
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
    // Only what is acknowledged from now on tells who will be there without it.
    void this.#raft.read().then(() => this.look(), () => {});
    this.start();
    return [];
  }

  /**
   * Says for which voters one that would like to go had to wait, by what they acknowledged since
   * then.
   */
  missedBy(node: NodeId, since: Millis): NodeId[] {
    const status = this.#raft.status();
    const now = this.#clock.now();
    return missedVoters(status, this.#candidates(), node, since, now, this.#patience);
  }

  /** Takes the next step, when there is one to take. */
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

  /** The next step, if there is one to take. */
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
      // A voter that leaves for good gives up its vote first. One that still has it only stopped.
      const mayReturn = voters.includes(member.id) && keepsNothing(member.tags) === false &&
        !member.removed;
      return candidate(member, mayVote(member.id), isLeftBelieved && !mayReturn);
    });
  }

  /**
   * A voter that nobody can dial counts as a dead one once that has lasted: its vote goes when
   * another can have it, and stays where the others could not do without. One that leads hands
   * over.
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
    // It has gone, or thought better of it. Should it be here again, it stays, unless it says once
    // more that it does not.
    this.#leaving.delete(member.id);
    return member;
  }
}

/**
 * The tag by which a member says whether it has a folder. A tag, and no field of its own in the
 * record: older members pass tags on, and drop the fields that they do not know.
 */
const FOLDER_TAG = `${RESERVED_TAG_PREFIX}folder`;

/** The tags of a member whose person gave it `tags`. */
export function withFolderTag(
  tags: Readonly<Record<string, string>>,
  isDurable: boolean,
): Record<string, string> {
  return { ...tags, [FOLDER_TAG]: isDurable ? "yes" : "no" };
}

/** Whether a member keeps nothing; `undefined`: it is of a version that does not say. */
export function keepsNothing(tags: Readonly<Record<string, string>>): boolean | undefined {
  const said = tags[FOLDER_TAG];
  return said === undefined ? undefined : said !== "yes";
}

/** The tags of a member that a person gave it, or may want to see. */
export function shownTags(tags: Readonly<Record<string, string>>): Record<string, string> {
  const { [FOLDER_TAG]: _folder, [CAPABILITIES_TAG]: _capabilities, ...shown } = tags;
  return shown;
}
