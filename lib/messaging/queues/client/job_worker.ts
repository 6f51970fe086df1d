import {
  checkOptions,
  ClusterError,
  DRAIN_MS,
  type Millis,
  sleep,
  stackOf,
  type Timer,
} from "../../../base/core/mod.ts";
import { JOB_ERROR_CHARACTERS, type Settlement } from "../protocol/mod.ts";
import type { Job, QueueWorker, WorkOptions } from "./api.ts";
import { ConsumerSession, type SessionOwner } from "./consumer_session.ts";
import type { HeldJob } from "./held_job.ts";
import { type Requester, RETRY_PAUSE_MS } from "./requester.ts";

/** How long a closing worker waits for aborted handlers before it releases their jobs anyway. */
const ABORT_GRACE_MS = 1_000;

/** What a worker does. */
export interface WorkerPlan extends Pick<WorkOptions, "onError" | "onFailure"> {
  /** The queue's name. */
  readonly queue: string;
  /** Runs one job. */
  readonly handler: (job: HeldJob) => unknown;
  /** How many jobs may run at once just now. */
  readonly concurrency: () => number;
  /** The service that the handler calls, if the worker serves a queue's `to`. */
  readonly service?: string;
}

/** Runs jobs under one lease after another. */
export class JobWorker implements QueueWorker, SessionOwner {
  readonly queue: string;
  readonly requester: Requester;
  readonly closed: Promise<void>;
  /** Resolves when `closed` settles, with its error. */
  readonly stopped: Promise<ClusterError | undefined>;
  readonly #plan: WorkerPlan;
  /** The current session, and earlier ones whose handlers are still stopping. */
  readonly #sessions = new Set<ConsumerSession>();
  readonly #closing = new AbortController();
  readonly #timers: Timer[] = [];
  readonly #failed = (error: unknown, job: Job): void =>
    callBack("onFailure", () => (this.#plan.onFailure ?? logFailure)(error, job));
  #running = 0;

  /** Starts at once. */
  constructor(requester: Requester, plan: WorkerPlan) {
    this.queue = plan.queue;
    this.requester = requester;
    this.#plan = plan;
    this.stopped = this.#consume().finally(async () => {
      await Promise.all(Array.from(this.#sessions, ({ ended }) => ended));
      for (const timer of this.#timers) timer.cancel();
    });
    this.closed = this.stopped.then((error) => error && Promise.reject(error));
    if (plan.onError !== undefined) this.closed.catch(() => {});
  }

  freeSlots(): number {
    return this.#plan.concurrency() - this.#running;
  }

  async run(job: HeldJob): Promise<Settlement | undefined> {
    this.#running++;
    const settlement = await job.run(this.#plan.handler, this.#failed);
    this.#running--;
    if (this.#sessions.size > 1) this.refresh();
    return settlement;
  }

  report(error: ClusterError): void {
    const { onError } = this.#plan;
    if (onError !== undefined) callBack("onError", () => onError(error));
    // Unlike an outage, these errors are not transient.
    else if (["parked", "diverged"].some((key) => error.details?.[key] !== undefined)) {
      console.error(`muster: ${error.message}`);
    }
  }

  /** Looks for free slots again. */
  refresh(): void {
    for (const session of this.#sessions) session.schedule();
  }

  async close(options: { timeoutMs?: Millis } = {}): Promise<void> {
    checkOptions("close", options, { timeoutMs: true });
    const { timeoutMs = DRAIN_MS } = options;
    const { clock } = this.requester;
    this.#closing.abort();
    for (const session of this.#sessions) {
      const reason = new ClusterError("SHUTTING_DOWN", "The worker is closing");
      session.retire();
      if (timeoutMs === Infinity) continue;
      this.#timers.push(
        clock.setTimer(timeoutMs, () => session.retire(reason)),
        clock.setTimer(timeoutMs + ABORT_GRACE_MS, () => session.end()),
      );
    }
    await this.stopped;
  }

  /** Stops without waiting for handlers. */
  abandon(): void {
    this.#closing.abort();
    for (const session of this.#sessions) session.end();
  }

  /** Closes it. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  async #consume(): Promise<ClusterError | undefined> {
    const { signal } = this.#closing;
    while (!signal.aborted) {
      const error = await this.#runSession().catch((thrown) => thrown as ClusterError);
      if (error === undefined || signal.aborted) break;
      this.report(error);
      if (!error.retryable && error.code !== "LEASE_NOT_FOUND") {
        void this.close();
        return error;
      }
      await sleep(this.requester.clock, RETRY_PAUSE_MS, signal);
    }
    return undefined;
  }

  async #runSession(): Promise<ClusterError | undefined> {
    const { queue, service } = this.#plan;
    const { signal } = this.#closing;
    const askedAt = this.requester.clock.now();
    const opened = await this.requester.ask({
      op: "open",
      queue,
      ...service !== undefined && { service },
    }, { signal });
    const session = new ConsumerSession(this, opened, askedAt);
    this.#sessions.add(session);
    void session.ended.then(() => this.#sessions.delete(session));
    if (signal.aborted) session.retire();
    return await session.retired;
  }
}

/** Names a failed attempt, as the beginning of a log line. */
export function failedAttempt({ id, queue, attempt }: Job<unknown>): string {
  return `Job ${id} of queue "${queue}" failed on attempt ${attempt}`;
}

/** Prints a failed attempt with its stack. */
export function logFailure(error: unknown, job: Job<unknown>): void {
  log(failedAttempt(job), error);
}

/** Runs a program's callback later, so that nothing that it does can break the worker. */
function callBack(name: string, callback: () => unknown): void {
  Promise.resolve().then(callback).catch((error) => log(`${name} failed`, error));
}

function log(what: string, error: unknown): void {
  console.error(`muster: ${what}: ${stackOf(error).slice(0, JOB_ERROR_CHARACTERS)}`);
}
