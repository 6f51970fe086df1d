import type { Machine, Millis, Random } from "../../../base/core/mod.ts";
import { Context } from "./context.ts";
import { DirectPause } from "./direct_pause.ts";
import { Dispatcher } from "./dispatcher.ts";
import type {
  OperatorInput,
  ProgramEffect,
  ProgramInput,
  SupervisedProgram,
  SupervisionOptions,
  WorkerInput,
  WorkerNumber,
} from "./interface.ts";
import {
  LONG_CALL_MS,
  MEMORY_KILL_PERCENT,
  RESTART_LONGEST_MS,
  SKIPPED_CALL_MS,
} from "./limits.ts";
import { Offering } from "./offering.ts";
import { Requests } from "./requests.ts";
import { isCrowded, Scaling } from "./scaling.ts";
import type { Slot } from "./slot.ts";
import { describeEnd, type WorkerProcess } from "./worker_process.ts";
import { WorkerPool } from "./worker_pool.ts";

const UNREADY = "No worker of the program is ready";
/** Frequent inputs that affect only calls, and so skip the full review unless something is due. */
const ROUTINE: ReadonlySet<ProgramInput["type"]> = new Set(
  ["call", "hold", "pinned", "cancel", "answered", "paused", "heard", "spawned"] as const,
);

/** Supervises one program's workers, and dispatches calls to them. See `mod.ts`. */
export class Program implements Machine<ProgramInput, ProgramEffect> {
  readonly #context: Context;
  readonly #pool: WorkerPool;
  readonly #dispatcher: Dispatcher;
  readonly #offering: Offering;
  readonly #requests: Requests;
  readonly #scaling = new Scaling();
  #phase: "stopped" | "running" | "leaving" = "stopped";
  #fewest: number;
  /** The workers to start with, if the load is known to need more than the fewest. */
  #initial = 0;
  /** The slots that wait for their replacement, and how long each new worker must last. */
  readonly #outdated = new Map<number, Millis>();
  /** A web program's requests in flight, or another's direct calls, as last sampled. */
  #traffic = 0;
  /** The earliest time of the next memory recycle, so that a failed one is not repeated at once. */
  #recycleAt: Millis = -Infinity;
  /** Whether a crash loop was reported, and some slot is not healthy yet. */
  #isLoopTold = false;
  /** How long an abandoned call may block others: see `SKIPPED_CALL_MS`. */
  #skipAfterMs: Millis = SKIPPED_CALL_MS;
  /** Nothing is due before this. */
  #dueAt: Millis = Infinity;

  /**
   * Starts in the stopped state.
   *
   * @param isTaken whether another version of the program has a worker with that display number.
   */
  constructor(
    options: SupervisionOptions,
    random: Random,
    isTaken: (number: number) => boolean = () => false,
  ) {
    this.#context = new Context(options, random);
    this.#pool = new WorkerPool(this.#context, isTaken);
    this.#dispatcher = new Dispatcher(this.#context, this.#pool.workers);
    this.#offering = new Offering(this.#context);
    this.#requests = new Requests(this.#context);
    this.#fewest = options.workers[0];
  }

  /** Takes one input. */
  handle(now: Millis, input: ProgramInput): ProgramEffect[] {
    this.#context.now = now;
    this.#take(input);
    this.#noteWaiting();
    if (!ROUTINE.has(input.type) || now >= this.#dueAt) this.#review();
    this.#dispatcher.reviewPauses();
    return this.#context.takeEffects();
  }

  /** Extends the workers' time limits by a stall of the node, which they may have shared. */
  excuse(stalledMs: Millis): void {
    for (const worker of this.#pool.workers.values()) worker.excuse(stalledMs);
  }

  /** When the next timer is due. */
  nextDeadline(): Millis | undefined {
    return this.#dueAt === Infinity ? undefined : this.#dueAt;
  }

  /** Whether a call would be handed to a worker at once. */
  get isFree(): boolean {
    return this.#dispatcher.isFree;
  }

  /** The ready workers' total concurrency, plus one if the pool can still grow. */
  get slots(): number {
    const { workers, slots, most } = this.#pool;
    let count = Number(slots.length < most);
    for (const { state, concurrency } of workers.values()) {
      if (state === "ready") count += concurrency;
    }
    return count;
  }

  /** Running calls, queued calls and the number of workers. */
  get load(): { readonly running: number; readonly waiting: number; readonly workers: number } {
    const { workers } = this.#pool;
    let running = 0;
    let waiting = this.#dispatcher.queue.size;
    for (const { busy, directLoad, concurrency } of workers.values()) {
      const calls = busy + Math.round(directLoad);
      running += Math.min(calls, concurrency);
      waiting += Math.max(0, calls - concurrency);
    }
    return { running, waiting, workers: workers.size };
  }

  /** See `CallTimes.isShort`. */
  isShort(service: string): boolean {
    return this.#context.times.isShort(service);
  }

  /** Whether a worker is ready, and serves a service. */
  isServing(number: WorkerNumber, service: string): boolean {
    const worker = this.#pool.workers.get(number);
    return worker?.state === "ready" && worker.services?.has(service) !== false;
  }

  /** Whether a worker had a slot without a slow call at the last input, and is not avoided. */
  isResponsive(number: WorkerNumber): boolean {
    const { workers } = this.#pool;
    const worker = workers.get(number);
    if (worker === undefined) return false;
    if (workers.size > 1 && this.#dispatcher.streaks.isFailing(worker)) return false;
    return worker.calls.countBefore(this.#context.now - LONG_CALL_MS) < worker.concurrency;
  }

  /** What a `replace` input can name. */
  get slotIds(): number[] {
    return this.#pool.slots.map(({ id }) => id);
  }

  /** A worker that fails its check, or has failed and whose processes have not all ended yet. */
  get failing(): { readonly number: number; readonly fault: string | undefined } | undefined {
    return this.#pool.slots.flatMap(({ worker }) => worker ?? [])
      .map(({ number, fault, checkFailure }) => ({ number, fault: fault ?? checkFailure }))
      .find(({ fault }) => fault !== undefined);
  }

  /** The status of the program and its workers. */
  view(now: Millis): SupervisedProgram {
    this.#context.now = now;
    const { slots, workers } = this.#pool;
    const waiting = slots.filter(({ worker, number }) => !worker && number !== undefined);
    const isLooping = slots.some((slot) => slot.isLooping);
    return {
      state: this.#phase !== "running" ? "stopped" : isLooping ? "crash-looping" : "running",
      waiting: this.#dispatcher.waiting,
      workers: [
        ...waiting.map((slot) => slot.view()),
        ...workers.values().map((worker) => worker.view()),
      ].toSorted((a, b) => a.worker - b.worker),
    };
  }

  #take(input: ProgramInput): void {
    switch (input.type) {
      case "tick":
        return;
      case "call":
        return this.#call(input);
      case "hold":
        return this.#pool.workers.get(input.worker)?.calls.add(
          input.call,
          input.until,
          this.#context.now,
        );
      case "pinned":
        this.#dueAt = Math.min(this.#dueAt, input.deadline);
        return this.#dispatcher.pin(input.worker, input.call, input.deadline);
      case "cancel":
        return this.#dispatcher.cancel(input.call);
      case "traffic":
        this.#traffic = input.requests;
        return;
      case "start":
      case "stop":
      case "restart":
      case "replace":
      case "leave":
      case "scale":
        return this.#operate(input);
      default: {
        const worker = this.#pool.workers.get(input.worker);
        if (worker !== undefined) this.#hear(worker, input);
      }
    }
  }

  // ---- calls ----

  #call({ call, deadline, service, priority, isPlain }: ProgramInput & { type: "call" }): void {
    const dispatcher = this.#dispatcher;
    if (this.#phase !== "running") {
      return dispatcher.refuse(call, "SHUTTING_DOWN", "The program is stopped");
    }
    if (!this.#offering.isOffered) return dispatcher.refuse(call, "UNAVAILABLE", UNREADY);
    dispatcher.call(call, deadline, service, priority, isPlain);
    this.#dueAt = Math.min(this.#dueAt, deadline);
  }

  /** Tracks how long calls have been queued, which decides when to scale up. */
  #noteWaiting(): void {
    const waiting = this.#phase === "running" ? this.#dispatcher.waiting + this.#excessRequests : 0;
    this.#scaling.noteQueue(this.#context.now, waiting);
    if (waiting > 0) this.#dueAt = Math.min(this.#dueAt, this.#growAt);
    if (waiting === 0) return;
    const { streaks } = this.#dispatcher;
    if (streaks.hasFailing) {
      this.#dueAt = Math.min(this.#dueAt, streaks.nextRestEnd(this.#context.now));
    }
    const { maySkipCalls } = this.#context.options;
    for (const worker of this.#pool.workers.values()) {
      this.#dueAt = Math.min(this.#dueAt, maySkipCalls ? this.#skipAt(worker) : worker.recallAt);
    }
  }

  /** The requests beyond what a web program's workers are meant to handle at once. */
  get #excessRequests(): number {
    if (this.#traffic === 0) return 0;
    return Math.max(0, this.#traffic - this.#pool.slots.length * this.#context.concurrency);
  }

  #skipAt({ state, skippedAt }: WorkerProcess): Millis {
    return state === "ready" ? skippedAt + this.#skipAfterMs : Infinity;
  }

  /** Replaces the filters that block queued calls with an abandoned one. */
  #replaceBlocked(): void {
    const { now, options } = this.#context;
    if (options.maySkipCalls !== true || this.#dispatcher.queue.size === 0) return;
    const blocked = [...this.#pool.workers.values()].filter((each) => this.#skipAt(each) <= now);
    if (blocked.length > 0) this.#skipAfterMs *= 2;
    const reason = "it printed no line for a call, and other calls wait";
    for (const worker of blocked) {
      this.#context.emit({ type: "tell", news: { news: "hung", worker: worker.id, reason } });
      this.#pool.discard(worker, reason);
    }
  }

  /**
   * Records whether all workers are needed. Call it before a call ends, when the load is highest.
   */
  #noteLoad(): void {
    if (this.#pool.slots.length === this.#fewest) return;
    const workers = this.#pool.slots.flatMap(({ worker }) =>
      worker?.state === "ready" ? [worker] : []
    );
    if (isCrowded(workers, this.#traffic)) this.#scaling.noteNeeded(this.#context.now);
  }

  // ---- operators ----

  #operate(input: OperatorInput): void {
    const { type } = input;
    if (type === "scale") return this.#scaleTo(input.workers, input.initial);
    if (type === "stop" || type === "leave") return this.#stop(type === "leave");
    if (this.#phase === "leaving") return this.#requests.answer(type, "the node is leaving");
    if (type !== "replace") return this.#start(type);
    if (this.#phase === "stopped") return this.#requests.answer(type, "the program is stopped");
    this.#requests.begin(type, []);
    this.#outdated.set(input.slot, input.minHealthyMs);
  }

  #start(request: "start" | "restart"): void {
    const isRestart = request === "restart";
    this.#requests.begin(request, isRestart ? ["stop", "replace"] : ["stop"]);
    const { slots } = this.#pool;
    if (this.#phase === "stopped") this.#resize(Math.max(this.#fewest, this.#initial));
    else if (isRestart) this.#pool.renew(slots.length);
    // An explicit start skips the backoff.
    else for (const slot of slots) slot.startAt = -Infinity;
    this.#phase = "running";
  }

  #stop(isLeaving: boolean): void {
    this.#requests.begin("stop", ["start", "restart", "replace"]);
    if (isLeaving || this.#phase === "leaving") this.#phase = "leaving";
    else {
      this.#phase = "stopped";
      this.#offering.withdraw();
    }
    this.#dispatcher.refuseAll("SHUTTING_DOWN", "The program is being stopped");
    this.#pool.renew(0);
  }

  #scaleTo([fewest, most]: readonly [fewest: number, most: number], initial = 0): void {
    this.#fewest = fewest;
    this.#initial = Math.min(initial, most);
    this.#pool.most = most;
    if (this.#phase !== "running") return;
    this.#resize(Math.min(most, Math.max(fewest, this.#pool.slots.length)));
  }

  #resize(count: number): void {
    this.#pool.resize(count);
    // Observe the effect of this change before scaling down.
    this.#scaling.noteNeeded(this.#context.now);
  }

  // ---- workers ----

  #hear(worker: WorkerProcess, input: WorkerInput): void {
    const { now } = this.#context;
    const { streaks } = this.#dispatcher;
    switch (input.type) {
      case "answered":
        this.#noteLoad();
        worker.answer(input.call);
        if (input.outcome === "succeeded") streaks.succeeded(worker);
        if (input.outcome === "failed") streaks.failed(worker, now);
        this.#skipAfterMs = SKIPPED_CALL_MS;
        this.#dispatcher.serve();
        this.#dueAt = Math.min(this.#dueAt, worker.dueAt);
        return;
      case "paused":
        worker.pause?.confirm(input.round, input.running, this.#dispatcher.queue.size);
        return this.#dispatcher.serve();
      case "returned":
        return this.#dispatcher.takeBack(worker, input.calls, this.#phase === "running");
      case "heard":
        return worker.silence.heard(now);
      case "serves":
        worker.services = input.services;
        return;
      case "spawned":
        worker.spawned(input.pid);
        this.#dueAt = Math.min(this.#dueAt, worker.dueAt);
        return;
      case "ready":
        worker.takesAhead = input.takesAhead === true;
        if (input.canPause) worker.pause ??= new DirectPause(this.#context, worker.id);
        worker.silence.isPinged = input.isPinged === true;
        if (input.finishMs !== undefined) worker.finishesWithin(input.finishMs);
        return worker.ready(input.concurrency);
      case "checked":
        return this.#checked(worker, input.failure);
      case "health":
        return worker.noteHealth(input.failure);
      case "drained":
        worker.hasRequests = false;
        return;
      case "direct":
        worker.hasRequests = input.hasTickets;
        for (const { service, calls, busyMs } of input.served) {
          worker.answered += calls;
          streaks.succeeded(worker);
          this.#context.times.record(service, busyMs / calls, calls);
        }
        return this.#setDirectLoad(worker, input.load);
      case "adopted":
        return worker.adopt(input.call, input.deadline, input.service);
      case "stalled":
      case "writable":
        return worker.silence.setStalled(now, input.type === "stalled");
      case "faulty":
        if (input.answered !== undefined) worker.answer(input.answered);
        worker.loseCalls(`The worker broke the protocol: ${input.reason}`);
        worker.condemn(input.reason);
        return;
      case "skipped":
        worker.answer(input.call);
        return this.#pool.discard(worker, "it rejected a call");
      case "quits":
        return worker.retire();
      case "leader-ended": {
        const reason = describeEnd(input.how);
        // After a SIGTERM of ours, the rest of the group may still finish its calls.
        if (worker.condemn(reason)) worker.loseCalls(`The worker is gone: ${reason}`);
        return;
      }
      case "memory":
        return this.#weigh(worker, input.residentBytes);
      case "not-spawned":
        return this.#ended(worker, input.reason);
      case "ended":
        return this.#ended(worker, worker.fault ?? describeEnd(input.how));
    }
  }

  #setDirectLoad(worker: WorkerProcess, load: number): void {
    if (worker.directLoad === load) return;
    worker.directLoad = load;
    this.#traffic = this.#pool.workers.values().reduce((sum, each) => sum + each.directLoad, 0);
  }

  #checked(worker: WorkerProcess, failure: string | undefined): void {
    const reason = worker.checked(failure);
    if (reason === undefined) return;
    const slot = this.#pool.slotOf(worker);
    // A worker on trial is dealt with when it has ended.
    if (slot !== undefined && !this.#pool.isOnTrial(worker)) this.#crashed(worker, slot, reason);
    worker.retire();
  }

  #ended(worker: WorkerProcess, reason: string): void {
    this.#setDirectLoad(worker, 0);
    this.#dispatcher.streaks.forget(worker);
    worker.loseCalls(`The worker is gone: ${reason}`);
    const slot = this.#pool.slotOf(worker);
    const wasOnTrial = this.#pool.remove(worker);
    if (slot !== undefined) this.#crashed(worker, slot, reason);
    if (wasOnTrial && this.#requests.has("replace")) {
      this.#outdated.clear();
      this.#requests.end("replace", reason);
    } else if (wasOnTrial && slot === undefined) {
      this.#recycleAt = this.#context.now + RESTART_LONGEST_MS;
      this.#tellCrash(worker, reason, RESTART_LONGEST_MS);
    }
  }

  /** Handles an unexpected exit, and schedules the restart. */
  #crashed(worker: WorkerProcess, slot: Slot, reason: string): void {
    this.#isLoopTold &&= this.#pool.slots.some(({ crashes }) => crashes > 0);
    this.#tellCrash(worker, reason, slot.crash());
    if (slot.isLooping && slot.startAt < Infinity && !this.#isLoopTold) {
      this.#isLoopTold = true;
      const { crashes } = slot;
      this.#context.emit({ type: "tell", news: { news: "crash-looping", crashes } });
    }
    this.#requests.end("start", reason);
    this.#requests.end("restart", reason);
  }

  #tellCrash({ id: worker }: WorkerProcess, reason: string, againInMs: Millis): void {
    this.#context.emit({ type: "tell", news: { news: "crashed", worker, reason, againInMs } });
  }

  #weigh(worker: WorkerProcess, residentBytes: number): void {
    const fate = judgeMemory(residentBytes, this.#context.options.maxMemoryBytes);
    const slot = this.#pool.slotOf(worker);
    const isReplaced = fate === "replaced" && slot !== undefined && !this.#pool.isReplacing &&
      this.#context.now >= this.#recycleAt;
    const isKilled = fate === "killed" &&
      worker.condemn("it far exceeded its memory limit", "KILL");
    if (!isReplaced && !isKilled) return;
    const news = { news: "too-large", worker: worker.id, residentBytes } as const;
    this.#context.emit({ type: "tell", news });
    if (isReplaced) this.#pool.replace(slot);
  }

  // ---- time ----

  /** Does everything that is due, in an order that needs no second pass. */
  #review(): void {
    const pool = this.#pool;
    for (const worker of pool.workers.values()) worker.review();
    this.#dispatcher.expire();
    this.#replaceBlocked();
    this.#replace();
    this.#scale();
    pool.fill();
    if (this.#phase === "running") this.#offering.review(pool.isReady);
    if (this.#offering.isOffered) this.#dispatcher.serve();
    else this.#dispatcher.refuseAll("UNAVAILABLE", UNREADY);
    this.#answerRequests();
    this.#dueAt = this.#nextDueAt();
    this.#noteWaiting();
  }

  #nextDueAt(): Millis {
    const { workers } = this.#pool;
    const isRunning = this.#phase === "running";
    return Math.min(
      this.#pool.dueAt,
      this.#dispatcher.queue.earliest,
      isRunning ? this.#offering.dueAt : Infinity,
      this.#shrinkAt,
      ...workers.values().map(({ dueAt }) => dueAt),
    );
  }

  /** Advances the current replacement, or begins one that was asked for. */
  #replace(): void {
    const pool = this.#pool;
    pool.reviewReplacement();
    for (const [id, minHealthyMs] of this.#outdated) {
      if (pool.isReplacing) return;
      this.#outdated.delete(id);
      // The slot may have been removed meanwhile.
      const slot = pool.slots.find((each) => each.id === id);
      if (slot !== undefined) pool.replace(slot, minHealthyMs);
    }
  }

  #scale(): void {
    this.#noteLoad();
    const { now } = this.#context;
    const { length } = this.#pool.slots;
    if (now >= this.#growAt) this.#resize(length + 1);
    else if (now >= this.#shrinkAt) this.#resize(length - 1);
  }

  /** When to add a worker, unless the queue empties first. */
  get #growAt(): Millis {
    const { slots, most, grownAt } = this.#pool;
    return slots.length < most ? this.#scaling.growAt(grownAt) : Infinity;
  }

  /** When to remove a worker, unless the load rises first. */
  get #shrinkAt(): Millis {
    const { slots, isReplacing } = this.#pool;
    return slots.length > this.#fewest && !isReplacing ? this.#scaling.shrinkAt : Infinity;
  }

  #answerRequests(): void {
    const { isComplete, isReplacing, workers } = this.#pool;
    if (this.#phase === "running" && isComplete) {
      this.#requests.end("start");
      this.#requests.end("restart");
    }
    if (!isReplacing && this.#requests.has("replace")) {
      for (const slot of this.#pool.slots) if (slot.worker !== undefined) slot.forgive();
      this.#requests.end("replace");
    }
    if (workers.size === 0) this.#requests.end("stop");
  }
}

/**
 * A worker over its memory limit is replaced. Over 1.5 times the limit it is killed, since the
 * machine may run out of memory before a replacement is ready.
 */
export function judgeMemory(
  residentBytes: number,
  maxMemoryBytes = Infinity,
): "kept" | "replaced" | "killed" {
  if (residentBytes <= maxMemoryBytes) return "kept";
  return residentBytes <= MEMORY_KILL_PERCENT / 100 * maxMemoryBytes ? "replaced" : "killed";
}
