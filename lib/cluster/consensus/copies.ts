import { type ConsensusStatus, type Counts, hasFolder } from "./raft/mod.ts";
import type { NodeId } from "../../base/core/mod.ts";
import type { LeaderInfo } from "./leader_info.ts";

/** The state of a node that holds the second copy for a single voter. */
export interface SecondCopyView {
  /** The voter's name. */
  readonly voter: string;
  /** The last entry in this node's data directory. */
  readonly lastIndex: number;
  /** Whether the voter last reported that every write it acknowledges is also stored here. */
  readonly isWhole: boolean;
  /** The names of other nodes that may have a second copy. */
  readonly others: readonly string[];
}

/** The inputs of {@linkcode secondCopyOf}. */
export interface SecondCopySeen {
  readonly id: NodeId;
  readonly isDurable: boolean;
  readonly status: Pick<ConsensusStatus, "config" | "lastIndex">;
  readonly told: ReportedCounts;
  nameOf(node: NodeId): string;
}

/** Describes this node's second copy, if it is the durable learner of a single voter. */
export function secondCopyOf(seen: SecondCopySeen): SecondCopyView | undefined {
  const { id, isDurable, status: { config, lastIndex }, told } = seen;
  const [voter] = config.voters;
  const isSecond = isDurable && config.learners.includes(id);
  if (!isSecond || voter === undefined || config.voters.length > 1) return undefined;
  const others = config.learners.filter((node) => node !== id && hasFolder(config, node));
  // With several learners, the voter's count does not say which one is in sync.
  const isWhole = others.length === 0 && told.isTwice(voter);
  return { voter: seen.nameOf(voter), lastIndex, isWhole, others: others.map(seen.nameOf) };
}

/**
 * Advice on recovering from this node's second copy when the only voter is lost.
 *
 * A voter that loses contact with its learner continues alone and cannot notify it, so this node
 * cannot know what was acknowledged after that.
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
 * The latest replication level that a master reported. It comes in `master` messages, which may
 * arrive before or after Raft identifies that master.
 */
export class ReportedCounts {
  #latest: LeaderInfo | undefined;

  /** Records a report received directly from a master. */
  receive(told: LeaderInfo): void {
    if (told.counts === undefined || told.term < (this.#latest?.term ?? 0)) return;
    this.#latest = told;
  }

  /**
   * Records a master's report. Returns `view` with the new counts, or `undefined` if the report
   * changes nothing or is from another master or term.
   */
  updateView(told: LeaderInfo, view: LeaderInfo): LeaderInfo | undefined {
    this.receive(told);
    const { leader, term, counts } = view;
    if (told.counts === undefined || told.leader !== leader || told.term !== term) return undefined;
    const { copies, disks } = told.counts;
    if (copies === counts?.copies && disks === counts.disks) return undefined;
    return { ...view, counts: told.counts };
  }

  /** The counts reported by that master in that term. */
  of({ leader, term }: LeaderInfo): Counts | undefined {
    const latest = this.#latest;
    return latest?.leader === leader && latest?.term === term ? latest.counts : undefined;
  }

  /** Whether a single voter last reported two copies. */
  isTwice(voter: NodeId): boolean {
    return this.#latest?.leader === voter && this.#latest.counts?.copies === 2;
  }
}
