import { type Clock, type Millis, onAbort } from "../../../base/core/mod.ts";
import { BATCH_JOBS, JOB_BATCH_BYTES } from "../protocol/mod.ts";
import { type Consumer, deliveredBytes, type StoredQueue, type Taken } from "../table/mod.ts";
import { ConsumerHealth } from "./consumer_health.ts";

/** The bytes of a job from which overlapping takes gain more than their extra log entries cost. */
const AHEAD_BYTES = 4_096;

/** What a consumer waits for. */
export interface WantedJobs {
  /** The consumer. */
  readonly consumer: Consumer;
  /** The cursor of its take. */
  readonly cursor: number;
  /** The most jobs that it takes. */
  readonly max: number;
  /** Whether it can read records. */
  readonly readsRecords: boolean;
}

/** How long a poll waits, and what ends it earlier. */
export interface PollBounds {
  /** The longest wait. */
  readonly waitMs: Millis;
  /** Any of them ends the wait. */
  readonly signals: readonly (AbortSignal | undefined)[];
}

/** The takes and result requests that wait on the master for one queue. Waiting writes nothing. */
export class LongPolls {
  /** Jobs that takes on their way through the log may get. No other taker is woken for these. */
  claimed = 0;
  /** Bulk requests in flight that name ready jobs. Meanwhile takes get none. */
  selections = 0;
  /** Which of the takers fail their jobs. */
  readonly health: ConsumerHealth;
  readonly #clock: Clock;
  readonly #queue: StoredQueue;
  /** In order of arrival. */
  readonly #takers = new Map<WantedJobs, () => void>();
  readonly #watchers = new Map<number, Set<() => void>>();
  /** Stops following the queue. */
  readonly stop: () => void;

  /** Follows a queue. */
  constructor(clock: Clock, queue: StoredQueue) {
    this.#clock = clock;
    this.#queue = queue;
    this.health = new ConsumerHealth(clock, queue);
    const unsubscribe = queue.onEnded.subscribe((serial) =>
      this.#watchers.get(serial)?.forEach((wake) => wake())
    );
    this.stop = () => {
      unsubscribe();
      this.health.stop();
    };
  }

  /** Waits until a take is worth proposing. If so, `wanted.max` has been added to `claimed`. */
  jobs(wanted: WantedJobs, now: Millis, bounds: PollBounds): Promise<boolean> | boolean {
    const canTake = this.#queue.deliveries.accepts(wanted.consumer) &&
      this.#available(wanted.readsRecords, now) > this.claimed;
    if (canTake || this.#hasNews(wanted, now)) {
      this.claimed += wanted.max;
      return true;
    }
    return this.#wait(bounds, (wake) => {
      this.#takers.set(wanted, wake);
      return () => this.#takers.delete(wanted);
    });
  }

  /** If these jobs are large, and as many more are unclaimed: how many of them fit a reply. */
  ahead({ jobs }: Taken, readsRecords: boolean, now: Millis): number | undefined {
    let total = 0;
    let largest = 0;
    for (const { job } of jobs) {
      total += job.bytes;
      largest = Math.max(largest, deliveredBytes(job));
    }
    if (total <= jobs.length * AHEAD_BYTES) return undefined;
    if (this.#available(readsRecords, now) < this.claimed + jobs.length) return undefined;
    return Math.max(1, Math.floor(JOB_BATCH_BYTES / largest));
  }

  /** Waits until a job has finished, died or left the queue. */
  end(serial: number, bounds: PollBounds): Promise<boolean> | boolean {
    return this.#wait(bounds, (wake) => {
      const watchers = this.#watchers.get(serial) ?? new Set();
      this.#watchers.set(serial, watchers.add(wake));
      return () => watchers.delete(wake) && watchers.size === 0 && this.#watchers.delete(serial);
    });
  }

  /** Wakes as many takers as there are jobs for; if `isThorough`, also those with other updates. */
  wake(now: Millis, isThorough = false): void {
    if (this.#takers.size === 0) return;
    const all = this.#available(true, now);
    const plain = this.#queue.jobs.groups.size === 0 ? all : this.#available(false, now);
    for (const [wanted, wake] of this.#takers) {
      if (all <= this.claimed && !isThorough) return;
      const canTake = (wanted.readsRecords ? all : plain) > this.claimed &&
        this.#queue.deliveries.accepts(wanted.consumer);
      if (!canTake && !this.#hasNews(wanted, now)) continue;
      this.claimed += wanted.max;
      wake();
    }
  }

  #hasNews({ consumer, cursor, readsRecords }: WantedJobs, now: Millis): boolean {
    const { deliveries } = this.#queue;
    return !deliveries.consumers.has(consumer.id) ||
      deliveries.owes(consumer, cursor, now, readsRecords);
  }

  #available(readsRecords: boolean, now: Millis): number {
    const { jobs, deliveries } = this.#queue;
    const limit = Math.min(deliveries.allowance(now), this.claimed + BATCH_JOBS);
    return jobs.deliverable(limit, readsRecords);
  }

  #wait(
    { waitMs, signals }: PollBounds,
    register: (wake: () => void) => () => void,
  ): Promise<boolean> | boolean {
    if (waitMs <= 0 || signals.some((signal) => signal?.aborted)) return false;
    return new Promise((resolve) => {
      const end = (isWoken: boolean): void => {
        timer.cancel();
        for (const stop of stops) stop();
        resolve(isWoken);
      };
      const timer = this.#clock.setTimer(waitMs, () => end(false));
      const stops = signals.map((signal) => onAbort(signal, () => end(false)));
      stops.push(register(() => end(true)));
    });
  }
}
