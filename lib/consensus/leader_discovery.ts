import { type Millis, type NodeId, randomBelow, type Timer } from "../core/mod.ts";
import type { MembershipService } from "../membership/mod.ts";
import type { NodeContext } from "../part/mod.ts";
import { leaderQuery } from "./leader_info.ts";
import type { LeaderTracker } from "./leader_tracker.ts";
import type { RaftNode } from "./raft_node.ts";

/** Between two questions of who leads, by a member that does not know. */
const QUERY_MS = 1_000;
/** Between two questions to the master whether it still is, and how many copies there are. */
const RECHECK_MS = 5_000;
/** At least so much for each member: all together ask twenty times a second at most. */
const RECHECK_MS_A_MEMBER = 50;
/** Between two questions of who leads, by a member that got no answer from the master. */
const DOUBT_MS = 100;

/**
 * Asks who leads, for a node that takes no part in consensus, and for all in how many places
 * acknowledged writes are, which consensus does not say.
 *
 * What a master tells is told once and may be lost with a link: one that knows no master asks
 * anybody each second, one that knows one asks that now and then, and one that got no answer asks a
 * voter at once.
 */
export class LeaderDiscovery {
  readonly #context: Pick<NodeContext, "id" | "ports">;
  readonly #membership: Pick<MembershipService, "members" | "send">;
  readonly #leaders: Pick<LeaderTracker, "leader" | "view">;
  readonly #raft: Pick<RaftNode, "hasState">;
  #timer: Timer | undefined;
  #recheckAt: Millis = 0;
  #doubtAgainAt: Millis = 0;
  #isStopped = false;

  /** Asks nobody yet. */
  constructor(
    context: Pick<NodeContext, "id" | "ports">,
    membership: Pick<MembershipService, "members" | "send">,
    leaders: Pick<LeaderTracker, "leader" | "view">,
    raft: Pick<RaftNode, "hasState">,
  ) {
    this.#context = context;
    this.#membership = membership;
    this.#leaders = leaders;
    this.#raft = raft;
  }

  /** Asks from now on. */
  start(): void {
    this.#timer = this.#context.ports.clock.setTimer(QUERY_MS, () => {
      if (this.#isStopped) return;
      const { leader } = this.#leaders;
      if (leader === undefined) this.#askAnybody();
      else if (leader !== this.#context.id) this.#recheck(leader);
      this.start();
    });
  }

  /** Stops asking. */
  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  /**
   * The master did not do as one: it is asked who leads when it says that it does not, else another
   * voter.
   */
  reportFailure(leader: NodeId, isDenied: boolean): void {
    const { id, ports } = this.#context;
    const now = ports.clock.now();
    // A member that takes part in consensus hears of a master without asking.
    if (this.#raft.hasState || now < this.#doubtAgainAt) return;
    this.#doubtAgainAt = now + DOUBT_MS;
    const others = this.#leaders.view.voters.filter((voter) => voter !== leader && voter !== id);
    const asked = isDenied ? leader : this.#oneOf(others);
    if (asked !== undefined) this.#ask(asked);
  }

  #askAnybody(): void {
    const others = this.#membership.members().filter(({ isSelf, state }) =>
      !isSelf && state === "alive"
    );
    const asked = this.#oneOf(others);
    // A replica may be cut off from a leader that the other voters still hear.
    const voters = this.#raft.hasState ? this.#leaders.view.voters : [];
    for (const { id } of others) if (id === asked?.id || voters.includes(id)) this.#ask(id);
  }

  #recheck(leader: NodeId): void {
    const now = this.#context.ports.clock.now();
    if (now < this.#recheckAt) return;
    const members = this.#membership.members().length;
    this.#recheckAt = now + Math.max(RECHECK_MS, RECHECK_MS_A_MEMBER * members);
    this.#ask(leader);
  }

  /** Asks a member who leads; one that knows answers with a `master` message. */
  #ask(member: NodeId): void {
    this.#membership.send(member, leaderQuery(this.#leaders.view));
  }

  #oneOf<T>(some: readonly T[]): T | undefined {
    return some[randomBelow(this.#context.ports.random, Math.max(1, some.length))];
  }
}
