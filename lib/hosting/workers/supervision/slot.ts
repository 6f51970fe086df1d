import { backoffMs, type Millis, type Random, randomBetween } from "../../../base/core/mod.ts";
import type { Context } from "./context.ts";
import { CRASH_LOOP, RESTART_LONGEST_MS, RESTART_SHORTEST_MS } from "./limits.ts";
import type { SupervisedWorker } from "./interface.ts";
import type { WorkerProcess } from "./worker_process.ts";

/** A position in the pool that is kept filled with a worker. */
export class Slot {
  readonly id: number;
  /** A worker that is stopped on purpose leaves its slot first. */
  worker: WorkerProcess | undefined;
  /** The end of the restart backoff. */
  startAt: Millis = -Infinity;
  /** The crashed worker's display number, which its successor inherits. */
  number: number | undefined;
  restarts = 0;
  /** Crashes since a worker was last healthy here. */
  #crashes = 0;
  #crashedAt: Millis = -Infinity;
  readonly #context: Context;

  constructor(context: Context, id = 0) {
    this.id = id;
    this.#context = context;
  }

  /** Consecutive crashes. */
  get crashes(): number {
    return this.worker?.isHealthy === true ? 0 : this.#crashes;
  }

  get isLooping(): boolean {
    return this.crashes >= CRASH_LOOP;
  }

  /** Its status while it waits for a restart. */
  view(): SupervisedWorker {
    const { now, concurrency } = this.#context;
    return {
      id: null,
      worker: this.number as number,
      state: "waiting",
      pid: null,
      restarts: this.restarts,
      sinceMs: now - this.#crashedAt,
      busy: 0,
      concurrency,
      calls: 0,
    };
  }

  /** Records a crash, and returns the restart delay: `Infinity` if it waits for a `start`. */
  crash(): Millis {
    this.#crashes = this.crashes + 1;
    this.number = this.worker?.number ?? this.number;
    const needsFix = this.#context.options.isDevelopment === true &&
      (this.worker?.hasStarted !== true || this.#crashes >= CRASH_LOOP);
    this.worker = undefined;
    const delayMs = needsFix ? Infinity : restartDelayMs(this.#crashes, this.#context.random);
    this.#crashedAt = this.#context.now;
    this.startAt = this.#crashedAt + delayMs;
    return delayMs;
  }

  /** Forgets the crashes of the previous version. */
  forgive(): void {
    this.#crashes = 0;
  }

  /** Replaces the slot's worker, and returns the previous one. */
  fill(worker: WorkerProcess | undefined): WorkerProcess | undefined {
    const before = this.worker;
    this.#crashes = this.crashes;
    this.worker = worker;
    this.number = undefined;
    return before;
  }
}

/**
 * The delay after the n-th consecutive crash: `min(30 s, 100 ms * 2^(n-1))`, with 20 % jitter so
 * that workers that crashed together do not restart together.
 */
export function restartDelayMs(crashes: number, random: Random): Millis {
  const delayMs = backoffMs(RESTART_SHORTEST_MS, RESTART_LONGEST_MS, crashes - 1);
  return delayMs * randomBetween(random, 0.8, 1.2);
}
