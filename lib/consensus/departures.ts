import { ClusterError, type Millis, type NodeId } from "../core/mod.ts";
import type { MembershipService } from "../membership/mod.ts";
import type { NodeContext } from "../part/mod.ts";
import type { Messages } from "../transport/mod.ts";
import { isOfCluster } from "./leader_info.ts";
import type { MemberDepartures } from "./leadership.ts";
import type { LeaderTracker } from "./leader_tracker.ts";
import type { Release } from "./release.ts";
import type { HandedOver, VoterDrain } from "./voter_drain.ts";

/**
 * How voters go, of their own will or an operator's: the others learn to do without their votes
 * first.
 */
export class Departures implements MemberDepartures {
  /** What a voter says that leaves, and what the master answers while it has to wait. */
  readonly messages: Messages = {
    "leaving": {
      from: "voter",
      receive: ({ member }) => {
        if (isOfCluster(this.#membership.member(member))) this.#drain.onVoterLeaving(member);
      },
    },
    "awaits": {
      from: "voter",
      receive: ({ member }, message) => {
        if (isOfCluster(this.#membership.member(member))) this.#drain.awaits(message["voters"]);
      },
    },
  };
  readonly #context: Pick<NodeContext, "id" | "events">;
  readonly #membership: Pick<MembershipService, "member">;
  readonly #leaders: Pick<LeaderTracker, "leader" | "view" | "nameOf">;
  readonly #drain: VoterDrain;
  readonly #release: Release;
  #note: string | undefined;

  /**
   * Nobody goes yet.
   *
   * @param drain how this node's own vote goes.
   * @param release how that of another goes.
   */
  constructor(
    context: Pick<NodeContext, "id" | "events">,
    membership: Pick<MembershipService, "member">,
    leaders: Pick<LeaderTracker, "leader" | "view" | "nameOf">,
    drain: VoterDrain,
    release: Release,
  ) {
    this.#context = context;
    this.#membership = membership;
    this.#leaders = leaders;
    this.#drain = drain;
    this.#release = release;
  }

  /** What a person should know while this node waits to leave. */
  get notes(): string[] {
    return this.#note === undefined ? [] : [this.#note];
  }

  /**
   * Waits until the others could do without this node's vote, which it keeps for now.
   *
   * @param isForced whether it goes also when they cannot: then nothing is waited for.
   * @throws {ClusterError} `NO_QUORUM` when they cannot for too long: this node stays.
   */
  async mayLeave(isForced: () => boolean): Promise<void> {
    const isNeeded = () => !isForced() && this.#drain.isNeeded();
    const waits = (silent: readonly NodeId[]) => this.#waits(silent);
    await this.#settle(this.#release.await(this.#context.id, isNeeded, waits), isForced);
  }

  /**
   * Gives this node's vote up, before it leaves.
   *
   * @param isForced whether it goes also when the others cannot do without it in time: that is
   * told.
   * @param withinMs how long one that is forced waits at most.
   * @throws {ClusterError} `NO_QUORUM` when they cannot: this node stays.
   */
  async leave(isForced: () => boolean, withinMs: Millis): Promise<void> {
    const { patienceMs } = this.#release;
    const waitMs = isForced() ? Math.min(patienceMs, withinMs) : patienceMs;
    await this.#settle(this.#drained(waitMs, isForced), isForced);
  }

  async #drained(waitMs: Millis, isForced: () => boolean): Promise<HandedOver> {
    const drained = await this.#drain.run(waitMs, (silent) => this.#waits(silent));
    if (drained.ok || isForced()) return drained;
    return await this.#release.isDone(this.#context.id) ? { ok: true } : drained;
  }

  async #settle(parting: Promise<HandedOver>, isForced: () => boolean): Promise<void> {
    try {
      const parted = await parting;
      if (!parted.ok) this.#refuse(parted.silent, "leave", isForced());
    } finally {
      this.#note = undefined;
    }
  }

  #waits(silent: readonly NodeId[]): void {
    this.#note = `This node is leaving, and is waiting ${this.#forWhom(silent)}: without its ` +
      "vote no majority of the voters would be left";
    this.#warn(this.#note);
  }

  /**
   * Takes the vote of a member that is to be removed, so that the others can do without it.
   *
   * @throws {ClusterError} `NO_QUORUM` as for `leave`: it stays.
   */
  async remove(node: NodeId, isForced: boolean): Promise<void> {
    const released = await this.#release.run(node);
    if (!released.ok) this.#refuse(released.silent, "remove", isForced);
  }

  /** The node is no longer a member. */
  stop(): void {
    this.#drain.stop();
    this.#release.stop();
  }

  /** Says what it would cost: the end, unless somebody said that it is wanted all the same. */
  #refuse(silent: readonly NodeId[], how: "leave" | "remove", isForced: boolean): void {
    const missing = this.#missing(silent).map((id) => this.#leaders.nameOf(id));
    const names = missing.join(", ");
    const isOne = missing.length === 1;
    const seconds = Math.round(this.#release.patienceMs / 100) / 10;
    const what = how === "leave" ? "this node's vote" : "its vote";
    const cost = `Without ${what} no majority of the voters is left`;
    if (isForced) {
      const until = missing.length === 0
        ? "a majority is back"
        : `${names} ${isOne ? "is" : "are"} back`;
      this.#warn(`${cost}: nothing can be written until ${until}`);
      return;
    }
    const [why, advice] = missing.length === 0
      ? [`no master released it in ${seconds} s`, "try again"]
      : [`no answer from ${names} in ${seconds} s`, `start ${isOne ? "that one" : "those"} again`];
    throw new ClusterError(
      "NO_QUORUM",
      `${cost}: ${why}, so it stays; ${advice}, or ${how} it anyway (--force)`,
      { details: { missing } },
    );
  }

  /** Whom the master waits for; where there is no master, the voters that are not there. */
  #missing(silent: readonly NodeId[]): readonly NodeId[] {
    const { leader, view: { voters } } = this.#leaders;
    if (silent.length > 0 || leader !== undefined) return silent;
    return voters.filter((id) =>
      id !== this.#context.id && this.#membership.member(id)?.state !== "alive"
    );
  }

  #warn(message: string): void {
    this.#context.events.emit({ event: "warning", code: "NO_QUORUM", message });
  }

  #forWhom(silent: readonly NodeId[]): string {
    const names = silent.map((id) => this.#leaders.nameOf(id));
    return names.length === 0 ? "for a master to release it" : `for ${names.join(", ")}`;
  }
}
