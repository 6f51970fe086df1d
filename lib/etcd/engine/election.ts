import type { Machine, Millis, NodeId } from "../../core/mod.ts";
import { CAMPAIGN_PAUSE_MS, TRANSFER_PAUSE_MS } from "./limits.ts";

/** Who leads, as the key in etcd says. */
export interface Master {
  /** Which member. */
  readonly id: NodeId;
  /** The revision that created the key: larger for each later master. */
  readonly term: number;
}

/** Who leads, as far as this node knows. */
export interface LeaderView {
  /** The master; `undefined` while there is none. */
  readonly leader: NodeId | undefined;
  /** The newest term that is known. */
  readonly term: number;
}

/** What an election is told. */
export type ElectionInput =
  /** This node may lead from now on. */
  | { readonly type: "stand" }
  /** It no longer leads, and never will again. */
  | { readonly type: "retire" }
  /** It lets another lead, and may lead again after that. */
  | { readonly type: "yield" }
  /** How the keys stand, as of a revision; `next`: whom a master names that goes in order. */
  | {
    readonly type: "seen";
    readonly revision: number;
    readonly master: Master | undefined;
    readonly next: NodeId | null | undefined;
  }
  /** etcd has not answered for long. */
  | { readonly type: "blind" }
  /** The key is this node's, in that term. */
  | { readonly type: "elected"; readonly term: number }
  /** It is another's, or there was no answer. */
  | { readonly type: "defeated" }
  /** This node's lease may be over, by its own clock. */
  | { readonly type: "lost" }
  /** The time has come that was asked for. */
  | { readonly type: "tick" };

/** What an election wants done. */
export type ElectionEffect =
  /** Get a lease, and put the key if there is none. */
  | { readonly type: "campaign" }
  /** Give the lease up: the key is no longer this node's. */
  | { readonly type: "release" }
  /** Tell who leads now, and why, as a fragment of a sentence. */
  | { readonly type: "tell"; readonly view: LeaderView; readonly reason: string };

/**
 * Who leads, where etcd decides it: the node that put the key `master`, for as long as its lease
 * lives.
 *
 *               seen: no master, and it may stand           elected
 *     follower ────────────────────────────────► candidate ─────────► master
 *        ▲                                           │ defeated          │ lost, retire, yield,
 *        └───────────────────────────────────────────┴───────────────────┘ seen: another
 *
 * Invariant: this node leads only between `elected` and what ends its term, and its lease outlives
 * that. So two members never lead at once, whatever their clocks say, as long as these go as fast.
 */
export class Election implements Machine<ElectionInput, ElectionEffect> {
  readonly #self: NodeId;
  #isStanding = false;
  #isCandidate = false;
  /** The term in which this node leads. */
  #led: number | undefined;
  /** What the keys said last; `undefined` before they were read. */
  #seen: Extract<ElectionInput, { type: "seen" }> | undefined;
  /** Until when another may have its turn. */
  #pausesUntil: Millis = -Infinity;
  #view: LeaderView = { leader: undefined, term: 0 };

  /** Knows of nobody yet. */
  constructor(self: NodeId) {
    this.#self = self;
  }

  /** Who leads, as far as is known. */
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

  /** Whether this node should stand, perhaps after a pause. */
  get #isOpen(): boolean {
    const isFree = this.#seen !== undefined && this.#seen.master === undefined;
    return this.#isStanding && isFree && !this.#isCandidate && this.#led === undefined;
  }

  /** @returns why what it changes is so. */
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
        // The keys may have gone on since.
        if (!this.#isStanding || this.#isRefuted(input.term)) effects.push({ type: "release" });
        else this.#led = input.term;
        return "etcd has no other master";
      case "defeated":
        this.#isCandidate = false;
        // The keys will say who was faster; if nobody was, it tries again.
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

  /** Whether the keys were looked at since that term began, and another is in its place. */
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
    // A key of this node's that it does not lead by is one of an earlier life, or about to end.
    const other = master?.id === this.#self ? undefined : master?.id;
    const leader = this.#led === undefined ? other : this.#self;
    if (leader === this.#view.leader && (leader === undefined || term === this.#view.term)) return;
    this.#view = { leader, term };
    effects.push({ type: "tell", view: this.#view, reason });
  }
}
