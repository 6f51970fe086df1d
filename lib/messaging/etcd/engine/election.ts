import type { Machine, Millis, NodeId } from "../../../base/core/mod.ts";
import { CAMPAIGN_PAUSE_MS, TRANSFER_PAUSE_MS } from "./limits.ts";

/** The master, according to its key in etcd. */
export interface Master {
  readonly id: NodeId;
  /** The revision that created the key, which grows with each master. */
  readonly term: number;
}

/** This node's view of the leadership. */
export interface LeaderView {
  /** The master; `undefined` while there is none. */
  readonly leader: NodeId | undefined;
  /** The newest term that is known. */
  readonly term: number;
}

/** The inputs of an `Election`. */
export type ElectionInput =
  /** This node may campaign from now on. */
  | { readonly type: "stand" }
  /** Step down, and do not campaign until the next `stand`. */
  | { readonly type: "retire" }
  /** Step down, and campaign again after a pause. */
  | { readonly type: "yield" }
  /** The keys at a revision. `next` is the successor named in a graceful handover. */
  | {
    readonly type: "seen";
    readonly revision: number;
    readonly master: Master | undefined;
    readonly next: NodeId | null | undefined;
  }
  /** etcd has been unreachable for too long. */
  | { readonly type: "blind" }
  /** This node created the key. */
  | { readonly type: "elected"; readonly term: number }
  /** Another node has the key, or etcd did not reply. */
  | { readonly type: "defeated" }
  /** This node's lease may have expired, by its own clock. */
  | { readonly type: "lost" }
  | { readonly type: "tick" };

/** The effects of an `Election`. */
export type ElectionEffect =
  /** Get a lease, and create the key if it is absent. */
  | { readonly type: "campaign" }
  /** Revoke the lease, which deletes this node's key. */
  | { readonly type: "release" }
  /** Report a change of leader. `reason` is a sentence fragment. */
  | { readonly type: "tell"; readonly view: LeaderView; readonly reason: string };

/**
 * Leader election through etcd: the node that created the key `master` leads while its lease lasts.
 *
 *               seen: no master, and it may stand           elected
 *     follower ────────────────────────────────► candidate ─────────► master
 *        ▲                                           │ defeated          │ lost, retire, yield,
 *        └───────────────────────────────────────────┴───────────────────┘ seen: another
 *
 * Invariant: a node stops leading before its lease expires. So two members never lead at once,
 * provided that their clocks run at the same rate.
 */
export class Election implements Machine<ElectionInput, ElectionEffect> {
  readonly #self: NodeId;
  #isStanding = false;
  #isCandidate = false;
  /** The term in which this node leads. */
  #led: number | undefined;
  /** The last known keys; `undefined` before they are read, or while etcd is unreachable. */
  #seen: Extract<ElectionInput, { type: "seen" }> | undefined;
  /** No campaign before this time, to let another node win. */
  #pausesUntil: Millis = -Infinity;
  #view: LeaderView = { leader: undefined, term: 0 };

  constructor(self: NodeId) {
    this.#self = self;
  }

  get view(): LeaderView {
    return this.#view;
  }

  nextDeadline(): Millis | undefined {
    return this.#isOpen ? this.#pausesUntil : undefined;
  }

  handle(now: Millis, input: ElectionInput): ElectionEffect[] {
    const effects: ElectionEffect[] = [];
    const reason = this.#take(now, input, effects);
    this.#tell(reason, effects);
    if (this.#isOpen && now >= this.#pausesUntil) {
      this.#isCandidate = true;
      effects.push({ type: "campaign" });
    }
    return effects;
  }

  /** Whether this node should campaign, possibly after a pause. */
  get #isOpen(): boolean {
    const isFree = this.#seen !== undefined && this.#seen.master === undefined;
    return this.#isStanding && isFree && !this.#isCandidate && this.#led === undefined;
  }

  /** Handles an input, and returns the reason for any resulting change. */
  #take(now: Millis, input: ElectionInput, effects: ElectionEffect[]): string {
    switch (input.type) {
      case "stand":
        this.#isStanding = true;
        return "it may lead";
      case "retire":
      case "yield":
        this.#isStanding = input.type === "yield";
        this.#pausesUntil = now + TRANSFER_PAUSE_MS;
        return this.#endTerm(effects, "it handed leadership over");
      case "seen":
        return this.#look(now, input, effects);
      case "blind":
        this.#seen = undefined;
        return "etcd has been unresponsive for too long";
      case "elected":
        this.#isCandidate = false;
        // The keys may have changed since.
        if (!this.#isStanding || this.#isRefuted(input.term)) effects.push({ type: "release" });
        else this.#led = input.term;
        return "etcd has no other master";
      case "defeated":
        this.#isCandidate = false;
        // The watch will show the winner. If there is none, campaign again.
        this.#pausesUntil = Math.max(this.#pausesUntil, now + CAMPAIGN_PAUSE_MS);
        return "another member won the election";
      case "lost":
        return this.#endTerm(effects, "it could not keep its lease alive");
      case "tick":
        return "";
    }
  }

  #look(
    now: Millis,
    seen: Extract<ElectionInput, { type: "seen" }>,
    effects: ElectionEffect[],
  ): string {
    const before = this.#seen;
    this.#seen = seen;
    if (this.#led !== undefined && this.#isRefuted(this.#led)) {
      return this.#endTerm(effects, "its key in etcd is gone");
    }
    if (seen.master !== undefined) return "reported by etcd";
    const next = before?.next;
    if (before?.master === undefined || next === undefined) return "its lease ended";
    if (next !== null && next !== this.#self) this.#pausesUntil = now + TRANSFER_PAUSE_MS;
    return "it handed leadership over";
  }

  /** Whether the keys, seen at or after the start of `term`, no longer show that term. */
  #isRefuted(term: number): boolean {
    return this.#seen !== undefined && this.#seen.revision >= term &&
      this.#seen.master?.term !== term;
  }

  #endTerm(effects: ElectionEffect[], reason: string): string {
    if (this.#led !== undefined) effects.push({ type: "release" });
    this.#led = undefined;
    return reason;
  }

  #tell(reason: string, effects: ElectionEffect[]): void {
    const master = this.#seen?.master;
    const term = Math.max(this.#view.term, this.#led ?? 0, master?.term ?? 0);
    // Our own key without leadership is left over from before a restart, or about to expire.
    const other = master?.id === this.#self ? undefined : master?.id;
    const leader = this.#led === undefined ? other : this.#self;
    if (leader === this.#view.leader && (leader === undefined || term === this.#view.term)) return;
    this.#view = { leader, term };
    effects.push({ type: "tell", view: this.#view, reason });
  }
}
