import { type Clock, LatencyHistogram, type Metric, type Millis } from "../../base/core/mod.ts";

/** This node's consensus metrics. */
export class ConsensusCounts {
  /** Proposals made on this node, by outcome. */
  readonly proposals = { committed: 0, refused: 0, unknown: 0 };
  readonly #clock: Clock;
  /** Latency from proposal to apply. */
  readonly #commits = new LatencyHistogram();
  /** Latency of durable log writes. */
  readonly #syncs = new LatencyHistogram();
  #changes = 0;
  #latestTerm = 0;

  /** Starts all counts at zero. */
  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The current time, for timing a proposal. */
  now(): Millis {
    return this.#clock.now();
  }

  /** Records that a proposal was committed and applied. */
  committed(proposedAt: Millis): void {
    this.proposals.committed++;
    this.#commits.add(this.#clock.now() - proposedAt);
  }

  /** Records how long a write of the log waited until it was durable. */
  synced(waitedMs: Millis): void {
    this.#syncs.add(waitedMs);
  }

  /** Counts a master change the first time that a term has a leader. */
  leads(term: number): void {
    if (term <= this.#latestTerm) return;
    this.#latestTerm = term;
    this.#changes++;
  }

  /** The metrics. */
  *metrics(): Iterable<Metric> {
    yield ["muster_master_changes_total", this.#changes];
    for (const [outcome, count] of Object.entries(this.proposals)) {
      yield ["muster_proposals_total", count, { outcome }];
    }
    yield ["muster_commit_seconds", this.#commits];
    if (this.#syncs.sumMs > 0) yield ["muster_fsync_seconds", this.#syncs];
  }
}
