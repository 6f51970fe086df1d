import {
  ClusterError,
  encodeJson,
  LEASE_STEP_MS,
  type Millis,
  sleep,
  type Timer,
} from "../../../base/core/mod.ts";
import {
  BATCH_JOBS,
  JOB_BATCH_BYTES,
  type JobWrite,
  type QueueReply,
  type Refusals,
  type Settlement,
} from "../protocol/mod.ts";
import { HeldJob, isAlreadySettled } from "./held_job.ts";
import type { JobHolder } from "./job_writer.ts";
import { inMicrotask } from "./microtask.ts";
import { RecordBatcher } from "./record_batcher.ts";
import { RecordCache } from "./record_cache.ts";
import { type Requester, RETRY_PAUSE_MS } from "./requester.ts";

/** The longest time between heartbeats, and so until a running job sees its cancellation. */
const HEARTBEAT_MS = 1_000;
/** How long a take waits for jobs, and so how long a lost reply can go unnoticed. */
const POLL_MS = 5_000;

/** What a session needs of its worker. */
export interface SessionOwner {
  /** The queue's name. */
  readonly queue: string;
  /** Sends requests. */
  readonly requester: Requester;
  /** How many more jobs may start. */
  freeSlots(): number;
  /** Runs a job in a slot, and returns its settlement if it still needs one. */
  run(job: HeldJob): Promise<Settlement | undefined>;
  /** Reports an error. */
  report(error: ClusterError): void;
}

interface Pending {
  readonly settlement: Settlement;
  readonly resolve?: () => void;
  readonly reject: (error: ClusterError) => void;
}

interface Take {
  readonly cursor: number;
  readonly max: number;
  /** Resolves when its jobs have started, or it has failed. */
  readonly ended: PromiseWithResolvers<void>;
}

/**
 * One lease of a worker: it takes jobs until it is drained or the lease is lost, settles those that
 * it has, and closes. Settlements travel with the next take, so a batch costs one log entry.
 *
 * While large jobs wait, a second take follows the first at once, with the cursor that a full reply
 * would have. The node then works on one while this process parses the other.
 */
export class ConsumerSession implements JobHolder {
  readonly queue: string;
  readonly requester: Requester;
  /** Resolves when it takes no more jobs, with the error that is the reason. */
  readonly retired: Promise<ClusterError | undefined>;
  /** Resolves when it has closed. */
  readonly ended: Promise<void>;
  readonly recordCache: RecordCache = new RecordCache();
  appends: boolean;
  readonly #owner: SessionOwner;
  readonly #consumer: string;
  readonly #leaseMs: Millis;
  readonly #jobs = new Map<string, HeldJob>();
  readonly #timeouts = new Set<Timer>();
  readonly #pending: Pending[] = [];
  readonly #retired = Promise.withResolvers<ClusterError | undefined>();
  readonly #ended = Promise.withResolvers<void>();
  readonly #taking = new AbortController();
  readonly #over = new AbortController();
  #records: RecordBatcher | undefined;
  #cursor = 0;
  #heldUntil: Millis = 0;
  #expiry: Timer | undefined;
  /** The takes in flight, oldest first. Their slots are not free for another. */
  readonly #takes: Take[] = [];
  /** The requests in flight that settle jobs. */
  #settling = 0;
  /** Set while two takes may be in flight: the most jobs that each asks for. */
  #ahead: number | undefined;
  #isScheduled = false;

  /** Starts to consume under a lease that was requested at `askedAt`. */
  constructor(
    owner: SessionOwner,
    { consumer, leaseMs, appends }: QueueReply<"open">,
    askedAt: Millis,
  ) {
    this.queue = owner.queue;
    this.requester = owner.requester;
    this.retired = this.#retired.promise;
    this.ended = this.#ended.promise;
    this.appends = appends === true;
    this.#owner = owner;
    this.#consumer = consumer;
    this.#leaseMs = leaseMs;
    this.#renewed(askedAt);
    void this.#sendHeartbeats();
    this.schedule();
  }

  settle(settlement: Settlement): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#pending.push({ settlement, resolve, reject });
      this.schedule();
    });
  }

  record(write: JobWrite, bytes: number): Promise<void> {
    this.#records ??= new RecordBatcher(this.queue, this.requester, this.#over.signal);
    return this.#records.send(write, bytes);
  }

  report(error: ClusterError): void {
    this.#owner.report(error);
  }

  /** The timer may be late, and another consumer may hold the jobs by now. */
  checkLease(): void {
    if (this.requester.clock.now() >= this.#heldUntil) this.#lose();
  }

  /** Takes no more jobs. With a reason, also aborts the running ones. */
  retire(reason?: ClusterError): void {
    this.#taking.abort();
    this.#retired.resolve(reason);
    if (reason !== undefined) { for (const job of this.#jobs.values()) job.abort(reason); }
    this.schedule();
  }

  /** Closes now, which releases whatever it still holds. If that fails, the lease expires. */
  end(): void {
    if (this.#over.signal.aborted) return;
    this.#over.abort();
    this.retire(new ClusterError("SHUTTING_DOWN", "The worker is closed"));
    this.#expiry?.cancel();
    for (const timer of this.#timeouts) timer.cancel();
    const request = { op: "close", queue: this.queue, consumer: this.#consumer } as const;
    this.requester.send(request, { timeoutMs: HEARTBEAT_MS }).catch(() => {}).finally(
      this.#ended.resolve,
    );
  }

  /** Sends what is due at the end of this turn, when all jobs that finish in it have. */
  schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    inMicrotask(() => {
      this.#isScheduled = false;
      this.#flush();
    });
  }

  #flush(): void {
    if (this.#over.signal.aborted) {
      for (const { reject } of this.#pending.splice(0)) {
        reject(
          new ClusterError("SHUTTING_DOWN", "The worker closed before a settlement was confirmed"),
        );
      }
      return;
    }
    const requests = this.#ahead === undefined ? 1 : 2;
    if (this.#settling >= requests) return;
    const isRetired = this.#taking.signal.aborted;
    const free = this.#owner.freeSlots() - (this.#takes[0]?.max ?? 0);
    const mayTake = !isRetired && this.#takes.length < requests && free > 0;
    const max = mayTake ? Math.min(free, this.#ahead ?? BATCH_JOBS) : 0;
    if (max > 0 || this.#pending.length > 0) {
      void this.#exchange(this.#nextBatch(), max);
      if (requests > 1) this.schedule();
    } else if (isRetired && this.#jobs.size === 0 && this.#settling === 0) this.end();
  }

  #nextBatch(): Pending[] {
    let count = 0;
    for (
      let bytes = 0;
      count < Math.min(this.#pending.length, BATCH_JOBS) && bytes < JOB_BATCH_BYTES;
      count++
    ) {
      const { settlement } = this.#pending[count] as Pending;
      if ("result" in settlement || "error" in settlement || "waits" in settlement) {
        bytes += 3 * encodeJson(settlement).length;
      }
    }
    return this.#pending.splice(0, count);
  }

  /** Settles a batch and takes up to `max` jobs. */
  async #exchange(batch: Pending[], max: number): Promise<void> {
    const { queue, requester } = this;
    const settle = batch.map(({ settlement }) => settlement);
    const isPoll = batch.length === 0;
    const { signal } = isPoll ? this.#taking : this.#over;
    const earlier = max > 0 ? this.#takes[0] : undefined;
    const cursor = earlier === undefined ? this.#cursor : earlier.cursor + earlier.max;
    const take = { cursor, max, ended: Promise.withResolvers<void>() };
    if (!isPoll) this.#settling++;
    if (max > 0) this.#takes.push(take);
    try {
      if (max > 0) {
        const waitMs = isPoll && this.#ahead === undefined ? POLL_MS : 0;
        const fields = { queue, consumer: this.#consumer, cursor, max, settle, waitMs };
        const reply = await requester.send({ op: "take", ...fields, workflows: true }, { signal });
        confirm(batch, reply.refused);
        if (earlier !== undefined) await earlier.ended.promise;
        this.#received(take, reply);
      } else {
        const reply = await requester.send({ op: "settle", queue, settle }, { signal });
        confirm(batch, reply.refused);
      }
    } catch (thrown) {
      const error = thrown as ClusterError;
      this.#ahead = undefined;
      if (error.retryable || max > 0) this.#pending.unshift(...batch);
      else for (const { reject } of batch) reject(error);
      const hasGuessedWrong = earlier !== undefined && error.code === "BAD_REQUEST";
      if (!signal.aborted && !hasGuessedWrong) this.#failed(error);
      if (error.retryable) await sleep(requester.clock, RETRY_PAUSE_MS, signal);
    }
    if (!isPoll) this.#settling--;
    if (max > 0) this.#takes.splice(this.#takes.indexOf(take), 1);
    take.ended.resolve();
    this.schedule();
  }

  #received({ cursor, max }: Take, reply: QueueReply<"take">): void {
    this.#ahead = undefined;
    // An earlier reply was lost. The next take gets those jobs again, and these after them.
    if (cursor !== this.#cursor) return;
    const isPredictable = this.#takes.length === 1 || reply.cursor === cursor + max;
    if (reply.ahead !== undefined && isPredictable) {
      const slots = this.#owner.freeSlots() + this.#jobs.size;
      this.#ahead = Math.min(reply.ahead, Math.max(1, Math.ceil(slots / 2)));
    }
    this.#start(reply);
  }

  /** Queues the settlement of a run. A job that cannot park is still held, and fails instead. */
  #conclude(settlement: Settlement): void {
    const reject = (error: ClusterError): void => {
      this.report(error);
      if (settlement.action !== "park" || error.code === "NOT_HELD") return;
      const action = error.code === "TOO_LARGE" ? "dead" : "fail";
      this.#conclude({ token: settlement.token, action, error: error.message });
    };
    this.#pending.push({ settlement, reject });
  }

  #start({ jobs: deliveries, cursor, runTimeoutMs }: QueueReply<"take">): void {
    const { clock } = this.requester;
    this.#cursor = cursor;
    this.checkLease();
    if (deliveries.length === 0 || this.#taking.signal.aborted) return;
    const deadline = clock.now() + runTimeoutMs;
    const running = new Set(deliveries.map((delivery) => new HeldJob(this, delivery, deadline)));
    const timeout = clock.setTimer(runTimeoutMs, () => {
      const reason = new ClusterError("TIMEOUT", `The job ran longer than ${runTimeoutMs} ms`);
      for (const job of running) job.abort(reason);
    });
    this.#timeouts.add(timeout);
    for (const job of running) {
      this.#jobs.set(job.token, job);
      void this.#owner.run(job).then((settlement) => {
        this.#jobs.delete(job.token);
        running.delete(job);
        if (running.size === 0 && this.#timeouts.delete(timeout)) timeout.cancel();
        if (settlement !== undefined) this.#conclude(settlement);
        this.schedule();
      });
    }
  }

  /** Continues after a loss: if the cluster was merely down, jobs stay held until they stop. */
  async #sendHeartbeats(): Promise<void> {
    const { queue, requester, requester: { clock } } = this;
    const { signal } = this.#over;
    const everyMs = Math.min(HEARTBEAT_MS, (this.#leaseMs - LEASE_STEP_MS) / 3);
    while (true) {
      await sleep(clock, everyMs, signal);
      const askedAt = clock.now();
      try {
        const { cancelled, appends } = await requester.send({
          op: "heartbeat",
          queue,
          consumer: this.#consumer,
        }, { signal });
        if (signal.aborted) return;
        this.#renewed(askedAt);
        this.appends ||= appends === true;
        for (const token of cancelled) {
          this.#jobs.get(token)?.abort(new ClusterError("CANCELLED", "The job was cancelled"));
        }
      } catch (error) {
        if (signal.aborted) return;
        this.#failed(error as ClusterError);
        if (!(error as ClusterError).retryable) return;
      }
    }
  }

  /** The lease counts from the request, so it ends here before it ends in the cluster. */
  #renewed(askedAt: Millis): void {
    const { clock } = this.requester;
    this.#heldUntil = askedAt + this.#leaseMs - LEASE_STEP_MS;
    this.#expiry?.cancel();
    this.#expiry = clock.setTimer(Math.max(0, this.#heldUntil - clock.now()), () => this.#lose());
  }

  #lose(): void {
    this.retire(
      new ClusterError(
        "LEASE_NOT_FOUND",
        `No heartbeat was confirmed within the lease of ${this.#leaseMs} ms`,
      ),
    );
  }

  #failed(error: ClusterError): void {
    if (error.retryable) this.#owner.report(error);
    else this.retire(error);
  }
}

function confirm(batch: readonly Pending[], refused: Refusals): void {
  // Looking a token up interns it, which is costly beside a short job.
  const hasRefusals = Object.keys(refused).length > 0;
  for (const { settlement, resolve, reject } of batch) {
    const error = hasRefusals ? refused[settlement.token] : undefined;
    if (error === undefined || isAlreadySettled(error)) resolve?.();
    else reject(ClusterError.from(error));
  }
}
