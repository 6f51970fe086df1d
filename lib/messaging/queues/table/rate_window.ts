import type { Millis } from "../../../base/core/mod.ts";
import type { QueueOptions } from "../protocol/mod.ts";

/** Buckets in a window: the achieved rate is at most one part in this many below the limit. */
const BUCKETS = 64;

/** A sliding window of job starts. Unlike a token bucket, it holds the limit in every period. */
export class RateWindow {
  /** The time of each bucket's last start, and its starts; oldest first. Never changed in place. */
  buckets: readonly (readonly [at: Millis, count: number])[] = [];

  /** How many jobs may start now. */
  allowance(rate: QueueOptions["rate"], now: Millis): number {
    if (rate === null) return Infinity;
    return this.#within(rate.perMs, now).reduce((left, [, count]) => left - count, rate.limit);
  }

  /** Milliseconds until an exhausted allowance grows; `Infinity` if it is not exhausted. */
  refillInMs(rate: QueueOptions["rate"], now: Millis): Millis {
    if (rate === null || this.allowance(rate, now) > 0) return Infinity;
    return Math.min(...this.#within(rate.perMs, now).map(([at]) => at)) + rate.perMs - now;
  }

  /** Counts starts. */
  record(rate: QueueOptions["rate"], count: number, now: Millis): void {
    if (rate === null || count === 0) return;
    const bucketOf = (at: Millis): number => Math.floor(at * BUCKETS / rate.perMs);
    const buckets = this.#within(rate.perMs, now);
    const index = buckets.findIndex(([at]) => bucketOf(at) === bucketOf(now));
    const [at, before] = buckets[index] ?? [now, 0];
    buckets[index < 0 ? buckets.length : index] = [Math.max(at, now), before + count];
    this.buckets = buckets;
  }

  /** Starts far in the future do not count: a clock that was set back must not stop the queue. */
  #within(perMs: Millis, now: Millis): (readonly [Millis, number])[] {
    return this.buckets.filter(([at]) => Math.abs(now - at) < perMs);
  }
}
