import { ClusterError, type NodeId } from "../core/mod.ts";
import type { MembershipService } from "../membership/mod.ts";
import type { NodeContext } from "../part/mod.ts";
import { isOfCluster, type LeaderInfo } from "./leader_info.ts";
import type { Contradiction } from "./raft/mod.ts";
import type { RaftNode } from "./raft_node.ts";

/**
 * Ends a node whose log and its cluster's cannot both be right: the folder of one of the two was
 * put back to what it was some time ago. Going on would undo, here or there, what was agreed on;
 * which of the two is right only a person can tell.
 */
export class Divergence {
  readonly #context: Pick<NodeContext, "id" | "fail">;
  readonly #membership: Pick<MembershipService, "member">;
  readonly #raft: Pick<RaftNode, "isLeader" | "stop" | "onRejected">;

  /** @param raft this node's part in consensus, which ends with it at once. */
  constructor(
    context: Pick<NodeContext, "id" | "fail">,
    membership: Pick<MembershipService, "member">,
    raft: Pick<RaftNode, "isLeader" | "stop" | "onRejected">,
  ) {
    this.#context = context;
    this.#membership = membership;
    this.#raft = raft;
  }

  /** Consensus found a contradiction. */
  contradicted(contradiction: Contradiction): void {
    const by = this.#membership.member(contradiction.by);
    // Only a member's word ends a node.
    if (by === undefined || !isOfCluster(by)) {
      return this.#raft.onRejected.emit(
        contradiction.by,
        "a node that is not a member contradicts the log",
      );
    }
    this.#end(contradicted(contradiction, by.name));
  }

  /**
   * A member tells of a master while this node leads. An only voter hands its part over itself, and
   * knows of every later term: unless its folder was put back, or the other's.
   *
   * @param own who leads as this node knows it.
   * @returns whether that ends this node.
   */
  met({ leader, term }: LeaderInfo, own: LeaderInfo): boolean {
    const { id } = this.#context;
    if (!this.#raft.isLeader) return false;
    const isAlone = own.voters.length === 1 && own.voters[0] === id;
    if (!isAlone || leader === undefined || leader === id || term < own.term) return false;
    this.#end(otherLeader(own.term, term, this.#nameOf(leader)));
    return true;
  }

  #nameOf(node: NodeId): string {
    return this.#membership.member(node)?.name ?? node;
  }

  #end(error: ClusterError): void {
    this.#raft.stop();
    this.#context.fail(error);
  }
}

function contradicted({ index, how }: Contradiction, other: string): ClusterError {
  switch (how) {
    case "other-entry":
      return error(
        `Log entry ${index} was committed here, but the master ${other} has a different one: ` +
          "one of the two has a data directory that is older or newer than the cluster's. " +
          `${choose(other)}`,
        { index, how },
      );
    case "lost-entries":
      return error(
        `This node had acknowledged entries up to ${index} to the master ${other}, but its log ` +
          "ends before that: its data directory is older than the cluster's. Start it with an " +
          "empty directory to join as a new member",
        { index, how },
      );
    case "leader-behind":
      return error(
        `This node is the master, but ${other} has committed entries up to ${index} that this ` +
          "node lacks: its data directory, or that of a voter which elected it, is older than " +
          `the cluster's. ${choose(other)}`,
        { index, how },
      );
  }
}

function otherLeader(ownTerm: number, term: number, other: string): ClusterError {
  return error(
    `This node leads term ${ownTerm} as the only voter, and its cluster has a master of term ` +
      `${term}, ${other}: one of the two has a data directory that is older or newer than the ` +
      `cluster's. ${choose(other)}`,
    { term, how: "other-master" },
  );
}

function choose(other: string): string {
  return `If ${other} is right, start this node with an empty directory. If this node is, stop ` +
    `${other}, start this node with --force-new-cluster, and the others with empty directories`;
}

function error(message: string, details: Record<string, unknown>): ClusterError {
  return new ClusterError("DIVERGED", message, { details });
}
