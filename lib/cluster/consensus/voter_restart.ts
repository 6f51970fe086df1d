import { BLOCKED_TAG } from "../../base/core/mod.ts";
import type { MembershipService } from "../membership/mod.ts";
import type { NodeContext } from "../../base/part/mod.ts";
import type { LeaderTracker } from "./leader_tracker.ts";
import { FLOOR_VOTERS, majority } from "./raft/mod.ts";
import type { RaftNode } from "./raft_node.ts";

/**
 * Stops a voter that will be started again, without changing the voter set. Removing it would
 * shrink three voters to one, and a crash of that one would then stop the cluster although two
 * machines run.
 */
export class VoterRestart {
  readonly #context: Pick<NodeContext, "id" | "store" | "events">;
  readonly #membership: Pick<MembershipService, "member">;
  readonly #leaders: Pick<LeaderTracker, "hasVote">;
  readonly #raft: RaftNode;

  /** Creates it for the local node. */
  constructor(
    context: Pick<NodeContext, "id" | "store" | "events">,
    membership: Pick<MembershipService, "member">,
    leaders: Pick<LeaderTracker, "hasVote">,
    raft: RaftNode,
  ) {
    this.#context = context;
    this.#membership = membership;
    this.#leaders = leaders;
    this.#raft = raft;
  }

  /** Whether this node is a voter with a data directory, in a set of three or more. */
  get keepsVote(): boolean {
    const { id, store } = this.#context;
    return store.isDurable && store.isRemoved !== true && this.#leaders.hasVote(id) &&
      this.#raft.status().config.voters.length >= FLOOR_VOTERS;
  }

  /** Transfers leadership if this node has it. Each attempt takes an election timeout at most. */
  async handOver(): Promise<void> {
    const { id, events } = this.#context;
    const { config: { voters }, progress } = this.#raft.status();
    const others = voters
      .filter((voter) => voter !== id && this.#membership.member(voter)?.state === "alive")
      .filter((voter) => this.#membership.member(voter)?.tags?.[BLOCKED_TAG] === undefined)
      .toSorted((a, b) => (progress[b]?.match ?? 0) - (progress[a]?.match ?? 0));
    const needed = majority(voters.length);
    if (others.length < needed) {
      const message = "This node stops and keeps its vote: nothing can be written until " +
        `${needed} of the ${voters.length} voters run again`;
      return events.emit({ event: "warning", code: "NO_QUORUM", message });
    }
    for (const successor of others) {
      if (!this.#raft.isLeader) return;
      // If every transfer fails, the others hold an election once this node is gone.
      await this.#raft.transfer(successor).catch(() => {});
    }
  }
}
