import {
  type CarriedPaths,
  ClusterError,
  isInDoubt,
  loadFailure,
  type Millis,
  retry,
  Signal,
} from "../../../base/core/mod.ts";
import { MasterRole } from "../../../base/part/mod.ts";
import type { ServedCall, SystemServices } from "../../../base/rpc/mod.ts";
import { Doubt, type LeaderCalls } from "../../../cluster/state/mod.ts";
import { callerOf } from "../authorization.ts";
import {
  afterLostAttempt,
  hasWorkflowOptions,
  isUrgent,
  type JobOptions,
  type QueueCaller,
  type QueueEngine,
  type QueueInfo,
  type QueueReply,
  type QueueRequest,
  queuesNamedBy,
  REQUEST_WINDOW_MS,
  type ScheduleInfo,
  waitOf,
} from "../protocol/mod.ts";
import { type SentJob, type Stamp, WORKFLOWS_GATE } from "../table/mod.ts";
import type * as MasterCode from "./master.ts";
import type { EngineContext, MasterTerm } from "./master_term.ts";
import { CLOCK, QUEUE_MASTER } from "./services.ts";

/** Characters of a forwarded principal or trace context: each job stores both. */
const ORIGIN_CHARACTERS = 64;
/** The pause before a request is sent again: an election takes tens of milliseconds. */
const RETRY_MS = 20;
/** A member passes large deliveries on without parsing them. */
const CARRIED_DELIVERIES: CarriedPaths = ["body.jobs[]"];

/** Queues in the cluster's own Raft log. Any member takes a request; the master executes it. */
export class EmbeddedQueues implements QueueEngine {
  /** What members ask of each other. */
  readonly services: SystemServices;
  /** This node manages the queues until `signal` is aborted; `queues` lists their definitions. */
  readonly onTerm: Signal<
    [queues: () => Pick<QueueInfo, "name" | "options">[], signal: AbortSignal]
  > = new Signal();
  readonly #context: EngineContext;
  readonly #leaderCalls: LeaderCalls;
  readonly #stopped = new AbortController();
  /** Aborted when the master or the path to it changes: requests in flight may get no answer. */
  #sameMaster = new AbortController();
  readonly #term: MasterRole<MasterTerm>;
  /** Set before the first term begins. */
  #code!: typeof MasterCode;
  #migrate: ((term: MasterTerm) => Promise<unknown>) | undefined;

  /** Costs nothing until queues are used. */
  constructor(context: EngineContext, leaderCalls: LeaderCalls) {
    const { consensus, table, node: { ports: { clock } } } = context;
    this.#context = context;
    this.#leaderCalls = leaderCalls;
    this.services = {
      ...CLOCK.offer(() => clock.wallTime()),
      ...QUEUE_MASTER.offer(({ request, principal, replyQueues, traceparent }, call: ServedCall) =>
        this.#executeHere(request, {
          ...callerOf(request, call, clock),
          principal: principal?.slice(0, ORIGIN_CHARACTERS),
          replyQueues,
          traceparent: traceparent?.slice(0, ORIGIN_CHARACTERS),
        })
      ),
    };
    this.#term = new MasterRole(consensus, (over) => this.#openTerm(over));
    consensus.onApplied.subscribe(() => {
      if (!this.#term.isDue) return;
      if (table.copy.catalog.record.epochs.length > 0) this.#term.begin().catch(() => {});
    });
    const resend = (): void => {
      this.#sameMaster.abort();
      this.#sameMaster = new AbortController();
    };
    leaderCalls.onDetour?.subscribe(resend);
    consensus.onChange.subscribe(({ leader }, previous) => {
      if (leader !== undefined && leader !== previous.leader) resend();
    });
  }

  async execute<Request extends QueueRequest>(
    request: Request,
    caller: QueueCaller,
  ): Promise<QueueReply<Request["op"]>> {
    const { consensus, log, node: { ports: { clock } } } = this.#context;
    const giveUpAt = clock.now() + Math.min(caller.timeoutMs, REQUEST_WINDOW_MS / 2);
    const doubt = new Doubt();
    const send = (timeoutMs: Millis): Promise<unknown> =>
      consensus.isLeading
        ? this.#executeHere(request, { ...caller, timeoutMs })
        : this.#forward(request, caller, timeoutMs);
    const attempt = (): Promise<unknown> => {
      const timeoutMs = Math.max(1, Math.ceil(giveUpAt - clock.now()));
      return isUrgent(request) ? send(timeoutMs) : log.window.run(send, timeoutMs, caller.signal);
    };
    const shouldRetry = (error: unknown): boolean => {
      doubt.isUnknown ||= isInDoubt(error);
      return error instanceof ClusterError && error.retryable;
    };
    const signals = [caller.signal, this.#stopped.signal];
    try {
      const options = {
        pauseMs: RETRY_MS,
        longestPauseMs: 5 * RETRY_MS,
        deadline: giveUpAt,
        signals,
        shouldRetry,
      };
      const reply = await retry(clock, attempt, options) as QueueReply<Request["op"]>;
      return doubt.isUnknown ? afterLostAttempt(request, reply) : reply;
    } catch (error) {
      throw doubt.explain(error);
    }
  }

  /** All queues if this node is the master, without consulting anyone; otherwise none. */
  overview(): QueueInfo[] {
    const term = this.#term.current;
    return term === undefined
      ? []
      : Array.from(term.catalog.queues.values(), (queue) => this.#code.describeQueue(term, queue));
  }

  /** All schedules, likewise. */
  schedules(): ScheduleInfo[] {
    const term = this.#term.current;
    return term === undefined
      ? []
      : Array.from(term.catalog.schedules.values(), (each) =>
        this.#code.scheduleInfo(each, this.#context.allows));
  }

  /**
   * On the master: the stamp for job operations in another table's command, once there is room for
   * `bytes` more.
   */
  async admit(jobs: readonly JobOptions[], bytes: number): Promise<Stamp> {
    if (this.#migrate !== undefined) {
      throw new ClusterError(
        "NOT_SUPPORTED",
        "Jobs in PostgreSQL (--queues) cannot be part of a distributed transaction",
      );
    }
    const term = this.#term.current ?? await this.#term.begin();
    if (bytes > 0) await term.space.awaitRoom(bytes, term.signal);
    if (jobs.some(hasWorkflowOptions)) await this.#context.log.enable(WORKFLOWS_GATE);
    term.check();
    const stamp = term.clocks.stamp();
    // These jobs are not ours to change, as `withSafeDelays` would.
    const isDelayed = jobs.some(({ delayMs }) => this.#code.isLongDelay(delayMs));
    return { ...stamp, now: isDelayed ? stamp.trustedAt ?? stamp.now : stamp.now };
  }

  /** On the master: adds `replyQueues` to a transaction's jobs for queues with `replies`. */
  withRights(jobs: readonly SentJob[], owner: string | undefined): Promise<SentJob[]> {
    const { table, mayEnqueue } = this.#context;
    // Checking a right may call every member, and most jobs of a transaction need the same right.
    const asked = new Map<string, Promise<boolean>>();
    const askOnce = (sender: string, name: string): Promise<boolean> => {
      const key = JSON.stringify([sender, name]);
      const answer = asked.get(key) ?? mayEnqueue(sender, name);
      asked.set(key, answer);
      return answer;
    };
    return Promise.all(jobs.map(async (job) => {
      const { by = owner, queue = "", body } = job;
      if (!by || !table.copy.catalog.queues.get(queue)?.record.options.replies) return job;
      const named = queuesNamedBy(body);
      const answers = await Promise.all(named.map((name) => askOnce(by, name)));
      return { ...job, replyQueues: named.filter((_, index) => answers[index]) };
    }));
  }

  /** Another engine has taken over: schedules stop, and `migrate` moves a batch on the master. */
  retire(migrate: (term: MasterTerm) => Promise<unknown>): void {
    this.#migrate = migrate;
  }

  /** Imports the code that a master needs. */
  preload(): Promise<unknown> {
    return import("./master.ts");
  }

  /** Ends all waiting and background work. */
  stop(): void {
    this.#stopped.abort();
    this.#term.stop();
  }

  async #forward(request: QueueRequest, caller: QueueCaller, timeoutMs: Millis): Promise<unknown> {
    const { principal, replyQueues, traceparent } = caller;
    const carried = request.op === "take" ? CARRIED_DELIVERIES : undefined;
    const sameMaster = this.#sameMaster.signal;
    const signal = caller.signal === undefined
      ? sameMaster
      : AbortSignal.any([caller.signal, sameMaster]);
    try {
      return await QUEUE_MASTER.call(
        { request, principal, replyQueues, traceparent, waitMs: waitOf(request) },
        (service, body) => this.#leaderCalls.call(service, body, timeoutMs, signal, false, carried),
      );
    } catch (error) {
      if (!sameMaster.aborted || !(error instanceof ClusterError) || error.code !== "CANCELLED") {
        throw error;
      }
      const details = error.details ?? {};
      throw new ClusterError("UNREACHABLE", "The master changed before it answered", { details });
    }
  }

  async #executeHere(request: QueueRequest, caller: QueueCaller): Promise<unknown> {
    const term = this.#term.current ?? await this.#term.begin();
    if (request.op === "migrate" && this.#migrate !== undefined) return await this.#migrate(term);
    return await this.#code.executeOnMaster(term, request, caller);
  }

  async #openTerm(signal: AbortSignal): Promise<MasterTerm> {
    const { Housekeeping, MasterTerm } = this.#code = await import("./master.ts").catch((cause) => {
      // A master that stayed would silently run no schedules.
      const error = loadFailure("queues", cause);
      this.#context.node.fail(error);
      throw error;
    });
    await this.#context.table.read();
    const term = new MasterTerm(this.#context, signal);
    await term.clocks.sample();
    term.check();
    new Housekeeping(term, this.#migrate === undefined);
    this.onTerm.emit(
      () => Array.from(term.catalog.queues.values(), ({ record }) => record),
      signal,
    );
    return term;
  }
}
