import { ClusterError, type Millis, type NodeId } from "../../base/core/mod.ts";
import type { MembershipService } from "../membership/mod.ts";
import type { NodeContext } from "../../base/part/mod.ts";
import type { Messages } from "../../base/transport/mod.ts";
import { isOfCluster } from "./leader_info.ts";
import type { MemberDepartures } from "./leadership.ts";
import type { LeaderTracker } from "./leader_tracker.ts";
import type { Release } from "./release.ts";
import type { HandedOver, VoterDrain } from "./voter_drain.ts";

/** Takes away a voter's vote before it leaves or is removed, so that a quorum remains. */
export class Departures implements MemberDepartures {
  /** `leaving` comes from a leaving voter; the master replies `awaits` while it has to wait. */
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

  /** `drain` gives up this node's vote, and `release` asks the master to release a voter. */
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

  /** A note for `status` while this node waits to leave. */
  get notes(): string[] {
    return this.#note === undefined ? [] : [this.#note];
  }

  /**
   * Waits until a quorum would remain without this node, which keeps its vote for now.
   *
   * @param isForced whether to leave regardless, without waiting.
   * @throws {ClusterError} `NO_QUORUM` on timeout. This node stays.
   */
  async mayLeave(isForced: () => boolean): Promise<void> {
    const isNeeded = () => !isForced() && this.#drain.isNeeded();
    const waits = (silent: readonly NodeId[]) => this.#waits(silent);
    await this.#settle(this.#release.await(this.#context.id, isNeeded, waits), isForced);
  }

  /**
   * Gives up this node's vote before it leaves.
   *
   * @param isForced whether to leave with a warning even if no quorum would remain.
   * @param withinMs the longest wait when forced.
   * @throws {ClusterError} `NO_QUORUM` on timeout, unless forced. This node stays.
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
   * Takes away the vote of a member that is about to be removed.
   *
   * @throws {ClusterError} `NO_QUORUM` as for `leave`. The member stays.
   */
  async remove(node: NodeId, isForced: boolean): Promise<void> {
    const released = await this.#release.run(node);
    if (!released.ok) this.#refuse(released.silent, "remove", isForced);
  }

  /** Ends all waits. */
  stop(): void {
    this.#drain.stop();
    this.#release.stop();
  }

  /** Throws `NO_QUORUM`, or only warns if the departure is forced. */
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

  /** The voters that the master waits for or, without a master, those that are not alive. */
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
