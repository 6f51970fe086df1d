import {
  type Clock,
  ClusterError,
  isInDoubt,
  listing,
  type Millis,
  onAbort,
  OUTCOME_UNKNOWN,
  retry,
} from "../../../base/core/mod.ts";
import { MasterRole } from "../../../base/part/mod.ts";
import { Doubt } from "../../../cluster/state/mod.ts";
import { queueProblem, scheduleProblem } from "../authorization.ts";
import type { ExternalContext, ExternalEngine } from "../external_engine.ts";
import {
  DEFAULT_QUEUE_OPTIONS,
  type JobInfo,
  type JobPage,
  type JobTimeline,
  keepsIdsByDefault,
  QUEUE_OPERATIONS,
  type QueueCaller,
  type QueueInfo,
  type QueueReply,
  type QueueRequest,
  REQUEST_WINDOW_MS,
  type ScheduleInfo,
  waitOf,
} from "../protocol/mod.ts";
import { notHeld, queueNotFound, scheduleNotFound } from "../table/mod.ts";
import { timetableOf } from "../timetable.ts";
import type { Database } from "./database.ts";
import {
  deliveriesOf,
  encodeSettlements,
  parseToken,
  refusalsOf,
  type SettleReply,
  type TakeReply,
} from "./deliveries.ts";
import { Housekeeping } from "./housekeeping.ts";
import { Migration } from "./migration.ts";
import { type Bindings, coveringPatterns, routeTopics } from "./publications.ts";
import { encodeJobs, encodePuts, enqueuedJob, Puts, requestKey } from "./puts.ts";
import {
  checkOptions,
  jobInfo,
  notAtomic,
  queueInfo,
  type QueueRow,
  scheduleInfo,
  type ScheduleRow,
} from "./views.ts";
import { THROTTLE_MS, Wakeups } from "./wakeups.ts";
import { encodeIds, encodeRerun, record, sendSignal, trimAttempts } from "./workflows.ts";

/** The first and the longest pause before a request is tried again. */
const RETRY = { pauseMs: 20, longestPauseMs: 250 };
/** The part of a caller's time that a poll leaves for its last look and its reply. */
const REPLY_MS = 500;

/** What each try of one request uses. */
interface Attempt {
  readonly caller: QueueCaller;
  readonly giveUpAt: Millis;
  /** Calls the database with the request's fields, and these. */
  call<Reply>(fields?: object, lines?: string[]): Promise<Reply>;
  /** How much longer it may wait for something to happen. */
  waitMs(): Millis;
}

/** Queues in PostgreSQL. Any member executes a request; the master does the background work. */
export class PostgresQueues implements ExternalEngine {
  readonly #database: Database;
  readonly #clock: Clock;
  readonly #stopped = new AbortController();
  readonly #puts: Puts;
  readonly #wakeups: Wakeups;
  readonly #migration: Migration;
  readonly #context: ExternalContext;
  readonly #housekeeping: MasterRole<Housekeeping | undefined>;

  /** Closes the database when it stops. */
  constructor(database: Database, context: ExternalContext) {
    const { node, consensus } = context;
    this.#database = database;
    this.#clock = node.ports.clock;
    this.#context = context;
    this.#puts = new Puts(database, this.#clock);
    this.#wakeups = new Wakeups(database, this.#clock, node.id, this.#stopped.signal);
    this.#migration = new Migration(database, context);
    // Nothing would start it later, so it starts even while the master's lease in etcd is overdue.
    const announced = { isLeading: false, leader: undefined, onLeading: consensus.onLeading };
    this.#housekeeping = new MasterRole(announced, async (over) => {
      let started: Housekeeping | undefined;
      onAbort(over, () => started?.stop());
      await context.hold.whenOver(over, () => {
        started = new Housekeeping(database, this.#wakeups, context);
      });
      return started;
    });
    consensus.onLeading.subscribe((isLeading) => {
      announced.isLeading = isLeading;
      if (this.#housekeeping.isDue) void this.#housekeeping.begin();
    });
  }

  /** Connects ahead of the first request, once the cluster is known not to be held. */
  connect(): void {
    const { node, hold, learnBindings } = this.#context;
    void hold.whenOver(this.#stopped.signal, () => {
      this.#database.connect().then(learnBindings, ({ code, message }: ClusterError) => {
        if (node.phase === "member") node.events.emit({ event: "warning", code, message });
      });
    });
  }

  execute<Request extends QueueRequest>(
    request: Request,
    caller: QueueCaller,
  ): Promise<QueueReply<Request["op"]>> {
    const clock = this.#clock;
    const database = this.#database;
    const timeoutMs = Math.min(caller.timeoutMs, REQUEST_WINDOW_MS / 2);
    const giveUpAt = clock.now() + timeoutMs;
    const waitUntil = Math.min(clock.now() + waitOf(request), giveUpAt - REPLY_MS);
    const signals = [caller.signal, this.#stopped.signal];
    const { principal } = caller;
    const requestId = "requestId" in request ? requestKey(request.requestId, caller) : undefined;
    const attempt: Attempt = {
      caller,
      giveUpAt,
      call: (fields, lines = []) =>
        database.call(request.op, {
          ...request,
          ...encodeIds(request),
          principal,
          requestId,
          ...fields,
        }, {
          lines,
          giveUpAt,
        }),
      waitMs: () => signals.some((signal) => signal?.aborted) ? 0 : waitUntil - clock.now(),
    };
    const doubt = new Doubt();
    const shouldRetry = (error: unknown): boolean =>
      error instanceof ClusterError && error.retryable;
    let failure: Error | undefined;
    const once = (): Promise<unknown> =>
      this.#executeOnce(request, attempt).catch((error) => {
        failure = error;
        doubt.isUnknown ||= isInDoubt(error);
        throw error;
      });
    return new Promise((resolve, reject) => {
      const timer = clock.setTimer(timeoutMs, () => {
        const cause = failure === undefined ? "" : `; last error: ${failure.message}`;
        reject(database.error("TIMEOUT", `no answer in time${cause}`, OUTCOME_UNKNOWN.details));
      });
      retry(clock, once, { ...RETRY, deadline: giveUpAt, signals, shouldRetry }).then((reply) => {
        if (QUEUE_OPERATIONS[request.op].wakes && "queue" in request) {
          this.#wakeups.changed(request.queue);
        }
        resolve(reply as never);
      }, async (error) => reject(doubt.explain(await this.#reword(error, request))))
        .finally(() => {
          timer.cancel();
          this.#puts.end(attempt);
        });
    });
  }

  isUp(): boolean | undefined {
    return this.#housekeeping.current?.isUp;
  }

  overview(): QueueInfo[] {
    return this.#housekeeping.current?.queues ?? [];
  }

  schedules(): ScheduleInfo[] {
    return this.#housekeeping.current?.schedules ?? [];
  }

  stop(): Promise<void> {
    this.#stopped.abort();
    this.#housekeeping.stop();
    return this.#database.close();
  }

  async #executeOnce(request: QueueRequest, attempt: Attempt): Promise<unknown> {
    const { call, caller } = attempt;
    const { hold, allows } = this.#context;
    if (!hold.isOver && !caller.isResuming) {
      await hold.check("Queues in PostgreSQL are unavailable");
    }
    switch (request.op) {
      case "put":
        return await this.#puts.attempt(request, attempt);
      case "publish":
        return await this.#publish(request, attempt);
      case "take":
        return await this.#take(request, attempt);
      case "settle": {
        const reply = await call<SettleReply>({ settle: encodeSettlements(request.settle) });
        return { refused: refusalsOf(request.settle, reply) };
      }
      case "complete":
        if (request.error !== undefined) throw notAtomic('"error" in "complete"');
        return await this.#complete(request, attempt);
      case "save":
        return await call({
          ...parseToken(request.token),
          checkpoint: JSON.stringify(request.checkpoint),
          progress: JSON.stringify(request.progress),
        });
      case "open":
      case "heartbeat":
        return { ...await call<object>(), workflows: true };
      case "record":
        return { refused: await record(request.writes, call) };
      case "spawn": {
        const { puts, lines } = encodePuts(request.jobs, caller);
        const name = JSON.stringify(request.name);
        const reply = await call(
          { ...parseToken(request.token), name, puts, jobs: undefined },
          lines,
        );
        for (const { queue } of puts) this.#wakeups.changed(queue);
        return reply;
      }
      case "signal":
        return await sendSignal(request, caller, call);
      case "rerun": {
        if (request.from === undefined) return await call();
        const { checkpoint } = await this.#database.call<{ checkpoint?: string }>(
          "job",
          { queue: request.queue, ...encodeIds(request) },
          { giveUpAt: attempt.giveUpAt },
        );
        return await call(encodeRerun(request.from, checkpoint));
      }
      case "timeline":
        return trimAttempts(await call<JobTimeline>());
      case "result":
        return await this.#result(request, attempt);
      case "job":
        return jobInfo(await call());
      case "peek": {
        const { jobs, next } = await call<JobPage>();
        return { jobs: jobs.map(jobInfo), next };
      }
      case "move":
        return await call().finally(() => this.#wakeups.changed(request.to));
      case "create": {
        checkOptions(request.queue, request.options);
        // New jobs must not overtake those that have yet to be migrated.
        const old = await this.#migration.pending(request.queue, caller);
        const defaults = old?.options ??
          { ...DEFAULT_QUEUE_OPTIONS, ...keepsIdsByDefault(request.options) && { keepIds: true } };
        checkOptions(request.queue, defaults);
        return queueInfo(await call({ defaults, importing: old && true }));
      }
      case "alter":
        checkOptions(request.queue, request.options);
        return queueInfo(await call());
      case "pause":
      case "resume":
      case "show":
        return queueInfo(await call());
      case "list": {
        // The stored problems are the original cluster's until housekeeping has run.
        const queues = (await call<QueueRow[]>()).map((row) =>
          caller.isResuming
            ? {
              ...row,
              problem: queueProblem(allows, row.definer, row.name, row.options.to) ?? null,
            }
            : row
        ).map(queueInfo);
        return listing("queues", queues, ({ name }) => name, request.after);
      }
      case "migrate":
        return await this.#migration.next(caller);
      case "schedule-set": {
        const { body, missed = "once", overlap = "skip", ...options } = request.options;
        const next = await this.#nextRun(options);
        if (next === null) {
          const message = `The cron expression "${options.cron}" never occurs`;
          throw new ClusterError("BAD_REQUEST", message);
        }
        const fields = { options: { ...options, missed, overlap }, body: JSON.stringify(body) };
        const unmigrated = await this.#migration.pendingSchedule(request.name, caller);
        return scheduleInfo(await call({ ...fields, next, unmigrated }));
      }
      case "schedule-resume": {
        const row = await this.#database.call<ScheduleRow>("schedule-show", request);
        const next = await this.#nextRun(row.options);
        return scheduleInfo(await call({ revision: row.revision, next }));
      }
      case "schedule-show":
      case "schedule-pause":
        return scheduleInfo(await call());
      case "schedule-list": {
        const schedules = (await call<ScheduleRow[]>()).map((row) =>
          caller.isResuming
            ? { ...row, problem: scheduleProblem(allows, row.definer, row.options.queue) ?? null }
            : row
        ).map(scheduleInfo);
        return listing("schedules", schedules, ({ name }) => name, request.after);
      }
      case "schedule-run": {
        const { id, queue } = await call<{ id: string; queue: string }>();
        this.#wakeups.changed(queue);
        return enqueuedJob(id);
      }
      default:
        return await call();
    }
  }

  async #publish(
    { events }: QueueRequest<"publish">,
    { call, caller }: Attempt,
  ): Promise<QueueReply<"publish">> {
    // In this order, a queue that is being migrated is in at least one of them.
    const bindings: Bindings = {
      unmigrated: await this.#migration.pendingTopics(caller),
      bound: await this.#database.call("bindings"),
    };
    if (events.length === 0) return { jobs: 0, topics: coveringPatterns(bindings) };
    const { lines } = encodeJobs(events.map((body) => ({ body })), caller);
    const routes = routeTopics(events.map(({ topic }) => topic), lines, bindings);
    if (routes.size === 0) return { jobs: 0 };
    const jobs = await call<number>(
      { events: undefined, routes: Object.fromEntries(routes) },
      lines,
    );
    for (const queue of routes.keys()) this.#wakeups.changed(queue);
    return { jobs };
  }

  async #take(request: QueueRequest<"take">, attempt: Attempt): Promise<QueueReply<"take">> {
    const { queue, consumer, settle = [] } = request;
    const { signal } = attempt.caller;
    const fields = { settle: encodeSettlements(settle), member: JSON.stringify(request.member) };
    const wait = this.#wakeups.forJobs(queue);
    let isDrained = false;
    try {
      while (true) {
        const taken = await attempt.call<TakeReply>(fields);
        const [, reply] = taken;
        const { cursor, runTimeoutMs, dueInMs } = reply;
        if (settle.length > 0 || reply.hasAdvanced) this.#wakeups.changed(queue);
        const waitMs = settle.length > 0 || cursor !== request.cursor ? 0 : attempt.waitMs();
        if (waitMs > 0) {
          const dueMs = Math.max(THROTTLE_MS, dueInMs ?? Infinity);
          await wait.next(Math.min(waitMs, dueMs), reply.isDrained, signal);
          if (attempt.waitMs() > 0) continue;
        } else isDrained = reply.isDrained;
        const refused = refusalsOf(settle, reply.refusals);
        return { jobs: deliveriesOf(consumer, taken), cursor, runTimeoutMs, refused };
      }
    } finally {
      wait.end(isDrained);
    }
  }

  async #complete(
    { token, result = null, then }: QueueRequest<"complete">,
    { call, caller }: Attempt,
  ): Promise<QueueReply<"complete">> {
    const { jobs = [] } = then;
    if (then.if?.length || then.keys?.length) throw notAtomic('"if" and "keys" in "then"');
    const { puts, lines } = encodePuts(jobs, caller);
    const settle = encodeSettlements([{ token, action: "done", result }]);
    const fields = { ...parseToken(token), settle, puts, then: undefined, result: undefined };
    const ids = await call<Record<string, string[]> | null>(fields, lines);
    if (ids === null) throw ClusterError.from(notHeld(token, true).error);
    for (const { queue } of puts) this.#wakeups.changed(queue);
    return { jobs: jobs.map(({ queue }) => enqueuedJob(ids[queue]?.shift() as string)) };
  }

  async #result({ queue }: QueueRequest<"result">, attempt: Attempt): Promise<JobInfo> {
    let job = jobInfo(await attempt.call());
    while (true) {
      const waitMs = attempt.waitMs();
      if (waitMs <= 0 || ["done", "dead", "cancelled"].includes(job.state)) return job;
      await this.#wakeups.forEnd(queue, job.id, waitMs, attempt.caller.signal);
      // A producer's id may name another job by now.
      job = jobInfo(await attempt.call({ id: job.id }));
    }
  }

  async #nextRun(options: ScheduleRow["options"]): Promise<Millis | null> {
    const now = await this.#database.call<Millis>("now");
    return (await timetableOf(options, now))(now);
  }

  /** Gives the database's refusals the wording that the embedded engine has for them. */
  async #reword(error: unknown, request: QueueRequest): Promise<unknown> {
    if (!(error instanceof ClusterError)) return error;
    const { code, details: { name, settled } = {} } = error;
    if (code === "NOT_HELD" && "token" in request) {
      return ClusterError.from(notHeld(request.token, settled === true).error);
    }
    const isQueue = code === "QUEUE_NOT_FOUND";
    if (typeof name !== "string" || (!isQueue && code !== "SCHEDULE_NOT_FOUND")) return error;
    const known = await this.#database.call<string[]>(isQueue ? "queue-names" : "schedule-names")
      .catch(() => []);
    return ClusterError.from((isQueue ? queueNotFound : scheduleNotFound)(name, known).error);
  }
}
