import type { Json, JsonObject, Millis, NodeId, Timer } from "../../base/core/mod.ts";
import { reply, singleService, unchecked } from "../../base/core/shapes/mod.ts";
import { LEADER_CHANGES, MISSING_AFTER_MS, WHY_MASTER_MS } from "./limits.ts";
import type { Leadership } from "../consensus/mod.ts";
import { type MembershipService, namesakeNotes, reachNotes } from "../membership/mod.ts";
import { isLive, type MemberEvent } from "../membership/swim/mod.ts";
import type { NodeContext } from "../../base/part/mod.ts";
import type { Rpc, SystemServices } from "../../base/rpc/mod.ts";
import type { MembersReport } from "./members_report.ts";

const WHY_SERVICE = singleService("muster.why", { from: "member" }, {
  request: unchecked<null>(),
  reply: reply<JsonObject>(),
});

/** Emits and records changes of the master and the voters, with their reasons. */
export class LeaderReport {
  /** The component's name. */
  readonly name = "leader";
  /** Lets other members fetch this node's history. */
  readonly services: SystemServices = WHY_SERVICE.offer(() => this.history());
  readonly #context: NodeContext;
  readonly #membership: MembershipService;
  readonly #consensus: Leadership;
  readonly #members: MembersReport;
  readonly #rpc: Rpc;
  readonly #history = new LeaderHistory();
  readonly #voterChanges = new VoterChangeFilter();
  /** Whether the node has just joined, and does not know yet which voters are alive. */
  #isNew = true;
  #settling: Timer | undefined;

  /**
   * `members` must be created first, so that a member's event precedes the resulting master event.
   */
  constructor(
    context: NodeContext,
    membership: MembershipService,
    consensus: Leadership,
    members: MembersReport,
    rpc: Rpc,
  ) {
    this.#context = context;
    this.#membership = membership;
    this.#consensus = consensus;
    this.#members = members;
    this.#rpc = rpc;
    membership.onChange.subscribe((event) => this.#memberChanged(event));
    consensus.onChange.subscribe((view, previous, reason) => {
      if (view.leader !== previous.leader || view.term !== previous.term) {
        this.#tellLeader(view.leader, reason);
      }
      this.#tellVoters();
    });
  }

  /** Records the master at the time of joining. */
  joined(): void {
    const { leader } = this.#consensus.view;
    if (leader !== undefined) this.#record(leader, "it was the master when we joined");
    this.#settling = this.#context.ports.clock.setTimer(MISSING_AFTER_MS, () => {
      this.#isNew = false;
      this.#tellVoters();
    });
  }

  /** Cancels the timer. */
  stop(): void {
    this.#settling?.cancel();
  }

  /** The voters' names. */
  voterNames(): string[] {
    return this.#consensus.view.voters.map((id) => this.#consensus.nameOf(id));
  }

  /** Warnings about the voters, unreachable members and duplicate names. */
  notes(): string[] {
    const members = this.#membership.members();
    return [...this.#consensus.notes(), ...reachNotes(members), ...namesakeNotes(members)];
  }

  /** The history of master changes, from the master if it answers, otherwise from this node. */
  async why(): Promise<JsonObject> {
    const { leader } = this.#consensus;
    if (leader === undefined || leader === this.#context.id) return this.history();
    const send = (service: string, body: Json) =>
      this.#rpc.client.call(leader, { service, body, timeoutMs: WHY_MASTER_MS });
    try {
      return await WHY_SERVICE.call(null, send);
    } catch {
      // The master may be leaving or dead.
      return this.history();
    }
  }

  /** This node's record of master changes, with the previous master's membership history. */
  history(): JsonObject {
    const { leader } = this.#consensus;
    const member = leader === undefined ? undefined : this.#membership.member(leader);
    const predecessor = this.#history.predecessorOf(leader);
    const { stalls = [] } = this.#consensus;
    const timeOf = (at: Millis): string => new Date(this.#membership.wallTimeOf(at)).toISOString();
    const isKnown = predecessor !== undefined &&
      this.#membership.member(predecessor) !== undefined;
    return {
      recordedBy: this.#consensus.nameOf(this.#context.id),
      member: member === undefined ? null : this.#members.view(member),
      term: this.#consensus.view.term,
      voters: this.voterNames(),
      events: this.#history.changes.map(({ at, leader, term, reason }) => ({
        time: timeOf(at),
        master: leader ?? null,
        name: leader === undefined ? null : this.#consensus.nameOf(leader),
        term,
        reason,
      })),
      ...stalls.length > 0 &&
        { stalls: stalls.map(({ at, text }) => ({ time: timeOf(at), message: text })) },
      predecessor: isKnown ? this.#members.historyOf(predecessor) : null,
    };
  }

  /** A stalled master that nobody has replaced is the master again when it comes back. */
  #memberChanged({ member, previous, cause }: MemberEvent): void {
    const wasLed = previous === undefined || isLive(previous);
    const isLed = isLive(member.state);
    if (member.id === this.#consensus.view.leader && wasLed !== isLed) {
      const is = member.state === "left" ? "has" : "is";
      const reason = `${member.name} ${is} ${member.state}: ${cause}`;
      this.#tellLeader(isLed ? member.id : undefined, reason);
    }
    this.#tellVoters();
  }

  #record(leader: NodeId | undefined, reason: string): boolean {
    const { term } = this.#consensus.view;
    return this.#history.record({ at: this.#context.ports.clock.now(), leader, term, reason });
  }

  #tellLeader(leader: NodeId | undefined, reason: string): void {
    if (!this.#record(leader, reason)) return;
    this.#context.events.emit({
      event: "master",
      master: leader ?? null,
      name: leader === undefined ? null : this.#consensus.nameOf(leader),
      term: this.#consensus.view.term,
      reason,
    });
  }

  #tellVoters(): void {
    const { leader, view: { voters } } = this.#consensus;
    // A brief gap between two masters is not worth a note while a majority is alive.
    const isTransient = leader === undefined && (this.#isNew || !this.#consensus.isMajorityDead());
    // With a master and several voters there is nothing to note: this keeps events cheap in a large
    // cluster.
    const isPlain = leader !== undefined && voters.length > 1;
    const isQuiet = isTransient || isPlain || this.#context.phase === "leaving";
    const notes = isQuiet ? [] : this.#consensus.notes();
    if (!this.#voterChanges.isNews(voters, notes)) return;
    const names = this.voterNames();
    this.#context.events.emit({ event: "voters", voters: [...voters], names, notes });
  }
}

/** A change of master, as this node observed it. */
interface LeaderChange {
  /** On the node's monotonic clock. */
  readonly at: Millis;
  /** `undefined` if there was no master from then on. */
  readonly leader: NodeId | undefined;
  readonly term: number;
  /** Why, as a fragment of a sentence. */
  readonly reason: string;
}

/** The recent changes of master, for `why master`. */
export class LeaderHistory {
  /** At most `LEADER_CHANGES`, oldest first, without consecutive duplicates. */
  readonly #changes: LeaderChange[] = [];

  /**
   * Records a change, and returns whether it is new. A later term that still has no master is not.
   */
  record(change: LeaderChange): boolean {
    const last = this.#changes.at(-1);
    const { leader, term } = change;
    if (last !== undefined && last.leader === leader) {
      if (leader === undefined || last.term === term) return false;
    }
    this.#changes.push(change);
    if (this.#changes.length > LEADER_CHANGES) this.#changes.shift();
    return true;
  }

  get changes(): readonly LeaderChange[] {
    return this.#changes;
  }

  /** The last recorded master other than `present`. */
  predecessorOf(present: NodeId | undefined): NodeId | undefined {
    return this.#changes.findLast(({ leader }) => leader !== undefined && leader !== present)
      ?.leader;
  }
}

/** Decides which changes of the voters to log, so that each is logged once. */
export class VoterChangeFilter {
  #voters: string | undefined;
  #notes = "";

  /** Whether the voters or the notes have changed. Notes that disappear do not count. */
  isNews(voters: readonly NodeId[], notes: readonly string[]): boolean {
    const present = [...voters].sort().join();
    const noted = notes.join();
    // The voters that a joining node first sees are not a change.
    const hasChanged = this.#voters !== undefined && this.#voters !== present;
    const isNoted = noted !== "" && noted !== this.#notes;
    if (present !== "") this.#voters = present;
    this.#notes = noted;
    return hasChanged || isNoted;
  }
}
