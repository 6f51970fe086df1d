/**
 * Runs the jobs of queues with the `replies` option: it calls the queue's service, and puts the
 * answer into the reply queue or failure queue that the job's body names. That body is a message of
 * XATMI, the C API of Oracle Tuxedo.
 */
import {
  type Clock,
  ClusterError,
  invariant,
  isCronName,
  isInDoubt,
  type Json,
  type JsonObject,
  sleep,
  utf8Bytes,
} from "../../../base/core/mod.ts";
import type { NodeContext } from "../../../base/part/mod.ts";
import { RateLimitedWarnings } from "../../../base/transport/mod.ts";
import { type HeldJob, type QueueClient, storable } from "../client/mod.ts";
import {
  jobBody,
  type JobOptions,
  type NewJob,
  type QueueInfo,
  queueNamedBy,
  queuesNamedBy,
  RESULT_BYTES,
} from "../protocol/mod.ts";
import { FullQueues, pauseAfter } from "./full_queues.ts";
import type { SenderRights } from "./sender_rights.ts";
import { checkSuccess, failureOf, replyTo, requestOf } from "./xatmi_message.ts";

/** Calls a job's service. The default body is the job's. */
export type CallService = (
  request: { body?: Json; meta?: JsonObject; tx?: string | undefined },
) => Promise<Json | void>;

/** Enqueues jobs with a two-phase commit. */
export interface TransactionPuts {
  /** The queue of that name. */
  queue(name: string): { put(body: Json, options: JobOptions): void };
}

/** Runs `work` in a transaction, which also marks the job done with what it returns. */
export type Transact = (
  work: (tx: string, puts?: TransactionPuts) => Promise<Json>,
) => Promise<unknown>;

/**
 * Whether a job's reply or failure is to be enqueued. Scheduled jobs get no replies, because they
 * have no sender whose right to the reply queue could be checked.
 */
export function wantsReplies({ replies, body, schedule }: HeldJob): boolean {
  if (replies === undefined || schedule !== undefined) return false;
  return replies === "all" || queuesNamedBy(body).length > 0;
}

/**
 * Runs the jobs for which `wantsReplies` is true. One Raft log entry both ends a job and enqueues
 * its reply, so the two are atomic.
 */
export class JobReplies {
  readonly #clock: Clock;
  readonly #client: QueueClient;
  readonly #rights: SenderRights;
  readonly #warnings: RateLimitedWarnings;
  readonly #full = new FullQueues();
  /** The lookups that are about to be sent, by queue. */
  readonly #lookups = new Map<string, Promise<QueueInfo>>();

  /** `client` looks up the reply queues, and `rights` checks that senders may use them. */
  constructor(
    node: NodeContext,
    client: QueueClient,
    rights: SenderRights,
  ) {
    this.#clock = node.ports.clock;
    this.#client = client;
    this.#rights = rights;
    this.#warnings = new RateLimitedWarnings(node.ports.clock, node.events);
  }

  /**
   * Calls the service, and marks the job done or dead, or postpones it while its reply queue is
   * full. Otherwise it throws the error that failed this attempt.
   */
  async run(job: HeldJob, call: CallService, transact: Transact): Promise<void> {
    const replyQueue = queueNamedBy(job.body, "replyqueue");
    // With `all`, a `TPFAIL` that has a buffer is enqueued too, and marks the job dead.
    const failureQueue = job.replies === "all" ? queueNamedBy(job.body, "failurequeue") : undefined;
    for (const name of [replyQueue, failureQueue]) {
      // `replyQueues` lists the queues whose rights were confirmed when the job was enqueued.
      if (name === undefined || job.replyQueues?.includes(name)) continue;
      if (job.principal) await this.#rights.check(job.principal, name);
    }
    const target = await this.#findQueue(job, replyQueue);
    // A reply to the job's own queue needs no free room, since it takes the job's place.
    if (target && target.name !== job.queue && isFull(target)) {
      return await this.#postpone(job, target);
    }
    try {
      await this.#callAndReply(job, call, transact, target);
      if (target) this.#full.forget(target.name);
    } catch (error) {
      if (target && isAbortedByFullQueue(error)) return await this.#postpone(job, target);
      const failure = job.replies === "all" ? failureOf(job.body, error) : undefined;
      if (failure === undefined) throw error;
      await this.#settleWithRetries(job, async () => {
        const jobs = jobsToEnqueue(failure, await this.#findQueue(job, failureQueue));
        await job.deadWith(error, { jobs });
      });
    }
  }

  async #callAndReply(
    job: HeldJob,
    call: CallService,
    transact: Transact,
    target: QueueInfo | undefined,
  ): Promise<void> {
    const answer = async (tx?: string) => {
      job.signal.throwIfAborted();
      const reply = await call({ ...requestOf(job.body), tx }) ?? null;
      checkSuccess(reply);
      const result = utf8Bytes(JSON.stringify(reply)) <= RESULT_BYTES ? reply : null;
      // This does not finish the job. It only throws if the result cannot be stored.
      job.doneWith(result);
      return { result, jobs: jobsToEnqueue(replyTo(job.body, reply), target) };
    };
    if (!job.transactional) {
      const { result, jobs } = await answer();
      return await this.#settleWithRetries(job, () => job.done(result, { then: { jobs } }));
    }
    await transact(async (tx, puts) => {
      invariant(puts !== undefined, "a queue with replies commits in two phases");
      const { result, jobs } = await answer(tx);
      for (const { queue, body, ...options } of jobs) puts.queue(queue).put(body, options);
      return result;
    });
  }

  /**
   * Looks up a reply or failure queue. If there is no such queue, it warns, and the reply is
   * dropped, as Tuxedo's queue forwarder TMQFORWARD does.
   */
  async #findQueue(job: HeldJob, name: string | undefined): Promise<QueueInfo | undefined> {
    if (name === undefined) return undefined;
    try {
      if (!isCronName(name)) return await this.#lookUp(name);
    } catch (error) {
      const { code } = ClusterError.from(error);
      if (code !== "QUEUE_NOT_FOUND" && code !== "BAD_REQUEST") throw error;
    }
    this.#warn(
      "QUEUE_NOT_FOUND",
      job,
      "names a queue that does not exist, so its reply is dropped",
    );
    return undefined;
  }

  /**
   * Jobs that arrive together share one request to the master. A job never joins a request in
   * flight, which could miss a queue that has just been created.
   */
  #lookUp(name: string): Promise<QueueInfo> {
    const lookup = this.#lookups.get(name) ?? Promise.resolve().then(() => {
      this.#lookups.delete(name);
      return this.#client.queue(name).show();
    });
    this.#lookups.set(name, lookup);
    return lookup;
  }

  /**
   * Retries `end`, which marks the job done or dead, while a queue is full or the master changes.
   * Returning the job to its queue instead would lose the service's answer.
   */
  async #settleWithRetries(job: HeldJob, end: () => Promise<void>): Promise<void> {
    const since = this.#clock.now();
    while (true) {
      job.signal.throwIfAborted();
      try {
        return await end();
      } catch (error) {
        const { code, retryable } = ClusterError.from(error);
        if (code === "QUEUE_FULL") this.#warn(code, job, "waits for room for its reply");
        else if (!retryable && !isInDoubt(error)) throw error;
      }
      await sleep(this.#clock, pauseAfter(this.#clock.now() - since), job.signal);
    }
  }

  /** Returns the job to its queue with a delay, so that jobs with other reply queues can run. */
  #postpone(job: HeldJob, target: QueueInfo): Promise<void> {
    this.#warn("QUEUE_FULL", job, "waits for room for its reply");
    const fullMs = this.#full.record(target.name, this.#clock.now());
    return job.release({ delayMs: pauseAfter(fullMs) });
  }

  #warn(code: "QUEUE_FULL" | "QUEUE_NOT_FOUND", { id, queue }: HeldJob, what: string): void {
    this.#warnings.warn(code, `Job ${id} of queue "${queue}" ${what}`);
  }
}

function isAbortedByFullQueue(error: unknown): boolean {
  return error instanceof ClusterError && error.code === "TX_ABORTED" &&
    error.details?.["reason"] === "QUEUE_FULL";
}

function isFull({ counts, bytes, options }: QueueInfo): boolean {
  const { ready, delayed, running, dead, waiting = 0 } = counts;
  return ready + delayed + running + dead + waiting >= options.maxJobs || bytes >= options.maxBytes;
}

/** The reply as a job for `target`, if there is one. Throws `Unstorable` for an invalid body. */
function jobsToEnqueue(job: NewJob, target: QueueInfo | undefined): (NewJob & { queue: string })[] {
  if (target === undefined) return [];
  storable("reply", job.body, () => jobBody(job.body, "body"));
  return [{ ...job, queue: target.name }];
}
