import { FailureStreaks, type Millis, PriorityQueue } from "../../../base/core/mod.ts";
import type { Context } from "./context.ts";
import type { CallFailureCode, CallNumber, ReturnedCall } from "./interface.ts";
import type { WorkerProcess } from "./worker_process.ts";

/**
 * Picks the free worker with the fewest calls, and among equals the most recently used. That keeps
 * one worker warm, and lets the others idle until they are scaled down. With a `service`, only
 * workers that serve it count.
 */
function chooseWorker(
  workers: Iterable<WorkerProcess>,
  service?: string,
): WorkerProcess | undefined {
  let chosen: WorkerProcess | undefined;
  for (const worker of workers) {
    if (!worker.isFree || !serves(worker, service)) continue;
    if (chosen === undefined || isBefore(worker, chosen)) chosen = worker;
  }
  return chosen;
}

function serves({ services }: WorkerProcess, service: string | undefined): boolean {
  return service === undefined || services?.has(service) !== false;
}

function isBefore(a: WorkerProcess, b: WorkerProcess): boolean {
  const more = a.calls.size - b.calls.size;
  return more < 0 || (more === 0 && a.lastUsed > b.lastUsed);
}

/** Dispatches calls to workers, and queues them while none is free. */
export class Dispatcher {
  readonly queue = new CallQueue();
  readonly streaks = new FailureStreaks<WorkerProcess>();
  readonly #context: Context;
  readonly #workers: ReadonlyMap<number, WorkerProcess>;
  #lastUse = 0;

  constructor(context: Context, workers: ReadonlyMap<number, WorkerProcess>) {
    this.#context = context;
    this.#workers = workers;
  }

  /** Whether a call would not have to wait. */
  get isFree(): boolean {
    if (this.queue.size < this.#roomAfterPause) return true;
    return this.queue.size === 0 && this.#choose() !== undefined;
  }

  #choose(service?: string): WorkerProcess | undefined {
    return chooseWorker(this.#usable(service), service);
  }

  /** Leaves out failing workers, while others serve the service. */
  #usable(service?: string): Iterable<WorkerProcess> {
    if (!this.streaks.hasFailing) return this.#workers.values();
    const ready = [...this.#workers.values()].filter(({ state }) => state === "ready");
    // Workers with different services can be compared only for one of them.
    if (service === undefined && ready.some(({ services }) => services !== undefined)) return ready;
    const serving = ready.filter((worker) => serves(worker, service));
    return this.streaks.usable(serving, this.#context.now, ({ isFree }) => isFree);
  }

  /** The calls that wait for a slot, here or at a worker. */
  get waiting(): number {
    return Math.max(0, this.#excess);
  }

  /** Calls that wait only for a pause take no room in the queue. */
  get #excess(): number {
    let count = this.queue.size - this.#roomAfterPause;
    for (const { ahead } of this.#workers.values()) count += ahead;
    return count;
  }

  get #roomAfterPause(): number {
    let count = 0;
    for (const worker of this.#workers.values()) {
      if (worker.hasRequests && worker.pause !== undefined) count += worker.room;
    }
    return count;
  }

  /**
   * Pauses one worker for each queued call. A worker that is busy with direct calls, or slow to
   * answer, does not count. The others report every 50 ms, so no timer is needed to pass it over.
   */
  reviewPauses(): void {
    let uncovered = this.queue.size;
    for (const worker of this.#workers.values()) {
      worker.pause?.review(this.#needsPause(worker), worker.room > 0);
      if (worker.pause?.isAnswerExpected) uncovered--;
    }
    for (const worker of this.#workers.values()) {
      if (uncovered <= 0) return;
      if (this.#needsPause(worker) && worker.room > 0 && worker.pause?.ask()) uncovered--;
    }
  }

  #needsPause(worker: WorkerProcess): boolean {
    return worker.hasRequests && this.queue.has(worker.services);
  }

  call(
    call: CallNumber,
    deadline: Millis,
    service?: string,
    priority?: number,
    isPlain = false,
  ): void {
    const isQuick = isPlain && service !== undefined && this.#context.times.isShort(service);
    if (deadline <= this.#context.now) return this.#expired(call);
    const worker = this.#choose(service);
    // A worker that lacks some services may be free although calls of those wait.
    if (worker !== undefined && (this.queue.size === 0 || worker.services !== undefined)) {
      return this.#give(worker, call, deadline, service, isQuick);
    }
    // Expired calls must not take up room in the queue.
    this.expire();
    if (this.#excess < this.#context.options.queue) {
      this.queue.add(call, deadline, service, priority, isQuick);
      return this.#sendAhead();
    }
    this.refuse(call, "OVERLOADED", `${this.waiting} calls are already waiting for a worker`);
  }

  /** Hands a call to the worker that holds its transaction. */
  pin(number: number, call: CallNumber, deadline: Millis): void {
    const worker = this.#workers.get(number);
    if (worker === undefined || worker.state === "stopping") {
      return this.refuse(call, "WORKER_LOST", "The worker of this transaction has stopped");
    }
    worker.pinned.add(call);
    this.#give(worker, call, deadline);
  }

  /** Removes a call from the queue, or cancels it at its worker. */
  cancel(call: CallNumber): void {
    if (this.queue.remove(call)) return this.#sendAhead();
    for (const worker of this.#workers.values()) {
      if (!worker.calls.giveUp(call)) continue;
      worker.calls.limitStream(call, this.#context.now);
      worker.abandonedAt = this.#context.now;
      worker.recall();
      this.#context.emit({ type: "cancel", worker: worker.id, call, reason: "cancelled" });
      return;
    }
  }

  /** Dispatches queued calls while workers are free. */
  serve(): void {
    while (this.queue.size > 0) {
      const worker = this.#choose();
      if (worker === undefined) return this.#sendAhead();
      if (worker.services !== undefined) return this.#serveByService();
      this.#giveNext(worker);
    }
  }

  /** Puts calls back in the queue. If that is closed, their worker serves them if it still can. */
  takeBack(worker: WorkerProcess, calls: readonly ReturnedCall[], isOpen: boolean): void {
    const awaited = calls.flatMap(({ call, priority }) => {
      const running = worker.calls.get(call);
      if (running?.service === undefined) return [];
      const { deadline, service, isGivenUp } = running;
      worker.calls.remove(call);
      return isGivenUp ? [] : [{ call, deadline, service, priority }];
    });
    worker.isQuick = false;
    worker.calls.startNext(this.#context.now, worker.concurrency);
    if (isOpen) return this.queue.restore(awaited);
    for (const { call, deadline, service } of awaited) {
      if (deadline <= this.#context.now) this.#expired(call);
      else if (worker.state !== "stopping") this.#give(worker, call, deadline, service);
      else this.refuse(call, "SHUTTING_DOWN", "The program is being stopped");
    }
  }

  /** Any other call needs a free worker, and would never find one if this went on. */
  #sendAhead(): void {
    while (this.#context.options.sendsAhead === true && this.queue.isAllQuick) {
      let chosen: WorkerProcess | undefined;
      for (const worker of this.#usable()) {
        if (worker.hasRoomAhead && (chosen === undefined || isBefore(worker, chosen))) {
          chosen = worker;
        }
      }
      if (chosen === undefined) return;
      this.#giveNext(chosen);
    }
  }

  #giveNext(worker: WorkerProcess): void {
    const { isAllQuick } = this.queue;
    const { call, deadline, service } = this.queue.take() as WaitingCall;
    if (deadline <= this.#context.now) this.#expired(call);
    else this.#give(worker, call, deadline, service, isAllQuick);
  }

  /** Passes over the calls that no free worker serves. */
  #serveByService(): void {
    this.expire();
    const workerFor = ({ service }: WaitingCall) => this.#choose(service);
    while (chooseWorker(this.#workers.values()) !== undefined) {
      const next = this.queue.take((call) => workerFor(call) !== undefined);
      if (next === undefined) return;
      this.#give(workerFor(next) as WorkerProcess, next.call, next.deadline, next.service);
    }
  }

  /** Fails the queued calls that have expired. */
  expire(): void {
    if (this.queue.earliest > this.#context.now) return;
    for (const call of this.queue.expire(this.#context.now)) this.#expired(call);
  }

  refuseAll(code: CallFailureCode, reason: string): void {
    for (const call of this.queue.takeAll()) this.refuse(call, code, reason);
  }

  /** Fails a call that no worker has seen. */
  refuse(call: CallNumber, code: CallFailureCode, reason: string): void {
    this.#context.emit({ type: "fail", call, code, reason, isUnstarted: true });
  }

  #expired(call: CallNumber): void {
    this.refuse(call, "TIMEOUT", "No worker was free in time");
  }

  #give(
    worker: WorkerProcess,
    call: CallNumber,
    deadline: Millis,
    service?: string,
    isQuick = false,
  ): void {
    worker.isQuick = isQuick;
    worker.lastUsed = ++this.#lastUse;
    this.streaks.sent(worker, this.#context.now);
    worker.give(call, deadline, service);
  }
}

interface WaitingCall {
  readonly call: CallNumber;
  readonly deadline: Millis;
  readonly service?: string | undefined;
  readonly priority?: number | undefined;
}

/** The calls that wait for a worker. */
export class CallQueue {
  readonly #waiting = new PriorityQueue<WaitingCall, CallNumber>(({ call }) => call);
  /** Those that are not plain and short. */
  readonly #slow = new Set<CallNumber>();
  #earliest: Millis = Infinity;

  get size(): number {
    return this.#waiting.size;
  }

  /** No call's deadline is before this. */
  get earliest(): Millis {
    return this.#earliest;
  }

  /** Whether there are calls, and all may be sent ahead. */
  get isAllQuick(): boolean {
    return this.#slow.size === 0 && this.size > 0;
  }

  /** Whether a call waits that a worker with these services, or with all, could take. */
  has(services: ReadonlySet<string> | undefined): boolean {
    if (services === undefined) return this.size > 0;
    for (const { service } of this.#waiting) {
      if (service === undefined || services.has(service)) return true;
    }
    return false;
  }

  /** Inserts calls before those that wait, since they came earlier. */
  restore(calls: readonly WaitingCall[]): void {
    const later = [...this.#waiting];
    for (const { call } of later) this.#waiting.delete(call);
    for (const { call, deadline, service, priority } of calls) {
      this.add(call, deadline, service, priority);
    }
    for (const waiting of later) this.#waiting.add(waiting, waiting.priority);
  }

  add(
    call: CallNumber,
    deadline: Millis,
    service?: string,
    priority?: number,
    isQuick = false,
  ): void {
    if (!isQuick) this.#slow.add(call);
    const waiting = (service ?? priority) === undefined
      ? { call, deadline }
      : { call, deadline, service, priority };
    this.#waiting.add(waiting, priority);
    this.#earliest = Math.min(this.#earliest, deadline);
  }

  /** Removes and returns the call whose turn it is, among those that `accepts` allows. */
  take(accepts?: (call: WaitingCall) => boolean): WaitingCall | undefined {
    const taken = this.#waiting.take(accepts);
    if (taken !== undefined) this.#slow.delete(taken.call);
    return taken;
  }

  remove(call: CallNumber): boolean {
    this.#slow.delete(call);
    return this.#waiting.delete(call);
  }

  /** Removes and returns the expired calls. */
  expire(now: Millis): CallNumber[] {
    const expired: CallNumber[] = [];
    this.#earliest = Infinity;
    for (const { call, deadline } of this.#waiting) {
      if (deadline <= now) expired.push(call);
      else this.#earliest = Math.min(this.#earliest, deadline);
    }
    for (const call of expired) this.remove(call);
    return expired;
  }

  takeAll(): CallNumber[] {
    return this.expire(Infinity);
  }
}
