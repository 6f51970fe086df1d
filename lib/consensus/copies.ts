import { type ConsensusStatus, type Counts, hasFolder } from "./raft/mod.ts";
import type { NodeId } from "../core/mod.ts";
import type { LeaderInfo } from "./leader_info.ts";

/** What a node has that is the second copy beside a single voter. */
export interface SecondCopyView {
  /** The voter's name. */
  readonly voter: string;
  /** The last entry that its folder has. */
  readonly lastIndex: number;
  /**
   * Whether the voter said last, as far as it was heard, that all that it acknowledges is here,
   * too.
   */
  readonly isWhole: boolean;
  /** The names of others that may have a second copy. */
  readonly others: readonly string[];
}

/** What the second copy is seen by: a node's own consensus, and what it was told. */
export interface SecondCopySeen {
  readonly id: NodeId;
  /** Whether this node has a folder. */
  readonly isDurable: boolean;
  readonly status: Pick<ConsensusStatus, "config" | "lastIndex">;
  readonly told: ToldCounts;
  nameOf(node: NodeId): string;
}

/** What this node has as the second copy beside a single voter; `undefined` when it is not one. */
export function secondCopyOf(seen: SecondCopySeen): SecondCopyView | undefined {
  const { id, isDurable, status: { config, lastIndex }, told } = seen;
  const [voter] = config.voters;
  const isSecond = isDurable && config.learners.includes(id);
  if (!isSecond || voter === undefined || config.voters.length > 1) return undefined;
  const others = config.learners.filter((node) => node !== id && hasFolder(config, node));
  // Where several have a copy, the voter speaks of only one of them.
  const isWhole = others.length === 0 && told.isTwice(voter);
  return { voter: seen.nameOf(voter), lastIndex, isWhole, others: others.map(seen.nameOf) };
}

/**
 * What this node's folder has, for a person whose only voter is lost; `undefined`: it is not a
 * second copy.
 *
 * A voter that lost touch with the second copy goes on alone, and cannot tell it so: what it
 * acknowledged after it was heard last nobody here can know.
 */
export function keptHere(second: SecondCopyView | undefined): string | undefined {
  if (second === undefined) return undefined;
  const { voter, lastIndex, isWhole, others } = second;
  const what = isWhole
    ? `everything that ${voter} acknowledged while connected to this node, up to entry ` +
      `${lastIndex}; any later writes are only in that node's directory`
    : `everything up to entry ${lastIndex}, and nothing that ${voter} acknowledged later`;
  const who = others.length === 0
    ? "restart this node"
    : `restart whichever of this node and ${others.join(", ")} has the latest entry`;
  return `${voter} was the only voter; this directory has ${what}: if that voter is lost for ` +
    `good, ${who} with --force-new-cluster`;
}

/**
 * What masters said last of the copies of acknowledged writes: it comes by their word alone, before
 * or after consensus names them.
 */
export class ToldCounts {
  #latest: LeaderInfo | undefined;

  /** A master says so itself. */
  receive(told: LeaderInfo): void {
    if (told.counts === undefined || told.term < (this.#latest?.term ?? 0)) return;
    this.#latest = told;
  }

  /**
   * The master of that view says so itself.
   *
   * @returns the view with what it says; `undefined` when that is nothing new.
   */
  countedAnew(told: LeaderInfo, view: LeaderInfo): LeaderInfo | undefined {
    this.receive(told);
    const { leader, term, counts } = view;
    if (told.counts === undefined || told.leader !== leader || told.term !== term) return undefined;
    const { copies, disks } = told.counts;
    if (copies === counts?.copies && disks === counts.disks) return undefined;
    return { ...view, counts: told.counts };
  }

  /** What the master of that view said. */
  of({ leader, term }: LeaderInfo): Counts | undefined {
    const latest = this.#latest;
    return latest?.leader === leader && latest?.term === term ? latest.counts : undefined;
  }

  /** Whether that node, alone in voting, said last that another has all that it acknowledges. */
  isTwice(voter: NodeId): boolean {
    return this.#latest?.leader === voter && this.#latest.counts?.copies === 2;
  }
}
