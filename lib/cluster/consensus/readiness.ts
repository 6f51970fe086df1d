import { ClusterError } from "../../base/core/mod.ts";
import type { Restored } from "./raft/mod.ts";

/**
 * Whether the local state is one that the cluster really had, and so may serve stale reads.
 *
 * The log does not show which entries are committed. The commit index is stored beside it and
 * applied at restart, though a killed process may lose its last update. With no stored commit
 * index, the state could lack anything in the log, and a read would deny acknowledged writes.
 */
export class Readiness {
  readonly #entries: number;
  #isReady: boolean;

  /** Ready at once if the restored state has a commit index, or a snapshot and no later entries. */
  constructor(restored: Restored | undefined) {
    const { snapshot, commit = 0, entries = [] } = restored ?? {};
    this.#entries = entries.length;
    const hasState = (snapshot?.index ?? 0) > 0;
    this.#isReady = commit > 0 || (hasState && entries.length === 0);
  }

  /** Whether stale reads are allowed. */
  get isReady(): boolean {
    return this.#isReady;
  }

  /** Marks the state as ready, after entries were applied or a snapshot was installed. */
  told(): void {
    this.#isReady = true;
  }

  /** Throws `NOT_READY`, with the reason, unless the state is ready. */
  check(): void {
    if (this.#isReady) return;
    const why = this.#entries === 0
      ? "it has not received a copy of the state yet"
      : `it has restarted, and no master has told it yet which of its ${this.#entries} log ` +
        "entries are committed; start the other voters again";
    throw new ClusterError("NOT_READY", `This node cannot be read without a majority: ${why}`);
  }
}
