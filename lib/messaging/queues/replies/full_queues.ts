/** The backoff for jobs that cannot finish because the queue for their reply is full. */
import type { Millis } from "../../../base/core/mod.ts";

/** The first pause before a job tries a full queue again. */
const SHORTEST_PAUSE_MS = 1_000;
/** The longest pause, and so the longest that a job stays delayed once there is room. */
const LONGEST_PAUSE_MS = 30_000;
/** Between those bounds, a pause is this fraction of the time waited so far. */
const PAUSE_FRACTION = 1 / 4;

/** The pause before the next try. It grows, because each try is written to the Raft log. */
export function pauseAfter(waitedMs: Millis): Millis {
  return Math.min(
    LONGEST_PAUSE_MS,
    Math.max(SHORTEST_PAUSE_MS, Math.ceil(waitedMs * PAUSE_FRACTION)),
  );
}

/** Remembers since when each reply queue has been full. */
export class FullQueues {
  readonly #queues = new Map<string, { since: Millis; seenAt: Millis }>();

  /** Records that a queue is full, and returns for how long it has been. */
  record(name: string, now: Millis): Millis {
    // A queue that no job has retried for this long is forgotten: other members have run the
    // waiting jobs, or the queue was deleted.
    for (const [each, { seenAt }] of this.#queues) {
      if (now - seenAt > 2 * LONGEST_PAUSE_MS) this.forget(each);
    }
    const since = this.#queues.get(name)?.since ?? now;
    this.#queues.set(name, { since, seenAt: now });
    return now - since;
  }

  /** Records that a queue has room again. */
  forget(name: string): void {
    this.#queues.delete(name);
  }
}
