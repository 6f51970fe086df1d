import type { Millis } from "../../../base/core/mod.ts";
import type { Index } from "./entry.ts";
import { STALLED_DISK_TIMEOUTS } from "./limits.ts";
import type { Replica } from "./replica.ts";

/**
 * Decides when a Raft leader should transfer leadership because its disk is stalled. That is when
 * the disk has completed no write for a while, and all that time a majority without the leader has
 * stored more of the log. Disks that stall together cause no handover, since no voter is better
 * off.
 */
export class LeaderDisk {
  readonly #replica: Replica;
  #syncedIndex: Index = 0;
  #behindSince: Millis = Infinity;

  constructor(replica: Replica) {
    this.#replica = replica;
  }

  get isHandoverDue(): boolean {
    const { now, longestTimeoutMs } = this.#replica;
    return now - this.#behindSince >= STALLED_DISK_TIMEOUTS * longestTimeoutMs;
  }

  /** @param othersIndex the last index that a majority has stored without the leader. */
  update(othersIndex: Index): void {
    const { now, rules, syncedIndex } = this.#replica;
    const isBehind = rules.isDiskBehind(syncedIndex, othersIndex);
    if (!isBehind || syncedIndex !== this.#syncedIndex) this.reset();
    if (isBehind) this.#behindSince = Math.min(this.#behindSince, now);
    this.#syncedIndex = syncedIndex;
  }

  /** Forgets how long the disk has been behind, which postpones a handover. */
  reset(): void {
    this.#behindSince = Infinity;
  }
}
