import type { Millis } from "../../core/mod.ts";
import type { Context } from "./context.ts";
import type { CallFailureCode, CallNumber } from "./interface.ts";
import type { WorkerProcess } from "./worker_process.ts";

/**
 * The worker that the next call goes to: the one with the fewest calls, among equals the one that
 * was used last. So one worker stays warm, and the others idle until they are given up.
 */
export function chooseWorker(workers: Iterable<WorkerProcess>): WorkerProcess | undefined {
  let chosen: WorkerProcess | undefined;
  for (const worker of workers) {
    if (!worker.isFree) continue;
    if (chosen === undefined || isBefore(worker, chosen)) chosen = worker;
  }
  return chosen;
}

function isBefore(a: WorkerProcess, b: WorkerProcess): boolean {
  const more = a.calls.size - b.calls.size;
  return more < 0 || (more === 0 && a.lastUsed > b.lastUsed);
}

/** Hands calls to workers; those for which none is free wait in a queue. */
export class Dispatcher {
  readonly queue = new CallQueue();
  readonly #context: Context;
  readonly #workers: ReadonlyMap<number, WorkerProcess>;
  #lastUse = 0;

  constructor(context: Context, workers: ReadonlyMap<number, WorkerProcess>) {
    this.#context = context;
    this.#workers = workers;
  }

  /** Whether a call would not have to wait. */
  get isFree(): boolean {
    return this.queue.size === 0 && chooseWorker(this.#workers.values()) !== undefined;
  }

  /** Takes a call. */
  call(call: CallNumber, deadline: Millis): void {
    if (deadline <= this.#context.now) return this.#expired(call);
    const worker = this.queue.size === 0 ? chooseWorker(this.#workers.values()) : undefined;
    if (worker !== undefined) return this.#give(worker, call, deadline);
    // Calls whose time is over wait for nothing.
    this.expire();
    if (this.queue.size < this.#context.options.queue) return this.queue.add(call, deadline);
    this.refuse(call, "OVERLOADED", `${this.queue.size} calls are already waiting for a worker`);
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

  /** Nobody waits for a call any more. */
  cancel(call: CallNumber): void {
    if (this.queue.remove(call)) return;
    for (const worker of this.#workers.values()) {
      if (!worker.calls.giveUp(call)) continue;
      worker.calls.limitStream(call, this.#context.now);
      worker.abandonedAt = this.#context.now;
      this.#context.emit({ type: "cancel", worker: worker.id, call, reason: "cancelled" });
      return;
    }
  }

  /** Hands out what waits, as far as workers are free. */
  serve(): void {
    while (this.queue.size > 0) {
      const worker = chooseWorker(this.#workers.values());
      if (worker === undefined) return;
      const { call, deadline } = this.queue.take() as WaitingCall;
      if (deadline <= this.#context.now) this.#expired(call);
      else this.#give(worker, call, deadline);
    }
  }

  /** Fails those that waited until their deadline. */
  expire(): void {
    if (this.queue.earliest > this.#context.now) return;
    for (const call of this.queue.expire(this.#context.now)) this.#expired(call);
  }

  /** Fails all that wait. */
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

  #give(worker: WorkerProcess, call: CallNumber, deadline: Millis): void {
    worker.lastUsed = ++this.#lastUse;
    worker.give(call, deadline);
  }
}

/** A call that waits for a worker. */
interface WaitingCall {
  readonly call: CallNumber;
  readonly deadline: Millis;
}

/** The calls that wait for a worker, the oldest first. */
export class CallQueue {
  /** Their deadlines, in the order of their coming. */
  readonly #waiting = new Map<CallNumber, Millis>();
  /**
   * Stands before the oldest: a map that is read from its beginning each time steps over all that
   * was taken out of it.
   */
  #order = this.#waiting.keys();
  #earliest: Millis = Infinity;

  /** How many wait. */
  get size(): number {
    return this.#waiting.size;
  }

  /** No call's deadline is before this. */
  get earliest(): Millis {
    return this.#earliest;
  }

  /** Puts a call behind the others. */
  add(call: CallNumber, deadline: Millis): void {
    this.#waiting.set(call, deadline);
    this.#earliest = Math.min(this.#earliest, deadline);
  }

  /** Takes the oldest out, with its deadline. */
  take(): WaitingCall | undefined {
    const next = this.#order.next();
    if (next.done) {
      // Nothing is left: whatever is before it was taken out. It stays there, whatever is added.
      this.#order = this.#waiting.keys();
      return undefined;
    }
    const call = next.value;
    const deadline = this.#waiting.get(call) as Millis;
    this.#waiting.delete(call);
    return { call, deadline };
  }

  /** Takes one out that nobody waits for any more; says whether it was here. */
  remove(call: CallNumber): boolean {
    return this.#waiting.delete(call);
  }

  /** Takes out all whose deadline has come. */
  expire(now: Millis): CallNumber[] {
    const expired: CallNumber[] = [];
    this.#earliest = Infinity;
    for (const [call, deadline] of this.#waiting) {
      if (deadline <= now) expired.push(call);
      else this.#earliest = Math.min(this.#earliest, deadline);
    }
    for (const call of expired) this.#waiting.delete(call);
    return expired;
  }

  /** Takes all out: nobody will serve them. */
  takeAll(): CallNumber[] {
    return this.expire(Infinity);
  }
}
