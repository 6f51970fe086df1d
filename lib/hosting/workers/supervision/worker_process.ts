import { CALL_TIMEOUT_MAX_MS, type Millis, type ProgramEnd } from "../../../base/core/mod.ts";
import type { Context } from "./context.ts";
import type {
  CallNumber,
  SupervisedWorker,
  SupervisionOptions,
  WorkerNumber,
} from "./interface.ts";
import type { DirectPause } from "./direct_pause.ts";
import { HealthChecks } from "./health_checks.ts";
import {
  CALLS_AHEAD,
  DEVELOPMENT_CHECK_MS,
  FAILED_START_MS,
  HEALTHY_MS,
  INPUT_END_MS,
  LAST_WORD_MS,
  RECALL_MS,
  SILENT_READY_MS,
  SLOW_FILTER_MS,
  SLOWEST_CALL_KEPT_PERCENT,
} from "./limits.ts";
import { RunningCalls } from "./running_calls.ts";
import { Silence } from "./silence.ts";
import { silentStart, unhealthyStart } from "./start_failures.ts";

/** The escalating steps for stopping a worker. */
export const LADDER = ["drain", "end-input", "TERM", "KILL"] as const;

/** One process of a program, from its start to its end. */
export class WorkerProcess {
  readonly id: WorkerNumber;
  /** The number that users see. */
  readonly number: number;
  /** Restarts of its slot after crashes. */
  readonly restarts: number;
  readonly calls: RunningCalls;
  /** Calls that run in capacity which their transaction already holds. */
  readonly pinned = new Set<CallNumber>();
  readonly silence = new Silence();
  readonly #context: Context;
  readonly #checks: HealthChecks | undefined;
  /** Set while it is ready, but fails a `healthcheck` that is not enforced. */
  #unhealthy: { readonly since: Millis; readonly reason: string } | undefined;
  /** Whether the proxy, or a client with a ticket, may have requests in flight to it. */
  hasRequests: boolean;
  /** The mean number of its direct calls in flight, as last reported. */
  directLoad = 0;
  /** Set if it can pause its direct calls. */
  pause: DirectPause | undefined;
  pid: number | null = null;
  concurrency: number;
  /** The services that it serves, unless that is all of its program's. */
  services: ReadonlySet<string> | undefined;
  /** See the input `ready`. */
  takesAhead = false;
  /** Whether all its calls are plain and short, as far as is known. */
  isQuick = false;
  /** When it last answered a call, or got one with a slot free. */
  #advancedAt: Millis = -Infinity;
  /** Whether it was given no call since the last recall. */
  #isRecalled = false;
  /** Calls that it answered. */
  answered = 0;
  /** The sequence number of its latest call; the highest marks the most recently used worker. */
  lastUsed = 0;
  /** When one of its calls was abandoned; `Infinity` once it has answered. */
  abandonedAt: Millis = Infinity;
  /** The duration of its slowest recent call. */
  #slowestMs: Millis = 0;
  /** Why it is being stopped, if that is its own fault. */
  fault: string | undefined;
  #state: "starting" | "ready" | "draining" | "stopping" = "starting";
  #since: Millis;
  /** When its process started; `Infinity` while that is prepared, as by seeding its volume. */
  #spawnedAt: Millis = Infinity;
  #startDeadline: Millis;
  #readySince: Millis = Infinity;
  #wasHealthy = false;
  /** When it was first found overdue; `Infinity` while it is not. */
  #doubtedAt: Millis = Infinity;
  /** Its current step in `LADDER`. */
  #step: LadderStep | undefined;
  #stepAt: Millis = Infinity;
  /** Whether it has sent `finishMs`. */
  #finishes = false;
  /** Whether it has, and had answered all its calls when its input was closed. */
  #isCleaningUp = false;

  constructor(context: Context, id: WorkerNumber, number: number, restarts: number) {
    const { now, concurrency, options } = context;
    this.#context = context;
    this.id = id;
    this.number = number;
    this.restarts = restarts;
    this.calls = new RunningCalls(options.hungAfterMs);
    this.concurrency = concurrency;
    this.#since = now;
    this.#startDeadline = now + options.startTimeoutMs;
    this.hasRequests = options.isWeb === true || options.isRelayed === true;
    const isChecked = options.isWeb || options.checkRestartMs !== undefined;
    this.#checks = isChecked ? new HealthChecks(now, options) : undefined;
    context.emit({ type: "spawn", worker: id, slot: number });
  }

  get state(): "starting" | "ready" | "draining" | "stopping" {
    return this.#state;
  }

  /** Why a worker that has been ready is failing, if it is. */
  get checkFailure(): string | undefined {
    return this.#failingSince === undefined ? this.#unhealthy?.reason : this.#checks?.failure;
  }

  get #failingSince(): Millis | undefined {
    return this.#state === "ready" ? this.#checks?.failingSince : undefined;
  }

  /** When it entered its state. */
  get since(): Millis {
    return this.#since;
  }

  /** The part of its concurrency that is in use. */
  get busy(): number {
    return this.calls.size - this.pinned.size;
  }

  /** How many more calls it could take, if it ran no direct ones. */
  get room(): number {
    const isOpen = this.#state === "ready" && !this.silence.isStalled;
    return isOpen ? Math.max(0, this.concurrency - this.busy) : 0;
  }

  /** Whether it takes another call. */
  get isFree(): boolean {
    return this.room > (this.hasRequests ? this.pause?.running ?? 0 : 0);
  }

  /** Its calls that wait for a slot. */
  get ahead(): number {
    return Math.max(0, this.busy - this.concurrency);
  }

  /** Whether another call may wait at this worker. */
  get hasRoomAhead(): boolean {
    return this.takesAhead && this.isQuick && this.concurrency === 1 && this.ahead < CALLS_AHEAD &&
      this.#state === "ready" && this.services === undefined && !this.hasRequests &&
      !this.silence.isStalled && this.#context.now < this.#advancedAt + RECALL_MS;
  }

  /** When the calls that wait here are better off in the queue. */
  get recallAt(): Millis {
    return this.#hasRecallable && this.#state === "ready" ? this.#advancedAt + RECALL_MS : Infinity;
  }

  /**
   * The time from which a filter (a worker that answers each input line with one line) is suspected
   * of having skipped its call. A caller that has queued for long may give up just after the call
   * starts, so the filter also gets twice the duration of its slowest recent call.
   */
  get skippedAt(): Millis {
    const allowedMs = Math.min(2 * this.#slowestMs, SLOW_FILTER_MS);
    return Math.max(this.abandonedAt, this.#advancedAt + allowedMs);
  }

  get #hasRecallable(): boolean {
    return this.takesAhead && !this.#isRecalled && this.ahead > 0;
  }

  /** Takes back its waiting calls. Do so before a `cancel`, so that such a call never starts. */
  recall(): void {
    this.isQuick = false;
    if (!this.#hasRecallable) return;
    this.#isRecalled = true;
    this.#context.emit({ type: "recall", worker: this.id });
  }

  /** Whether it has been ready for so long that earlier crashes no longer count. */
  get isHealthy(): boolean {
    return this.#state === "ready"
      ? this.#context.now - this.#since >= HEALTHY_MS
      : this.#wasHealthy;
  }

  /** Whether it has shown that its code loads. */
  get hasStarted(): boolean {
    const trialMs = this.#isSilent && this.answered === 0 ? FAILED_START_MS : 0;
    return this.#context.now >= this.#readySince + trialMs;
  }

  give(call: CallNumber, deadline: Millis, service?: string): void {
    const isAhead = this.busy >= this.concurrency && !this.pinned.has(call);
    if (!isAhead) this.#advancedAt = this.#context.now;
    this.#isRecalled = false;
    this.pause?.dispatched();
    // A pinned call waits too, if adopted calls have taken the slot of its transaction.
    const waits = this.busy >= this.concurrency;
    this.calls.add(call, deadline, this.#context.now, service, waits);
    this.silence.called(this.#context.now);
    const worker = this.id;
    this.#context.emit(
      isAhead ? { type: "dispatch", worker, call, isAhead } : { type: "dispatch", worker, call },
    );
  }

  /** Takes over a running direct call. Its latest other call may be waiting behind that. */
  adopt(call: CallNumber, deadline: Millis, service?: string): void {
    this.calls.add(call, deadline, this.#context.now, service);
    this.calls.putFirst(call, this.concurrency);
  }

  /** Records a reply, and frees the call's capacity. */
  answer(call: CallNumber): void {
    const { now, times } = this.#context;
    const running = this.calls.get(call);
    if (running?.service !== undefined) {
      const startedAt = Math.max(
        running.givenAt,
        this.concurrency === 1 ? this.#advancedAt : -Infinity,
      );
      times.record(running.service, now - startedAt);
    }
    if (running !== undefined) {
      // The first call may include the start-up, so the second one replaces it.
      const keptMs = this.answered === 1 ? 0 : this.#slowestMs * SLOWEST_CALL_KEPT_PERCENT / 100;
      this.#slowestMs = Math.max(now - running.givenAt, keptMs);
    }
    this.#advancedAt = now;
    this.silence.answered(now);
    this.abandonedAt = Infinity;
    if (this.calls.remove(call) && !this.pinned.delete(call)) this.answered++;
    this.calls.startNext(now, this.concurrency);
  }

  /** Records that it finishes its work without being interrupted. An hour means no limit. */
  finishesWithin(finishMs: Millis): void {
    this.#finishes = true;
    const isOverridden = finishMs >= CALL_TIMEOUT_MAX_MS && this.#context.options.isHungAfterSet;
    this.calls.finishMs = isOverridden ? 0 : finishMs;
  }

  spawned(pid: number | null): void {
    this.pid = pid;
    this.#spawnedAt = this.#context.now;
  }

  ready(concurrency = this.concurrency): void {
    if (this.#state !== "starting") return;
    this.concurrency = Math.min(this.concurrency, concurrency);
    this.#enter("ready");
    this.#readySince = this.#context.now;
    this.silence.heard(this.#context.now);
    this.#context.emit({ type: "tell", news: { news: "ready", worker: this.id } });
  }

  /** Records a health check. Returns the reason if the worker must now be replaced. */
  checked(failure: string | undefined): string | undefined {
    const wasFailing = this.#failingSince !== undefined;
    this.#checks?.record(this.#context.now, failure, this.#state === "starting");
    if (failure === undefined) this.ready();
    if (this.#state !== "ready") return undefined;
    if (wasFailing !== (this.#failingSince !== undefined)) {
      this.#context.emit({ type: "route", worker: this.id, isRouted: failure === undefined });
      this.#announce(failure, this.#context.options.checkRestartMs ?? 0);
    }
    return this.fault = this.#checks?.verdict(this.#context.now);
  }

  /** Records the result of a `healthcheck` that is not enforced. */
  noteHealth(reason: string | undefined): void {
    if (this.#state !== "ready") return;
    const hasChanged = (reason === undefined) !== (this.#unhealthy === undefined);
    const since = this.#unhealthy?.since ?? this.#context.now;
    this.#unhealthy = reason === undefined ? undefined : { since, reason };
    if (hasChanged) this.#announce(reason, Infinity);
  }

  /** Reports that it has begun to fail for this reason, or has recovered. */
  #announce(reason: string | undefined, restartInMs: Millis): void {
    const worker = this.id;
    this.#context.emit({
      type: "tell",
      news: reason === undefined
        ? { news: "ready", worker }
        : { news: "failing", worker, reason, restartInMs },
    });
  }

  /** Stops it gracefully, letting its calls finish. */
  retire(): void {
    // A starting worker has no calls to drain.
    if (this.#state === "starting") this.#climb("end-input");
    else if (this.#state === "ready") {
      this.recall();
      this.#climb("drain");
    }
    this.review();
  }

  /**
   * Stops a faulty worker with a signal, without draining. Returns false if it had already reached
   * that step.
   */
  condemn(reason: string, by: "TERM" | "KILL" = "TERM"): boolean {
    if (this.#step !== undefined && LADDER.indexOf(this.#step) >= LADDER.indexOf(by)) return false;
    this.fault ??= reason;
    this.#climb(by);
    return true;
  }

  /** Fails its calls with an unknown outcome. */
  loseCalls(reason: string): void {
    this.pinned.clear();
    for (const call of this.calls.takeAll()) {
      const error = { code: "WORKER_LOST", reason, isUnstarted: false } as const;
      this.#context.emit({ type: "fail", call, ...error });
    }
  }

  view(): SupervisedWorker {
    const failingSince = this.#failingSince ?? this.#unhealthy?.since;
    return {
      id: this.id,
      worker: this.number,
      state: failingSince === undefined ? this.#state : "failing",
      pid: this.pid,
      restarts: this.restarts,
      sinceMs: this.#context.now - (failingSince ?? this.#since),
      busy: this.busy - this.ahead,
      concurrency: this.concurrency,
      calls: this.answered,
    };
  }

  /** See `Program.excuse`. */
  excuse(stalledMs: Millis): void {
    this.#startDeadline += stalledMs;
    this.#stepAt += stalledMs;
    this.abandonedAt += stalledMs;
    this.calls.excuse(stalledMs);
    this.silence.excuse(stalledMs);
    this.#checks?.excuse(stalledMs);
  }

  /** Handles its timeouts. */
  review(): void {
    const { now } = this.#context;
    if (Math.min(this.calls.expiresAt, this.calls.hungAt) <= now) this.#expireCalls();
    if (now >= this.recallAt) this.recall();
    if (now >= this.#readyAt) this.ready();
    if (now < this.#overdueAt) this.#doubtedAt = Infinity;
    else if (this.#doubtedAt === Infinity) this.#doubtedAt = now;
    else if (now >= this.#doubtedAt + LAST_WORD_MS) this.#giveUp();
    if (this.#state === "ready" && now >= this.silence.pingAt) this.#ping();
    if (this.#checks !== undefined && now >= this.#checkAt) {
      this.#checks.dueAt = Infinity;
      this.#context.emit({ type: "check", worker: this.id });
    }
    for (let step = this.#step; step !== undefined && now >= this.#nextStepAt; step = this.#step) {
      this.#climb(LADDER[LADDER.indexOf(step) + 1] as LadderStep);
    }
  }

  /** When `review` has something to do. */
  get dueAt(): Millis {
    return Math.min(
      this.calls.expiresAt,
      this.recallAt,
      this.#readyAt,
      this.#checkAt,
      this.#doubtedAt === Infinity ? this.#overdueAt : this.#doubtedAt + LAST_WORD_MS,
      this.#state === "ready" ? this.silence.pingAt : Infinity,
      this.#nextStepAt,
    );
  }

  get #checkAt(): Millis {
    return this.#step === undefined ? this.#checks?.dueAt ?? Infinity : Infinity;
  }

  /** Whether it has neither a `ready` message nor a health check. */
  get #isSilent(): boolean {
    return this.#context.options.protocol !== "messages" && this.#checks === undefined;
  }

  /** When a silent worker counts as ready. */
  get #readyAt(): Millis {
    if (this.#state !== "starting" || !this.#isSilent) return Infinity;
    const { isDevelopment, protocol } = this.#context.options;
    const isAwaited = isDevelopment === true && protocol === "plain";
    return this.#spawnedAt + (isAwaited ? DEVELOPMENT_CHECK_MS : SILENT_READY_MS);
  }

  /** Its deadline to become ready, or to react to a call, a ping or its input. */
  get #overdueAt(): Millis {
    const { calls, silence } = this;
    if (this.#state === "starting") return this.#isSilent ? Infinity : this.#startDeadline;
    if (this.#state !== "ready") return Infinity;
    return Math.min(
      calls.hungAt,
      silence.isOpen ? silence.hungAt(calls.latestDeadline) : Infinity,
    );
  }

  /** Idle workers need no time to finish. */
  get #nextStepAt(): Millis {
    if (this.#step === undefined) return Infinity;
    if (this.#step === "drain" && this.calls.size === 0 && !this.hasRequests) return this.#stepAt;
    return this.#stepAt + patienceMs(this.#step, this.#context.options, this.#isCleaningUp);
  }

  #ping(): void {
    this.silence.pinged(this.#context.now);
    this.#context.emit({ type: "ping", worker: this.id });
  }

  /** Stops a worker that is overdue. */
  #giveUp(): void {
    const { now, options } = this.#context;
    if (this.#state === "starting" && this.#checks !== undefined) {
      const failure = this.#checks.failure ?? "its health check got no response";
      this.condemn(unhealthyStart(options, failure));
      return;
    }
    if (this.#state === "starting") {
      this.condemn(silentStart(options));
      return;
    }
    const isStuck = now >= this.calls.hungAt;
    const reason = isStuck ? "it does not answer a call" : this.silence.reason;
    this.#context.emit({ type: "tell", news: { news: "hung", worker: this.id, reason } });
    this.condemn(reason);
  }

  #expireCalls(): void {
    for (const call of this.calls.expire(this.#context.now)) {
      this.abandonedAt = this.#context.now;
      this.recall();
      this.#context.emit({ type: "cancel", worker: this.id, call, reason: "timeout" });
      const reason = "The worker did not answer in time";
      this.#context.emit({ type: "fail", call, code: "TIMEOUT", reason, isUnstarted: false });
    }
  }

  #climb(step: LadderStep): void {
    const worker = this.id;
    if (step === "end-input") this.#isCleaningUp = this.#finishes && this.calls.size === 0;
    this.#step = step;
    this.#stepAt = this.#context.now;
    const state = step === "drain" ? "draining" : "stopping";
    if (this.#state !== state) this.#enter(state);
    if (step === "drain" || step === "end-input") this.#context.emit({ type: step, worker });
    else this.#context.emit({ type: "kill", worker, signal: step });
  }

  #enter(state: WorkerProcess["state"]): void {
    this.#wasHealthy = this.isHealthy;
    const hasRoutes = this.#checks !== undefined || this.#context.options.isRelayed;
    if (hasRoutes && (state === "ready" || this.#state === "ready")) {
      this.#context.emit({ type: "route", worker: this.id, isRouted: state === "ready" });
    }
    this.#unhealthy = undefined;
    this.#state = state;
    this.#since = this.#context.now;
  }
}

/** Describes how a process ended. */
export function describeEnd({ code, signal }: ProgramEnd, who: string = "it"): string {
  return signal === null ? `${who} exited with code ${code}` : `${who} was killed by ${signal}`;
}

type LadderStep = typeof LADDER[number];

/** How long a worker has after a step before the next one follows. */
export function patienceMs(
  step: LadderStep,
  options: SupervisionOptions,
  isCleaningUp = false,
): Millis {
  switch (step) {
    case "drain":
      return options.drainTimeoutMs;
    case "end-input":
      // A daemon does not read its input, so signal it at once.
      if (options.protocol === "none") return 0;
      // SIGTERM would interrupt that. Other workers may need the signal to begin their cleanup.
      return isCleaningUp ? Math.max(INPUT_END_MS, options.stopTimeoutMs) : INPUT_END_MS;
    case "TERM":
      return options.stopTimeoutMs;
    case "KILL":
      return Infinity;
  }
}
