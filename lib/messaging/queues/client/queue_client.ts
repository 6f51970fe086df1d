import {
  checkCallback,
  checkNoOptions,
  checkOptions,
  ClusterError,
  DRAIN_MS,
  isInteger,
  type Json,
  type Millis,
  type Ports,
  readListing,
  sleep,
} from "../../../base/core/mod.ts";
import { ASK_OPTIONS, type AskOptions } from "../../../cluster/state/access/mod.ts";
import {
  BATCH_JOBS,
  type EnqueuedJob,
  type JobInfo,
  MAX_WAIT_MS,
  type NewJob,
  type QueueEngine,
  type QueueInfo,
  type QueueRequest,
  type ScheduleInfo,
  type ScheduleOptions,
  type StepPage,
  type StepRecord,
} from "../protocol/mod.ts";
import type { JobFilter, Queue, QueueAccess, Schedule } from "./api.ts";
import type { HeldJob } from "./held_job.ts";
import { JobWorker, type WorkerPlan } from "./job_worker.ts";
import { Requester, RETRY_PAUSE_MS } from "./requester.ts";

/** How long a request is retried by default: several failovers fit into it. */
const REQUEST_MS = 10_000;
/** What a poll for a result may take beyond its wait. */
const POLL_MARGIN_MS = 1_000;

/** Wraps each run of a handler, for tracing. */
type AroundJob = (job: HeldJob, handler: WorkerPlan["handler"]) => unknown;

/** The queue API over an engine, local or remote. It keeps track of its workers. */
export class QueueClient implements QueueAccess {
  readonly #around: AroundJob;
  readonly #requester: Requester;
  readonly #workers = new Set<JobWorker>();
  readonly #stopped = new AbortController();

  /** The engine must retry requests until they time out. */
  constructor(
    ports: Pick<Ports, "clock" | "ids">,
    engine: QueueEngine,
    timeoutMs: Millis = REQUEST_MS,
    around: AroundJob = (job, handler) => handler(job),
  ) {
    this.#around = around;
    this.#requester = new Requester(ports, engine, timeoutMs);
  }

  queue<Body = Json>(queue: string, extra?: unknown): Queue<Body> {
    checkNoOptions("queue", extra, "pass them to its create()");
    const requester = this.#requester;
    const putMany = async (
      jobs: readonly unknown[],
      options?: AskOptions,
    ): Promise<EnqueuedJob[]> => {
      checkOptions("putMany", options, ASK_OPTIONS, [[
        /^(id|key|priority|delay|at$|ttl|group)/,
        "set it on each job",
      ]]);
      const requestId = requester.nextId();
      return (await requester.ask({ op: "put", queue, jobs: jobs as NewJob[], requestId }, options))
        .jobs;
    };
    return {
      name: queue,
      create: (options = {}) => requester.ask({ op: "create", queue, options }),
      alter: (options) => requester.ask({ op: "alter", queue, options }),
      show: () => requester.ask({ op: "show", queue }),
      pause: () => requester.ask({ op: "pause", queue }),
      resume: () => requester.ask({ op: "resume", queue }),
      delete: async (options) => {
        checkOptions("delete", options);
        return (await requester.ask({ ...options, op: "delete", queue })).count;
      },
      put: async (body, given = {}) => {
        checkOptions("put", given);
        const { signal, timeoutMs, traceparent, ...options } = given;
        const job = { ...options, body } as NewJob;
        if ((signal ?? timeoutMs ?? traceparent) === undefined) {
          return await requester.put(queue, job);
        }
        return (await putMany([job], { signal, timeoutMs, traceparent }))[0] as EnqueuedJob;
      },
      putMany,
      result: (id: string, options: AskOptions = {}) => this.#result(queue, id, options),
      job: (id) => requester.ask({ op: "job", queue, id }),
      peek: async (options) => {
        checkOptions("peek", options);
        return await requester.ask({ ...options, op: "peek", queue });
      },
      steps: (id) => this.#steps(queue, id),
      timeline: (id) => requester.ask({ op: "timeline", queue, id }),
      signal: async (id, name, value = null, given = {}) => {
        checkOptions("signal", given, { id: true, ...ASK_OPTIONS });
        const { id: signalId, ...options } = given;
        const fields = { queue, id, name, value: value as Json, requestId: requester.nextId() };
        return await requester.ask(
          { op: "signal", ...fields, ...signalId !== undefined && { signalId } },
          options,
        );
      },
      rerun: async (id, options) => {
        checkOptions("rerun", options);
        const requestId = requester.nextId();
        return (await requester.ask({ ...options, op: "rerun", queue, id, requestId })).id;
      },
      cancel: async (id, options = {}) => {
        checkOptions("cancel", options, { kill: true });
        const { kill } = options;
        return (await requester.ask({ op: "cancel", queue, id, ...kill && { kill } })).state;
      },
      retry: (filter = { state: "dead" }) => this.#inBatches({ op: "retry", queue }, filter),
      move: (to, filter) => this.#inBatches({ op: "move", queue, to }, filter),
      purge: (filter) => this.#inBatches({ op: "purge", queue }, filter),
      work: (handler, options = {}) => {
        checkCallback("handler", handler);
        checkOptions("work", options, { concurrency: true, onError: true, onFailure: true });
        const { concurrency = 1, onError, onFailure } = options;
        if (onError !== undefined) checkCallback("onError", onError);
        if (onFailure !== undefined) checkCallback("onFailure", onFailure);
        if (!isInteger(concurrency, 1, BATCH_JOBS)) {
          throw new RangeError(`Invalid concurrency ${concurrency}: expected 1 to ${BATCH_JOBS}`);
        }
        const run = handler as (job: unknown) => unknown;
        return this.startWorker({
          queue,
          handler: run,
          concurrency: () => concurrency,
          onError,
          onFailure,
        });
      },
    };
  }

  async queues(options?: AskOptions): Promise<QueueInfo[]> {
    checkOptions("queues", options, ASK_OPTIONS);
    const { queues } = await readListing(
      "queues",
      (page) => this.#requester.ask({ op: "list", ...page }, options),
    );
    return queues;
  }

  schedule(name: string, extra?: unknown): Schedule {
    checkNoOptions("schedule", extra, "pass them to its set()");
    const requester = this.#requester;
    return {
      name,
      set: (options: ScheduleOptions) => requester.ask({ op: "schedule-set", name, options }),
      show: () => requester.ask({ op: "schedule-show", name }),
      run: () => requester.ask({ op: "schedule-run", name, requestId: requester.nextId() }),
      pause: () => requester.ask({ op: "schedule-pause", name }),
      resume: () => requester.ask({ op: "schedule-resume", name }),
      remove: async () => void await requester.ask({ op: "schedule-remove", name }),
    };
  }

  async schedules(options?: AskOptions): Promise<ScheduleInfo[]> {
    checkOptions("schedules", options, ASK_OPTIONS);
    const { schedules } = await readListing(
      "schedules",
      (page) => this.#requester.ask({ op: "schedule-list", ...page }, options),
    );
    return schedules;
  }

  /** Moves the embedded engine's queues and schedules to PostgreSQL, and counts the jobs. */
  async migrate(onProgress?: (count: number, total: number) => void): Promise<number> {
    for (let total = 0;;) {
      const { count, remaining, done } = await this.#requester.ask({ op: "migrate" });
      total = Math.max(total, count + remaining);
      onProgress?.(total - remaining, total);
      if (done) return total;
    }
  }

  /** Starts a worker that ends with this client. */
  startWorker(plan: WorkerPlan): JobWorker {
    this.#stopped.signal.throwIfAborted();
    const worker = new JobWorker(this.#requester, {
      ...plan,
      handler: (job) => this.#around(job, (job) => job.untilEnded(plan.handler)),
    });
    this.#workers.add(worker);
    void worker.stopped.then(() => this.#workers.delete(worker));
    return worker;
  }

  /** Closes all workers; `undefined` if there are none to wait for. */
  drain(timeoutMs: Millis = DRAIN_MS): Promise<unknown> | undefined {
    if (this.#workers.size === 0) return undefined;
    return Promise.all(Array.from(this.#workers, (worker) => worker.close({ timeoutMs })));
  }

  /** Stops workers and waits for results at once. */
  stop(): void {
    this.#stopped.abort(new ClusterError("SHUTTING_DOWN", "The node or client has stopped"));
    for (const worker of this.#workers) worker.abandon();
  }

  async #steps(queue: string, id: string): Promise<StepRecord[]> {
    const records: StepRecord[] = [];
    for (let from: number | null = 0; from !== null;) {
      const page: StepPage = await this.#requester.ask({ op: "steps", queue, id, from });
      records.push(...page.records);
      from = page.next;
    }
    return records;
  }

  async #result(
    queue: string,
    id: string,
    options: AskOptions,
  ): Promise<Json> {
    checkOptions("result", options, ASK_OPTIONS);
    const { timeoutMs = Infinity, signal } = options;
    const { clock } = this.#requester;
    const deadline = clock.now() + timeoutMs;
    do {
      const waitMs = Math.max(0, Math.ceil(Math.min(MAX_WAIT_MS, deadline - clock.now())));
      try {
        const poll = { signal, timeoutMs: waitMs + POLL_MARGIN_MS };
        const job = await this.#requester.ask({ op: "result", queue, id, waitMs }, poll);
        if (job.state === "done") return job.result ?? null;
        if (job.state === "dead" || job.state === "cancelled") throw jobFailed(job);
      } catch (error) {
        if (!(error instanceof ClusterError) || !error.retryable || clock.now() >= deadline) {
          throw error;
        }
        await sleep(clock, RETRY_PAUSE_MS, signal, this.#stopped.signal);
        this.#stopped.signal.throwIfAborted();
      }
    } while (clock.now() < deadline);
    throw new ClusterError("TIMEOUT", `Job ${id} did not finish within ${timeoutMs} ms`);
  }

  /** Stops at the number of jobs that it found at first, so that it ends even under new puts. */
  async #inBatches(
    request: QueueRequest<"retry" | "move" | "purge">,
    filter: JobFilter,
  ): Promise<number> {
    checkOptions<Partial<Record<"ids" | "state" | "onProgress", unknown>>>(request.op, filter, {
      ids: true,
      state: true,
      onProgress: true,
    });
    const { onProgress, ...selection } = { ...filter } as Extract<JobFilter, { state: string }>;
    let count = 0;
    for (let total = Infinity; count < total;) {
      const limit = Math.min(BATCH_JOBS, total - count);
      const requestId = this.#requester.nextId();
      const batch = await this.#requester.ask({ ...selection, ...request, limit, requestId });
      count += batch.count;
      total = Math.min(total, count + batch.remaining);
      onProgress?.(count, total);
    }
    return count;
  }
}

function jobFailed({ id, state, reason, error }: JobInfo): ClusterError {
  const fate = state === "dead" ? `is dead (${reason})` : "was cancelled";
  const message = `Job ${id} ${fate}${error === undefined ? "" : `: ${error}`}`;
  return new ClusterError("JOB_FAILED", message, { details: { id, state, reason } });
}
