import type { Millis } from "../../../base/core/mod.ts";
import { SCALE_DOWN_MS, SCALE_UP_MS } from "./limits.ts";

/** A worker's load. */
export interface Load {
  readonly calls: { readonly size: number };
  readonly concurrency: number;
}

/**
 * Whether all workers are needed: their calls exceed half of the capacity that would be left
 * without the smallest. `requests` are a web program's, over all of its workers.
 */
export function isCrowded(workers: readonly Load[], requests = 0): boolean {
  let busy = requests;
  let places = 0;
  let fewest = Infinity;
  for (const worker of workers) {
    busy += worker.calls.size;
    places += worker.concurrency;
    fewest = Math.min(fewest, worker.concurrency);
  }
  return busy > (places - fewest) / 2;
}

/** Decides when to add or remove a worker. */
export class Scaling {
  /** Since when the queue has been non-empty. */
  #waitingSince: Millis = Infinity;
  /** When all workers were last needed, or their number was changed. */
  #neededAt: Millis = -Infinity;

  noteQueue(now: Millis, waiting: number): void {
    if (waiting === 0) this.#waitingSince = Infinity;
    else if (this.#waitingSince === Infinity) this.#waitingSince = now;
  }

  noteNeeded(now: Millis): void {
    this.#neededAt = now;
  }

  /**
   * When to add a worker, unless the queue empties first. `grownAt` is when the latest worker
   * became ready; its effect is observed before another is added.
   */
  growAt(grownAt: Millis): Millis {
    return Math.max(this.#waitingSince, grownAt) + SCALE_UP_MS;
  }

  /** When to remove a worker, unless the load rises first. */
  get shrinkAt(): Millis {
    return this.#neededAt + SCALE_DOWN_MS;
  }
}
