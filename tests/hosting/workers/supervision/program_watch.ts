import type { Millis } from "../../../../lib/base/core/mod.ts";
import type {
  CallNumber,
  SupervisionOptions,
  WorkerNumber,
} from "../../../../lib/hosting/workers/supervision/mod.ts";
import { CALLS_AHEAD } from "../../../../lib/hosting/workers/supervision/limits.ts";
import { fail } from "../../../support/violation.ts";
import type { Effect, Input } from "./reloading_program.ts";

/** A call that somebody still waits for. */
interface WatchedCall {
  readonly deadline: Millis;
  /** Who has it; absent while it waits for a worker. */
  worker?: WorkerNumber | undefined;
  readonly isPlain: boolean;
  wasReturned?: true;
}

/** A process, as its inputs and effects show it. */
interface WatchedWorker {
  readonly id: WorkerNumber;
  readonly slot: number;
  /** What it has not answered, also what nobody waits for any more. */
  readonly calls: Set<CallNumber>;
  concurrency: number;
  takesAhead?: boolean;
  readyAt?: Millis;
  drainedAt?: Millis;
  /** Its input was ended, or it was signalled. */
  isEnding: boolean;
  isStalled: boolean;
  /** It is being replaced, or killed, for its memory. */
  isTooLarge: boolean;
}

/** The crashes in a row of a worker's number, as far as nobody interfered. */
interface CrashRow {
  /** Who crashed last. */
  worker: WorkerNumber;
  crashes: number;
  at: Millis;
}

/**
 * Sees what a machine is told and what it wants done, and says when that contradicts its promises.
 * It knows nothing of how the machine works.
 */
export class ProgramWatch {
  readonly #options: SupervisionOptions;
  /** In the order of their coming. */
  readonly #calls = new Map<CallNumber, WatchedCall>();
  readonly #workers = new Map<WorkerNumber, WatchedWorker>();
  readonly #rows = new Map<number, CrashRow>();
  #most: number;
  #isRunning = false;
  #isLeaving = false;
  #isOffered = false;
  #unreadySince: Millis = 0;
  /** A reload was asked for, and is not done. */
  #isReloading = false;
  /** What the effects that are looked at answer. */
  #cause: Input = { type: "tick" };
  #loopToldAt: Millis = -Infinity;
  /** Calls that ended in each way; `lost`: those of the failed that went with their worker. */
  readonly outcomes = { answered: 0, failed: 0, lost: 0, cancelled: 0 };
  readonly ahead = { sent: 0, returned: 0 };
  /** Calls that failed for another reason than a full queue. */
  dropped = 0;
  readonly #started = new Set<CallNumber>();

  constructor(options: SupervisionOptions) {
    this.#options = options;
    this.#most = options.workers[1];
  }

  /** Processes that there are. */
  get processes(): number {
    return this.#workers.size;
  }

  /** Calls without an outcome. */
  get open(): number {
    return this.#calls.size;
  }

  /** A worker starts a handler, which the machine does not see. */
  started(call: CallNumber): void {
    if (this.#started.has(call)) fail(`call ${call} runs twice`);
    this.#started.add(call);
  }

  /** The machine is told something. */
  input(now: Millis, input: Input): void {
    this.#cause = input;
    const worker = "worker" in input ? this.#workers.get(input.worker) : undefined;
    switch (input.type) {
      case "call":
        this.#calls.set(input.call, { deadline: input.deadline, isPlain: input.isPlain === true });
        return;
      case "cancel":
        if (this.#calls.delete(input.call)) this.outcomes.cancelled++;
        return;
      case "answered":
        worker?.calls.delete(input.call);
        if (this.#calls.delete(input.call)) this.outcomes.answered++;
        return;
      case "returned":
        for (const { call: id } of input.calls) {
          worker?.calls.delete(id);
          this.ahead.returned++;
          const call = this.#calls.get(id);
          if (call === undefined) continue;
          call.worker = undefined;
          call.wasReturned = true;
        }
        return;
      case "ready":
        if (worker !== undefined) worker.takesAhead = input.takesAhead === true;
        if (worker !== undefined && !worker.isEnding) this.#isReady(now, worker, input.concurrency);
        return;
      case "stalled":
      case "writable":
        if (worker !== undefined) worker.isStalled = input.type === "stalled";
        return;
      case "faulty":
        if (worker !== undefined) worker.isEnding = true;
        return;
      case "not-spawned":
      case "ended":
        if (worker !== undefined) this.#ended(now, worker);
        return;
      case "scale":
        this.#most = input.workers[1];
        // The number of a slot that is given up may soon be another's.
        this.#rows.clear();
        this.#loopToldAt = -Infinity;
        return;
      case "start":
      case "restart":
      case "reload":
      case "stop":
      case "leave":
        return this.#operate(input.type);
    }
  }

  /** The machine wants something done. */
  effect(now: Millis, effect: Effect): void {
    switch (effect.type) {
      case "spawn":
        return this.#spawns(now, effect.worker, effect.slot);
      case "dispatch":
        return this.#dispatches(now, this.#workerOf(effect), effect.call, effect.isAhead);
      case "fail":
        return this.#fails(now, effect);
      case "cancel":
        if (!this.#workerOf(effect).calls.has(effect.call)) {
          fail(`call ${effect.call} is cancelled at ${effect.worker}, which does not have it`);
        }
        return;
      case "recall":
        if (!this.#workerOf(effect).takesAhead) fail(`worker ${effect.worker} knows no recall`);
        return;
      case "ping":
        this.#workerOf(effect);
        return;
      case "drain":
        return this.#drains(now, this.#workerOf(effect));
      case "end-input":
        return this.#endsInput(now, this.#workerOf(effect));
      case "kill":
        this.#workerOf(effect).isEnding = true;
        return;
      case "offer":
        return this.#offers(now, effect.isOffered);
      case "done":
        if (effect.of === "reload") {
          this.#isReloading = false;
          // A reload resets the count of crashes, so a new crash loop may follow.
          this.#loopToldAt = -Infinity;
        }
        if (effect.of === "stop" && effect.error === undefined && this.#workers.size > 0) {
          fail(`it is stopped, and ${this.#workers.size} processes run`);
        }
        return;
      case "tell":
        return this.#tells(now, effect.news);
    }
  }

  /** The machine has done all that its input brings about. */
  settled(now: Millis): void {
    if (this.#cause.type === "call") this.#checkQueue(this.#cause.call);
    const ready = [...this.#workers.values()].filter((worker) => this.#takesCalls(worker));
    if (ready.length > 0) this.#unreadySince = Infinity;
    else if (this.#unreadySince === Infinity) this.#unreadySince = now;
    const free = ready.find((worker) => hasRoom(worker));
    const waiting = this.#calls.entries().find(([, { worker }]) => worker === undefined);
    if (free !== undefined && waiting !== undefined) {
      fail(`call ${waiting[0]} waits, and worker ${free.id} is free`);
    }
    if (waiting !== undefined && waiting[1].deadline <= now) {
      fail(`call ${waiting[0]} waits past its deadline`);
    }
    if (!this.#isRunning) {
      if (waiting !== undefined) fail(`call ${waiting[0]} waits for a program that is stopped`);
      return;
    }
    if (ready.length > 0 && !this.#isOffered) fail("a worker is ready, and nothing is offered");
    if (this.#isOffered && now >= this.#unreadySince + 1_000) {
      fail("services are offered without a ready worker for a second");
    }
  }

  /** A new call may wait only within the queue's limit, which includes the calls sent ahead. */
  #checkQueue(id: CallNumber): void {
    const call = this.#calls.get(id);
    if (call === undefined) return;
    let waiting = 0;
    for (const { worker } of this.#calls.values()) waiting += Number(worker === undefined);
    for (const { calls, concurrency, isEnding } of this.#workers.values()) {
      if (calls.has(id) && calls.size <= concurrency) return;
      if (!isEnding) waiting += Math.max(0, calls.size - concurrency);
    }
    if (waiting > this.#options.queue) fail(`${waiting} calls wait, of ${this.#options.queue}`);
  }

  #workerOf({ type, worker: id }: { type: string; worker: WorkerNumber }): WatchedWorker {
    return this.#workers.get(id) ?? fail(`${type} for worker ${id}, which is not there`);
  }

  #takesCalls({ readyAt, drainedAt, isEnding }: WatchedWorker): boolean {
    return readyAt !== undefined && drainedAt === undefined && !isEnding;
  }

  #isReady(now: Millis, worker: WatchedWorker, concurrency = this.#options.concurrency): void {
    worker.readyAt ??= now;
    worker.concurrency = Math.min(worker.concurrency, concurrency);
  }

  #operate(type: "start" | "restart" | "reload" | "stop" | "leave"): void {
    if (this.#isLeaving) return;
    if (type === "reload") {
      this.#isReloading ||= this.#isRunning;
      this.#rows.clear();
      return;
    }
    this.#isRunning = type === "start" || type === "restart";
    this.#isLeaving = type === "leave";
    // What operators ask for ends the back-off.
    this.#rows.clear();
    this.#loopToldAt = -Infinity;
  }

  #ended(now: Millis, worker: WatchedWorker): void {
    const isReplacing = this.#isReplacing;
    this.#workers.delete(worker.id);
    const isHealthy = worker.readyAt !== undefined && now - worker.readyAt >= 60_000;
    // Whoever replaces another has a number of its own, which may be that of another slot before.
    if (isReplacing) return this.#rows.clear();
    const { crashes } = this.#rows.get(worker.slot) ?? { crashes: 0 };
    this.#rows.set(worker.slot, { worker: worker.id, crashes: isHealthy ? 0 : crashes, at: now });
  }

  /** Whether some worker is replaced, or may be, by one that is started beside it. */
  get #isReplacing(): boolean {
    return this.#isReloading || this.#workers.values().some(({ isTooLarge }) => isTooLarge);
  }

  #spawns(now: Millis, id: WorkerNumber, slot: number): void {
    const workers = [...this.#workers.values()];
    if (this.#workers.has(id)) fail(`worker ${id} is started twice`);
    if (workers.some((other) => other.slot === slot)) fail(`two workers have the number ${slot}`);
    const most = this.#most + (this.#isReplacing ? 1 : 0);
    if (workers.length >= most) fail(`${workers.length + 1} processes, of ${most}`);
    if (!this.#isRunning) fail("a worker is started of a program that is stopped");
    const row = this.#rows.get(slot);
    if (row !== undefined && row.crashes > 0) {
      const shortestMs = 0.8 * Math.min(30_000, 100 * 2 ** (row.crashes - 1));
      const waitedMs = now - row.at;
      if (waitedMs < shortestMs - 0.001) {
        fail(`worker ${id} is started ${waitedMs} ms after crash ${row.crashes} in a row`);
      }
    }
    this.#workers.set(id, {
      id,
      slot,
      calls: new Set(),
      concurrency: this.#options.protocol === "plain" ? 1 : this.#options.concurrency,
      isEnding: false,
      isStalled: false,
      isTooLarge: false,
    });
  }

  #dispatches(now: Millis, worker: WatchedWorker, id: CallNumber, isAhead = false): void {
    const call = this.#calls.get(id) ?? fail(`call ${id} is dispatched, and nobody waits for it`);
    const what = `call ${id} goes to worker ${worker.id}`;
    if (call.worker !== undefined) fail(`${what} after worker ${call.worker}`);
    if (call.deadline <= now) fail(`${what} after its deadline`);
    if (worker.readyAt === undefined) fail(`${what}, which is not ready`);
    // A stopping program has no queue, so a draining worker serves the calls that it returned.
    const isSentBack = !this.#isRunning && !worker.isEnding && this.#cause.type === "returned" &&
      this.#cause.worker === worker.id;
    if (!isSentBack && !this.#takesCalls(worker)) fail(`${what}, which is ending`);
    if (!isSentBack && worker.isStalled) fail(`${what}, which does not read`);
    if (isAhead) {
      if (!worker.takesAhead || worker.concurrency > 1 || !call.isPlain) {
        fail(`${what} ahead, which is not allowed`);
      }
      this.ahead.sent++;
    }
    if (worker.calls.size >= worker.concurrency + (isAhead ? CALLS_AHEAD : 0)) {
      fail(`${what}, which has ${worker.calls.size}`);
    }
    const [oldest] = [...this.#calls].find(([, other]) => other.worker === undefined) ?? [];
    // Calls that different workers return have no order among themselves.
    if (oldest !== id && !call.wasReturned) fail(`${what} before call ${oldest}, which is older`);
    call.worker = worker.id;
    worker.calls.add(id);
  }

  #fails(now: Millis, effect: Extract<Effect, { type: "fail" }>): void {
    const { call: id, code, isUnstarted } = effect;
    const what = `call ${id} fails with ${code}`;
    const call = this.#calls.get(id) ?? fail(`${what}, and nobody waits for it`);
    if (isUnstarted !== (call.worker === undefined)) {
      fail(`${what}, ${isUnstarted ? "as if no" : "as if a"} worker had seen it`);
    }
    if (isUnstarted && this.#started.has(id)) fail(`${what} as unstarted, and it started`);
    if (code === "TIMEOUT" && now < call.deadline) fail(`${what} before its deadline`);
    if (code === "WORKER_LOST") {
      const cause = this.#cause;
      const isLost = "worker" in cause && cause.worker === call.worker;
      if (!isLost) fail(`${what}, and nothing happened to its worker`);
    }
    if (code === "UNAVAILABLE" && this.#isOffered) fail(`${what}, and its service is offered`);
    if (code === "SHUTTING_DOWN" && this.#isRunning) fail(`${what}, and its program runs`);
    this.#calls.delete(id);
    this.outcomes.failed++;
    if (code !== "OVERLOADED") this.dropped++;
    if (code === "WORKER_LOST") this.outcomes.lost++;
  }

  #drains(now: Millis, worker: WatchedWorker): void {
    if (!this.#takesCalls(worker)) fail(`worker ${worker.id} is drained, and takes no calls`);
    const others = [...this.#workers.values()].filter((one) => one !== worker);
    if (this.#isReloading && this.#cause.type === "tick" && this.#isStartedFirst) {
      const isProven = others.some((one) =>
        this.#takesCalls(one) && now - one.readyAt! > 999.999 && one.id > worker.id
      );
      if (!isProven) {
        fail(`worker ${worker.id} makes room for a new one that has not proved itself`);
      }
    }
    const isSpared = (this.#cause.type === "tick" || this.#cause.type === "scale") &&
      !this.#isReplacing;
    const idle = others.find((one) => this.#takesCalls(one) && one.calls.size === 0);
    if (isSpared && worker.calls.size > 0 && idle !== undefined) {
      fail(`worker ${worker.id} is given up, which is busy, and ${idle.id} is not`);
    }
    worker.drainedAt = now;
    this.#rows.delete(worker.slot);
  }

  get #isStartedFirst(): boolean {
    return this.#options.protocol !== "none";
  }

  #endsInput(now: Millis, worker: WatchedWorker): void {
    const { drainTimeoutMs } = this.#options;
    const hadTime = now - (worker.drainedAt ?? Infinity) > drainTimeoutMs - 0.001;
    if (worker.calls.size > 0 && !hadTime) {
      fail(`the input of worker ${worker.id} ends before its last reply`);
    }
    worker.isEnding = true;
  }

  #offers(now: Millis, isOffered: boolean): void {
    if (isOffered === this.#isOffered) fail(`offered is ${isOffered} already`);
    if (!isOffered && this.#isLeaving) fail("the machine withdraws what the node is to withdraw");
    this.#isOffered = isOffered;
    if (isOffered || !this.#isRunning) return;
    if (now < this.#unreadySince + 1_000) {
      fail("services are withdrawn less than a second after a worker was ready");
    }
  }

  #tells(now: Millis, news: Extract<Effect, { type: "tell" }>["news"]): void {
    switch (news.news) {
      case "ready": {
        const worker = this.#workers.get(news.worker);
        // Of programs that say nothing it is the machine that says so.
        if (worker !== undefined) this.#isReady(now, worker);
        return;
      }
      case "crashed": {
        const [slot, row] = [...this.#rows].find(([, { worker }]) => worker === news.worker) ?? [];
        if (row !== undefined) row.crashes++;
        // It was to replace another, which stays: it had no slot.
        if (slot !== undefined && news.againInMs === 30_000) this.#rows.delete(slot);
        return;
      }
      case "crash-looping":
        // Between two tellings it was healthy, which takes a minute.
        if (now - this.#loopToldAt < 60_000) fail("crashes in a row are told twice");
        this.#loopToldAt = now;
        return;
      case "too-large": {
        const worker = this.#workers.get(news.worker);
        if (worker !== undefined) worker.isTooLarge = true;
        this.#rows.clear();
      }
    }
  }
}

function hasRoom({ calls, concurrency, isStalled }: WatchedWorker): boolean {
  return calls.size < concurrency && !isStalled;
}
