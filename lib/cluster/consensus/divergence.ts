import { ClusterError, type NodeId } from "../../base/core/mod.ts";
import type { MembershipService } from "../membership/mod.ts";
import type { NodeContext } from "../../base/part/mod.ts";
import { isOfCluster, type LeaderInfo } from "./leader_info.ts";
import type { Contradiction } from "./raft/mod.ts";
import type { RaftNode } from "./raft_node.ts";

/**
 * Stops a node whose log contradicts its cluster's, which means that a data directory was rolled
 * back. Continuing would undo committed writes on one side, and only an operator can tell which
 * side is right.
 */
export class Divergence {
  readonly #context: Pick<NodeContext, "id" | "fail">;
  readonly #membership: Pick<MembershipService, "member">;
  readonly #raft: Pick<RaftNode, "isLeader" | "stop" | "onRejected">;

  constructor(
    context: Pick<NodeContext, "id" | "fail">,
    membership: Pick<MembershipService, "member">,
    raft: Pick<RaftNode, "isLeader" | "stop" | "onRejected">,
  ) {
    this.#context = context;
    this.#membership = membership;
    this.#raft = raft;
  }

  /** Handles a contradiction that Raft found. */
  contradicted(contradiction: Contradiction): void {
    const by = this.#membership.member(contradiction.by);
    // A non-member must not be able to stop this node.
    if (by === undefined || !isOfCluster(by)) {
      return this.#raft.onRejected.emit(
        contradiction.by,
        "a node that is not a member contradicts the log",
      );
    }
    this.#end(contradicted(contradiction, by.name));
  }

  /**
   * Checks a reported master against this node's own leadership. A single voter takes part in every
   * later term, so another master in this term or a later one proves a rollback. Returns whether
   * this node was stopped.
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
