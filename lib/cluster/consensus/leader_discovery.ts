import { type Millis, type NodeId, randomBelow, type Timer } from "../../base/core/mod.ts";
import type { MembershipService } from "../membership/mod.ts";
import type { NodeContext } from "../../base/part/mod.ts";
import { leaderQuery } from "./leader_info.ts";
import type { LeaderTracker } from "./leader_tracker.ts";
import type { RaftNode } from "./raft_node.ts";

/** The interval between queries while the master is unknown. */
const QUERY_MS = 1_000;
/** The interval between checks that the master still leads, and of its replication level. */
const RECHECK_MS = 5_000;
/** The minimum of that interval per member, so that the master gets at most 20 checks a second. */
const RECHECK_MS_A_MEMBER = 50;
/** The minimum interval between queries caused by failed calls to the master. */
const DOUBT_MS = 100;

/**
 * Queries other members for the master, which nodes outside Raft need, and for the replication
 * level, which Raft does not carry.
 *
 * A master's announcement is sent once and may be lost. So a node that knows no master asks a
 * random member every second, a node that knows one rechecks it periodically, and a node whose call
 * to the master failed asks at once.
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

  start(): void {
    this.#timer = this.#context.ports.clock.setTimer(QUERY_MS, () => {
      if (this.#isStopped) return;
      const { leader } = this.#leaders;
      if (leader === undefined) this.#askAnybody();
      else if (leader !== this.#context.id) this.#recheck(leader);
      this.start();
    });
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  /**
   * After a failed call, asks the master if it denied being the master, and otherwise another
   * voter.
   */
  reportFailure(leader: NodeId, isDenied: boolean): void {
    const { id, ports } = this.#context;
    const now = ports.clock.now();
    // Voters and learners learn the master through Raft.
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
    // A replica may be cut off from a leader that the other voters can still reach.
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

  /** Sends a `master-query`. A member that knows the master replies with `master`. */
  #ask(member: NodeId): void {
    this.#membership.send(member, leaderQuery(this.#leaders.view));
  }

  #oneOf<T>(some: readonly T[]): T | undefined {
    return some[randomBelow(this.#context.ports.random, Math.max(1, some.length))];
  }
}
