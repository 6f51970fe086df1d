import type { JsonObject, NodeId } from "../../lib/base/core/mod.ts";
import { LeaderReport } from "../../lib/cluster/admin/leader_report.ts";
import type { Lifecycle, Node, NodeParts } from "../../lib/node/mod.ts";

/**
 * What nodes believe, without the view that people get of it. That one costs more than all that the
 * nodes do between two events, and some things are looked at after each.
 */
function partsOf(node: Node): NodeParts {
  return (node as Node & { readonly parts: NodeParts }).parts;
}

/** Whether a node has stopped. */
export function hasEnded(node: Node): boolean {
  return (node as Node & { readonly life: Lifecycle }).life.phase === "stopped";
}

/** The state in which a node sees a member; `undefined` when it knows none of that id. */
export function stateSeenBy(node: Node, id: NodeId): string | undefined {
  return partsOf(node).membership.record(id)?.state;
}

/** Whether each of some nodes sees all of them alive. */
export function seeEachOther(nodes: readonly Node[]): boolean {
  return nodes.every((node) => nodes.every(({ id }) => stateSeenBy(node, id) === "alive"));
}

/** Who leads, as far as a node knows. */
export function masterSeenBy(node: Node): { term: number; master: NodeId | null } {
  const { leader = null, view: { term } } = partsOf(node).consensus;
  return { term, master: leader };
}

/** Who votes, as far as a node knows. */
export function votersSeenBy(node: Node): readonly NodeId[] {
  return partsOf(node).consensus.view.voters;
}

/** In how many places acknowledged writes are, as far as a node knows; `null` without a master. */
export function copiesSeenBy(node: Node): number | null {
  return partsOf(node).consensus.counts?.copies ?? null;
}

/** How many of the members that a node knows vote. */
export function countVotersSeenBy(node: Node): number {
  const { membership, consensus: { leader, view: { voters } } } = partsOf(node);
  const isApart = leader !== undefined && !voters.includes(leader);
  const known = voters.filter((voter) => membership.record(voter) !== undefined);
  return known.length + (isApart ? 1 : 0);
}

/** What a master answers to `muster why master`. */
export function whyMaster(node: Node): JsonObject {
  return partsOf(node).all.find((part) => part instanceof LeaderReport)!.history();
}
