import type { Millis, NodeId, Random } from "../../../base/core/mod.ts";
import type { Restored } from "./entry.ts";
import type { Rules } from "./rules.ts";

/** Raft's timeouts. All nodes of a cluster use the same values. */
export interface ConsensusTiming {
  /** The default election timeout. The leader may adapt it within the bounds below. */
  electionTimeoutMs: Millis;
  /** The election timeout while latency is stable. Default: `electionTimeoutMs`. */
  electionTimeoutLeastMs?: Millis;
  /** The longest election timeout, for distant voters. Default: `electionTimeoutMs`. */
  electionTimeoutMostMs?: Millis;
  /** The most that is added to the election timeout at random. Default: `electionTimeoutMs`. */
  electionJitterMs?: Millis;
  /** The heartbeat interval: at most a quarter of the election timeout. */
  heartbeatMs: Millis;
}

/** Options for {@linkcode Consensus}. */
export interface ConsensusOptions {
  /** This node's id. */
  id: NodeId;
  /** The source of election jitter. */
  random: Random;
  /** The timeouts. */
  timing: ConsensusTiming;
  /** The time of construction, on the clock that `handle` gets (default 0). */
  now?: Millis;
  /**
   * Identifies this process among all runs of the node. Without it, a term that a rolled-back
   * leader repeats cannot be told from the original.
   */
  life?: string | undefined;
  /** The state loaded from disk. Omitted for a new node. */
  restored?: Restored | undefined;
  /**
   * Creates a cluster. All initial voters must pass the same lists; `memory` names those without a
   * data directory. Ignored if `restored` is set.
   */
  bootstrap?: { voters: NodeId[]; memory?: NodeId[] } | undefined;
  /** Compacted entries kept for slow followers (default {@linkcode TRAILING_ENTRIES}). */
  trailingEntries?: number;
  /** Maximum entries per append (default {@linkcode APPEND_ENTRIES_SENT}). */
  appendEntries?: number;
  /** Bytes of proposals that may wait for a majority (default {@linkcode UNCOMMITTED_BYTES}). */
  uncommittedBytes?: number;
  /** Overrides individual rules, for tests that inject bugs. */
  rules?: Partial<Rules>;
}
