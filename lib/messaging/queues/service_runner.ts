import {
  CALL_TIMEOUT_MAX_MS,
  ClusterError,
  type Json,
  type Millis,
  onAbort,
} from "../../base/core/mod.ts";
import type { NodeContext } from "../../base/part/mod.ts";
import {
  type FollowForward,
  Forward,
  IncomingCall,
  type Rpc,
  ServedCall,
  type ServiceRegistry,
} from "../../base/rpc/mod.ts";
import { type HeldJob, Unstorable } from "./client/mod.ts";
import {
  type CallService,
  type JobReplies,
  type TransactionPuts,
  wantsReplies,
} from "./replies/mod.ts";

/** Jobs at once for an in-process handler that has no concurrency limit. */
const UNBOUNDED_SLOTS = 16;
/** The share of a service's slots that jobs leave free while it also gets direct calls. */
const DIRECT_SHARE = 1 / 4;
/** How long that share stays reserved after a direct call was seen. */
const DIRECT_MEMORY_MS = 60_000;
/** The delay of a job that no worker could start, so that it does not spin. */
const UNSTARTED_DELAY_MS = 250;

/**
 * Runs a call of `service` in a transaction. Two-phase commit marks the job done with its result;
 * after a one-phase commit, the result is returned.
 */
export type TransactJob = (
  job: HeldJob,
  service: string,
  call: (tx: string, puts?: TransactionPuts) => Promise<Json | void>,
) => Promise<Json | void>;

/** Runs jobs, from any number of queues, as calls of one service of this member. */
export class ServiceRunner {
  /** The service's name. */
  readonly service: string;
  readonly #node: NodeContext;
  readonly #registry: ServiceRegistry;
  readonly #follow: FollowForward;
  readonly #transact: TransactJob;
  readonly #replies: JobReplies;
  /** The jobs that run or wait here; each promise resolves when its job has ended. */
  readonly #jobs = new Map<HeldJob, Promise<void>>();
  /** Resolves when the last suspect has ended. */
  #suspect: Promise<void> | undefined;
  #arrivals = 0;
  #directUntil: Millis = -Infinity;

  /** Runs nothing yet. */
  constructor(
    node: NodeContext,
    { registry, calls }: Rpc,
    service: string,
    transact: TransactJob,
    replies: JobReplies,
  ) {
    this.#replies = replies;
    this.#transact = transact;
    this.service = service;
    this.#node = node;
    this.#registry = registry;
    this.#follow = calls.followForward as FollowForward;
  }

  /**
   * How many jobs of one queue may be here at once. They wait in the same line as direct calls, so
   * neither starves the other.
   */
  slots(): number {
    const now = this.#node.ports.clock.now();
    const slots = this.#registry.slotsOf(this.service) ?? UNBOUNDED_SLOTS;
    if (this.#registry.loadOf(this.service) > this.#jobs.size) {
      this.#directUntil = now + DIRECT_MEMORY_MS;
    }
    return slots > 1 && now < this.#directUntil ? Math.floor(slots * (1 - DIRECT_SHARE)) : slots;
  }

  /** Runs a job. A suspect has the service to itself, also against other queues. */
  async run(job: HeldJob): Promise<Json | void> {
    const ended = Promise.withResolvers<void>();
    const turn = job.suspect ? Promise.all(this.#jobs.values()) : this.#suspect;
    const cameAlone = this.#jobs.size === 0;
    const arrival = ++this.#arrivals;
    const call = new IncomingCall(0, this.service, 0, job.deadline - this.#node.ports.clock.now());
    this.#jobs.set(job, ended.promise);
    if (job.suspect) this.#suspect = ended.promise;
    try {
      await turn;
      job.signal.throwIfAborted();
      if (wantsReplies(job)) {
        return await this.#replies.run(
          job,
          (request) => this.#call(job, call, request),
          (work) => this.#transact(job, this.service, work),
        );
      }
      if (!job.transactional && !job.onePhase) return await this.#call(job, call);
      return await this.#transact(job, this.service, async (tx) => {
        const result = await this.#call(job, call, { tx });
        job.doneWith(result);
        return result;
      });
    } catch (error) {
      const code = error instanceof ClusterError ? error.code : undefined;
      // A setting that rules out transactions, or a sender without a right, must show as a failure.
      if (call.isUnstarted && code !== "NOT_SUPPORTED" && !(code === "FORBIDDEN" && job.replies)) {
        return await job.release({ delayMs: UNSTARTED_DELAY_MS });
      }
      if (isInvalidReply(error, this.service)) {
        throw new Unstorable("result", error);
      }
      if (job.signal.aborted || code !== "WORKER_LOST") throw error;
      if ((error as ClusterError).details?.["stopped"] === true) return await job.release();
      const isAlone = job.suspect || (cameAlone && arrival === this.#arrivals);
      const { message } = error as ClusterError;
      return await job.settle({
        token: job.token,
        action: "crash",
        error: message,
        ...!isAlone && { alone: false },
      });
    } finally {
      this.#jobs.delete(job);
      ended.resolve();
    }
  }

  async #call(
    job: HeldJob,
    call: IncomingCall,
    { body = job.body, meta, tx }: Parameters<CallService>[0] = {},
  ): Promise<Json | void> {
    const { id, ports: { clock } } = this.#node;
    const { signal } = job;
    const context = new ServedCall(
      this.service,
      id,
      job.deadline,
      body,
      job.id,
      this.#registry.chooser,
    );
    context.principal = job.principal;
    context.traceparent = job.traceparent;
    context.waitsForHandler = true;
    context.tx = tx;
    context.meta = meta;
    call.context = context;
    const stopListening = onAbort(signal, () => context.abandon(signal.reason));
    try {
      const serving = this.#registry.serve(body, context, call);
      call.begin();
      const result = await serving;
      call.end(clock);
      if (!(result instanceof Forward)) return result;
      const { service, principal, trace, traceparent } = context;
      const request = { service, body, signal, principal, trace, traceparent };
      // A job may have more time than a call can carry.
      const deadline = Math.min(job.deadline, clock.now() + CALL_TIMEOUT_MAX_MS);
      return await this.#follow(request, result, deadline);
    } catch (error) {
      call.end(clock, error instanceof ClusterError ? error.code : "HANDLER_FAILED");
      throw error;
    } finally {
      stopListening();
    }
  }
}

/** Whether the handler of `service` returned what its worker could not send. */
function isInvalidReply(error: unknown, service: string): error is ClusterError {
  const named = error instanceof ClusterError ? error.details?.["invalidReply"] : undefined;
  // A worker may know `greet@v2` as `greet`.
  return named === service || named === service.replace(/@[^@]+$/, "");
}
