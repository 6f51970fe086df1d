import { type Clock, ClusterError, type Millis, retry } from "../../../base/core/mod.ts";
import type { MasterLog } from "../../../cluster/state/mod.ts";
import type { Catalog, StoredQueue } from "../table/mod.ts";

/** Checkpoints, steps and signals up to this size need no free space, so a full disk drains. */
export const SMALL_BYTES = 4_096;
/** Free space below which history is dropped: enough for new jobs until that has taken effect. */
const HEADROOM_BYTES = 67_108_864;
/** History below this size is not what fills a disk. */
const NOTABLE_BYTES = 1_048_576;
/** How long dropped history may still take space: until the next snapshot and measurement. */
const RECLAIM_MS = 5_000;
/** How much longer it may, while the full replica says that its snapshot has yet to free space. */
const SLOW_RECLAIM_MS = 300_000;
/** How long a commit waits for that: as long as a put is retried. */
const PATIENCE_MS = 10_000;
/** The pause between two measurements while there is room: each may be a system call. */
const CHECK_MS = 250;
/** Finished jobs with history in all queues: each takes a few hundred bytes of a voter's memory. */
const MAX_ARCHIVED_JOBS = 2_000_000;

/** Makes history give way to new jobs. Replicas differ in free space, so the master decides. */
export class HistorySpace {
  readonly #log: Pick<MasterLog, "checkRoom">;
  readonly #catalog: Catalog;
  readonly #clock: Clock;
  #checkAt: Millis = -Infinity;
  #reclaimedAt: Millis;

  /** Watches the history in a catalog. */
  constructor(log: Pick<MasterLog, "checkRoom">, catalog: Catalog, clock: Clock) {
    this.#log = log;
    this.#catalog = catalog;
    this.#clock = clock;
    // The previous master may just have dropped history.
    this.#reclaimedAt = catalog.hasWorkflows() ? clock.now() + RECLAIM_MS : -Infinity;
  }

  /**
   * Checks that the replicas can store that many more bytes of blobs.
   *
   * @throws {ClusterError} `OVERLOADED` while dropping history may make room, then `NO_SPACE`.
   */
  checkRoom(bytes: number): void {
    try {
      this.#log.checkRoom(bytes);
    } catch (cause) {
      const isFreeing = ClusterError.from(cause).details?.["isFreeing"] === true;
      const freeAt = this.#reclaimedAt + (isFreeing ? SLOW_RECLAIM_MS : 0);
      if (this.#sum(bytesOf) < NOTABLE_BYTES && this.#clock.now() >= freeAt) throw cause;
      throw new ClusterError("OVERLOADED", "Job history is being dropped to free space", { cause });
    }
  }

  /** As `checkRoom`, but waits while history is dropped: a refused commit cannot be repeated. */
  awaitRoom(bytes: number, signal: AbortSignal): Promise<void> {
    return retry(this.#clock, () => Promise.resolve(this.checkRoom(bytes)), {
      pauseMs: CHECK_MS,
      giveUpAt: this.#clock.now() + PATIENCE_MS,
      signals: [signal],
      shouldRetry: (error) => ClusterError.from(error).code === "OVERLOADED",
    });
  }

  /** The name of the queue with the most history, if some must go. */
  queueToTrim(): string | undefined {
    const now = this.#clock.now();
    if (!this.#catalog.hasWorkflows() || now < this.#checkAt) return undefined;
    const bytes = this.#sum(bytesOf);
    if (bytes === 0) return undefined;
    if (this.#sum(({ jobs }) => jobs.byState.archived.size) <= MAX_ARCHIVED_JOBS) {
      try {
        this.#log.checkRoom(HEADROOM_BYTES);
        this.#checkAt = now + CHECK_MS;
        return undefined;
      } catch {
        if (bytes >= NOTABLE_BYTES) this.#reclaimedAt = now + RECLAIM_MS;
      }
    }
    return this.#catalog.queues.values().reduce((a, b) => bytesOf(b) > bytesOf(a) ? b : a).record
      .name;
  }

  #sum(measure: (queue: StoredQueue) => number): number {
    return this.#catalog.queues.values().reduce((sum, queue) => sum + measure(queue), 0);
  }
}

function bytesOf({ jobs }: StoredQueue): number {
  return jobs.historyBytes;
}
