import {
  type Clock,
  ClusterError,
  DRAIN_MS,
  onAbort,
  sleep,
  type Timer,
  utf8Bytes,
} from "../../../base/core/mod.ts";
import { type Delivery, JOB_BATCH_BYTES, type Settlement, type Wait } from "../protocol/mod.ts";
import { storable } from "./job_errors.ts";
import type { JobHolder } from "./job_writer.ts";
import { copyRequest } from "./requester.ts";
import { PromiseWatch, WatchedPromise } from "./watched_promise.ts";

/** Bytes of a job's waits: they travel with other jobs' settlements. */
const WAITS_BYTES = JOB_BATCH_BYTES / 2;

/** What a run needs of its job. */
export interface RunningJob extends Pick<Delivery, "id" | "token"> {
  /** Aborted when the run should stop. */
  readonly signal: AbortSignal;
}

/** Why a run ended before its handler did: its settlement, or what failed the attempt. */
export type Ending = Settlement | { readonly failure: unknown };

/** Thrown by a step that must never return to the handler. */
export const BLOCKED: Error = new Error("The step is blocked");

/**
 * Ends a run whose handler is blocked. Once no step is running, the job parks, fails or is
 * released.
 */
export class JobRun {
  /** Set once the run must end. */
  ending: Ending | undefined;
  /** Tells which of the handler's promises are awaited. */
  readonly watch: PromiseWatch = new PromiseWatch();
  readonly #job: RunningJob;
  readonly #holder: JobHolder;
  readonly #clock: Clock;
  readonly #running = new Set<Promise<unknown>>();
  /** All that has blocked. The loser of a race is no longer awaited, and parks nothing. */
  readonly #waits: { readonly wait: Wait; isAwaited(): boolean }[] = [];
  /** Ends the run without its handler. Absent once either has ended. */
  #end: (() => void) | undefined;
  #timer: Timer | undefined;
  #isBlocked = false;
  #isClosed = false;
  /** Whether the run has parked, and its handler has done nothing since. */
  #isParked = false;
  /** The handler's own saves, log lines and progress reports that are in flight. */
  #saves = 0;

  /** `end` is called if the run must end although its handler has not. */
  constructor(job: RunningJob, holder: JobHolder, end: (() => void) | undefined) {
    this.#job = job;
    this.#holder = holder;
    this.#clock = holder.requester.clock;
    this.#end = end;
  }

  /** Whether the run is over. */
  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Keeps the run from parking during a save: the handler will go on after it. */
  async during<T>(save: Promise<T>): Promise<T> {
    this.#saves++;
    try {
      return await save;
    } finally {
      this.#saves--;
      // A step that keeps reporting progress must not extend its own time to finish.
      if (this.ending === undefined || this.#isIdle) this.#review();
    }
  }

  /** The handler has gone on. If its job has parked, nothing may ever wake that. */
  handlerMoved(): void {
    if (!this.#isParked) return;
    this.#isParked = false;
    const { id } = this.#job;
    const message = `Job ${id} of queue "${this.#holder.queue}" parked while its handler awaited ` +
      "something outside a step, and stays parked until a wait ends: move that work into a step";
    this.#holder.report(new ClusterError("BAD_REQUEST", message, { details: { parked: id } }));
  }

  /** The handler has ended, so the run no longer parks. */
  handlerEnded(): void {
    this.#end = undefined;
    this.#timer?.cancel();
  }

  /** When one of several concurrent steps fails, the next attempt must not repeat the others. */
  async finish(): Promise<void> {
    if (this.#running.size === 0 || this.#isClosed) return;
    const finished = new AbortController();
    void Promise.allSettled(this.#running).then(() => finished.abort());
    await sleep(this.#clock, DRAIN_MS, finished.signal, this.#job.signal);
  }

  /** The run is over: nothing more is recorded. */
  close(): void {
    this.#isClosed = true;
  }

  /** Adds a wait on which the job parks once no step runs, if it is still awaited then. */
  block(wait: Wait, isAwaited: () => boolean): void {
    this.#waits.push({ wait, isAwaited });
    if (!this.#isBlocked) {
      // A step that awaits a wait made outside it keeps running, until the run times out.
      onAbort(this.#job.signal, () => this.stop({ token: this.#job.token, action: "release" }));
      this.watch.onAwaited.subscribe(() => this.#review());
    }
    this.#isBlocked = true;
    this.#review();
  }

  /** Ends the run once its steps have, unless it has an ending already. */
  stop(ending: Ending): void {
    if (this.ending !== undefined || this.#isClosed) return;
    this.ending = ending;
    this.#review();
  }

  /** Keeps the run from ending during a step. */
  async track<T>(run: () => Promise<T>): Promise<T> {
    const running = run();
    this.#running.add(running);
    try {
      return await running;
    } finally {
      this.#running.delete(running);
      this.#review();
    }
  }

  /** The promise that a handler gets: it never settles if the step throws `BLOCKED`. */
  unlessBlocked<T>(promise: Promise<T>): WatchedPromise<T> {
    return new WatchedPromise<T>(this.watch, (resolve, reject) => {
      promise.then(resolve, (error) => error === BLOCKED || reject(error));
    });
  }

  /** Ends a blocked run in a later turn, when the other branches have begun their next steps. */
  #review(): void {
    if (this.#end === undefined || (!this.#isBlocked && this.ending === undefined)) return;
    const isIdle = this.#isIdle;
    this.#timer?.cancel();
    if (!isIdle && this.ending === undefined) return;
    this.#timer = this.#clock.setTimer(isIdle ? 0 : DRAIN_MS, () => {
      if (isIdle && !this.#isIdle) return this.#review();
      const waits = this.#waits.filter(({ isAwaited }) => isAwaited()).map(({ wait }) => wait);
      if (this.ending === undefined && waits.length === 0) return;
      this.#isParked = this.ending === undefined;
      this.ending ??= this.#parking(waits);
      this.close();
      this.#end?.();
    });
  }

  get #isIdle(): boolean {
    return this.#running.size + this.#saves === 0;
  }

  #parking(waits: Wait[]): Ending {
    const settle: Settlement[] = [{ token: this.#job.token, action: "park", waits }];
    try {
      return storable("waits", settle, () => {
        if (utf8Bytes(JSON.stringify(settle)) > WAITS_BYTES) {
          throw new ClusterError("TOO_LARGE", `together they may have ${WAITS_BYTES} bytes`);
        }
        return copyRequest({ op: "settle", queue: this.#holder.queue, settle })
          .settle[0] as Settlement;
      });
    } catch (failure) {
      return { failure };
    }
  }
}
