import { type Clock, isId, LEAVING_SAY_MS, type Millis, type NodeId } from "../../base/core/mod.ts";
import { isLive, isObserver, type Member } from "../membership/swim/mod.ts";
import type { MembershipService } from "../membership/mod.ts";
import type { NodeContext } from "../../base/part/mod.ts";
import type { AutopilotRunner } from "./autopilot_runner.ts";
import type { LeaderTracker } from "./leader_tracker.ts";
import { LEAVING_FORGOTTEN_MS, LEAVING_RETRY_MS } from "./limits.ts";

/** The most voters read from an `awaits` message. A real one names at most four. */
const MOST_NAMED = 8;

/** The outcome of releasing a voter. */
export type HandedOver =
  | { ok: true }
  /** No quorum would remain. `silent` lists the unresponsive voters that the master named. */
  | { ok: false; silent: NodeId[] };

/**
 * Gives up this node's vote before it leaves.
 *
 * It waits until its removal is *committed*, since the change may never commit if a remaining voter
 * has just failed. Leaving voters notify all other voters, so that when every node is leaving, the
 * last does not wait for an election that cannot succeed. A notice expires unless it is repeated.
 */
export class VoterDrain {
  readonly #id: NodeId;
  readonly #clock: Clock;
  readonly #membership: Pick<MembershipService, "members" | "member" | "send">;
  readonly #leaders: Pick<LeaderTracker, "leader" | "view" | "hasVote">;
  readonly #autopilot: Pick<AutopilotRunner, "leaves">;
  /** Members that are leaving, with the incarnation and time of their latest notice. */
  readonly #parting = new Map<NodeId, { incarnation: number; toldAt: Millis }>();
  #silent: NodeId[] = [];
  #wake: (() => void) | undefined;
  #isStopped = false;

  constructor(
    { id, ports }: Pick<NodeContext, "id" | "ports">,
    membership: Pick<MembershipService, "members" | "member" | "send">,
    leaders: Pick<LeaderTracker, "leader" | "view" | "hasVote">,
    autopilot: Pick<AutopilotRunner, "leaves">,
  ) {
    this.#id = id;
    this.#clock = ports.clock;
    this.#membership = membership;
    this.#leaders = leaders;
    this.#autopilot = autopilot;
  }

  /**
   * Waits up to `waitMs` until this node's vote is no longer needed.
   *
   * @param waits called once with the blocking voters, if the wait is long.
   */
  async run(waitMs: Millis, waits: (silent: NodeId[]) => void): Promise<HandedOver> {
    const clock = this.#clock;
    const startedAt = clock.now();
    this.#silent = [];
    let tellAt = startedAt;
    let told: NodeId | undefined;
    let hasSaid = false;
    while (!this.#isStopped && this.isNeeded()) {
      const now = clock.now();
      if (now >= startedAt + waitMs) return { ok: false, silent: this.#silent };
      if (now >= tellAt || this.#leaders.leader !== told) {
        told = this.#leaders.leader;
        tellAt = now + LEAVING_RETRY_MS;
        this.#tell();
      }
      if (!hasSaid && now >= startedAt + LEAVING_SAY_MS) {
        hasSaid = true;
        waits(this.#silent);
      }
      await this.#changed(tellAt - now);
    }
    return { ok: true };
  }

  stop(): void {
    this.#isStopped = true;
    this.#wake?.();
  }

  /** Handles another voter's `leaving` message. */
  onVoterLeaving(voter: NodeId): void {
    const member = this.#membership.member(voter);
    if (member === undefined) return;
    for (const id of this.#parting.keys()) {
      if (!this.#isThere(this.#membership.member(id))) this.#parting.delete(id);
    }
    const toldAt = this.#clock.now();
    this.#parting.set(voter, { incarnation: member.incarnation, toldAt });
    const silent = this.#autopilot.leaves(voter);
    if (silent.length > 0) this.#membership.send(voter, { type: "awaits", voters: silent });
    this.#wake?.();
  }

  /** Handles the master's `awaits` message, which names the blocking voters. */
  awaits(voters: unknown): void {
    if (Array.isArray(voters)) this.#silent = voters.filter(isId).slice(0, MOST_NAMED);
  }

  /** Wakes `run` after a change of the voters or members. */
  changed(): void {
    if (this.#wake === undefined) return;
    // Defer, so that the other changes of this turn are seen too.
    queueMicrotask(() => this.#wake?.());
  }

  #tell(): void {
    const id = this.#id;
    const membership = this.#membership;
    const silent = this.#autopilot.leaves(id);
    if (silent.length > 0) this.#silent = silent;
    for (const voter of this.#leaders.view.voters) {
      if (voter !== id && this.#isThere(membership.member(voter))) {
        membership.send(voter, { type: "leaving" });
      }
    }
  }

  /** Suspects count as present: they may recover and then need this node's vote. */
  #isThere(member: Member | undefined): boolean {
    return member !== undefined && isLive(member.state);
  }

  /** Whether this node is a voter, and some live member that could vote is staying. */
  isNeeded(): boolean {
    if (!this.#leaders.hasVote(this.#id)) return false;
    const now = this.#clock.now();
    return this.#membership.members().some((member) => {
      const { id, isSelf, incarnation } = member;
      // Observers cannot take over a vote.
      if (isSelf || !this.#isThere(member) || isObserver(member)) return false;
      const parting = this.#parting.get(id);
      return parting?.incarnation !== incarnation ||
        now - parting.toldAt >= LEAVING_FORGOTTEN_MS;
    });
  }

  #changed(waitMs: Millis): Promise<void> {
    return new Promise((resolve) => {
      const end = () => {
        timer.cancel();
        this.#wake = undefined;
        resolve();
      };
      const timer = this.#clock.setTimer(waitMs, end);
      this.#wake = end;
    });
  }
}
