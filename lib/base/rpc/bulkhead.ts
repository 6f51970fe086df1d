import {
  type Clock,
  ClusterError,
  isInteger,
  type Json,
  type Millis,
  PriorityQueue,
} from "../core/mod.ts";
import { type CallFate, runHandler, type ServiceHandler } from "./call_context.ts";
import { DeadlineSweep } from "./deadline_sweep.ts";
import { CALLS_PER_LINK, QUEUE_MARGIN_MS, QUEUED_CALLS } from "./limits.ts";
import { priorityOf } from "./meta.ts";
import type { PendingCall } from "./pending_calls.ts";
import type { ServedCall } from "./served_call.ts";
import type { HandleOptions, QueueingHandler, QueueingOptions } from "./handle_options.ts";

interface WaitingCall extends PendingCall {
  start(): void;
  refuse(error: ClusterError): void;
}

/**
 * Limits one service's concurrent calls, so that a slow service cannot starve others (Nygard,
 * "Release It!", 2007). A queued call is rejected shortly before its deadline, so that its caller
 * learns that it never started.
 */
export class Bulkhead {
  /** Whether the service is withdrawn; earlier calls may still wait. */
  isWithdrawn = false;
  readonly #clock: Clock;
  readonly #service: string;
  readonly #handler: ServiceHandler;
  readonly #queue: CallQueue<WaitingCall>;
  readonly #sweep: DeadlineSweep<CallQueue<WaitingCall>>;

  constructor(
    clock: Clock,
    service: string,
    handler: ServiceHandler,
    concurrency: number,
    queue: number,
  ) {
    this.#clock = clock;
    this.#service = service;
    this.#handler = handler;
    this.#queue = new CallQueue(concurrency, queue);
    this.#sweep = new DeadlineSweep(clock, (calls, now) => {
      for (const { refuse } of calls.expire(now)) refuse(this.#late());
      return calls.earliest;
    });
  }

  /** Whether it is withdrawn and its queue is empty, so that it needs no more timers. */
  get isOver(): boolean {
    return this.isWithdrawn && this.#queue.size === 0;
  }

  get options(): QueueingOptions {
    const queue = this.#queue;
    return {
      isQueueing: true,
      slots: () => queue.concurrency,
      isFree: () => queue.running < queue.concurrency,
      load: () => ({ running: queue.running, waiting: queue.size }),
    };
  }

  /** Serves a call as soon as a slot is free. */
  readonly serve: QueueingHandler = (body, context, fate) =>
    this.#inTurn(context, () => this.#run(body, context, fate));

  /** Waits for a slot as a call would, and returns the function that frees it. */
  async occupy(context: ServedCall): Promise<() => void> {
    return await this.#inTurn(context, () => () => this.#leave());
  }

  #inTurn<T>(context: ServedCall, run: () => T | Promise<T>): T | Promise<T> {
    const cameAt = this.#clock.now();
    const turn = Promise.withResolvers<void>();
    const call: WaitingCall = {
      deadline: context.deadline - Math.min(QUEUE_MARGIN_MS, (context.deadline - cameAt) / 5),
      start: turn.resolve,
      refuse: turn.reject,
    };
    const entry = this.#queue.enter(call, priorityOf(context));
    if (entry === "runs") return run();
    if (entry === "full") throw this.#full();
    context.onAbandoned = (reason) => this.#queue.remove(call) && call.refuse(reason);
    this.#sweep.watch(this.#queue, call.deadline);
    return turn.promise.then(() => {
      if (!context.isAbandoned) return run();
      this.#leave();
      throw context.signal.reason;
    });
  }

  stop(): void {
    this.#sweep.stop();
  }

  #run(body: Json, context: ServedCall, fate: CallFate): ReturnType<ServiceHandler> {
    fate.isUnstarted = false;
    let result: ReturnType<ServiceHandler> = undefined;
    try {
      result = runHandler(this.#handler, body, context);
    } finally {
      if (result instanceof Promise) result.then(() => this.#leave(), () => this.#leave());
      else this.#leave();
    }
    return result;
  }

  #leave(): void {
    this.#queue.leave()?.start();
  }

  #full(): ClusterError {
    const { concurrency, capacity } = this.#queue;
    const reason =
      `${concurrency} calls to "${this.#service}" are running here, and ${capacity} are queued`;
    return new ClusterError("OVERLOADED", reason);
  }

  #late(): ClusterError {
    const reason = `"${this.#service}" could not start the call before its deadline`;
    return new ClusterError("TIMEOUT", reason);
  }
}

/**
 * Creates a service's bulkhead, or returns `undefined` if its concurrency is unlimited.
 *
 * @throws {RangeError} for an invalid `concurrency` or `queue`.
 */
export function bulkheadOf(
  clock: Clock,
  service: string,
  handler: ServiceHandler,
  { concurrency, queue }: HandleOptions,
): Bulkhead | undefined {
  if (concurrency === undefined && queue === undefined) return undefined;
  if (!isInteger(concurrency, 1, CALLS_PER_LINK)) {
    throw new RangeError(`Invalid concurrency ${concurrency}: expected 1 to ${CALLS_PER_LINK}`);
  }
  if (queue !== undefined && !isInteger(queue, 0, CALLS_PER_LINK)) {
    throw new RangeError(`Invalid queue ${queue}: expected 0 to ${CALLS_PER_LINK}`);
  }
  return new Bulkhead(clock, service, handler, concurrency, queue ?? QUEUED_CALLS);
}

type Entry = "runs" | "waits" | "full";

/** Runs up to `concurrency` calls at once, and queues up to `capacity` more by priority. */
export class CallQueue<T extends PendingCall> {
  readonly concurrency: number;
  readonly capacity: number;
  readonly #waiting = new PriorityQueue<T>((item) => item);
  /** Invariant: 0 <= #running <= concurrency, and calls wait only at the upper bound. */
  #running = 0;

  constructor(concurrency: number, capacity: number) {
    this.concurrency = concurrency;
    this.capacity = capacity;
  }

  get running(): number {
    return this.#running;
  }

  /** The number of queued calls. */
  get size(): number {
    return this.#waiting.size;
  }

  enter(call: T, priority?: number): Entry {
    if (this.#running < this.concurrency) {
      this.#running++;
      return "runs";
    }
    if (this.#waiting.size >= this.capacity) return "full";
    this.#waiting.add(call, priority);
    return "waits";
  }

  /** Frees a slot, or passes it to the next queued call and returns that call. */
  leave(): T | undefined {
    const next = this.#waiting.take();
    if (next === undefined) this.#running--;
    return next;
  }

  /** Removes a call from the queue, and returns whether it was there. */
  remove(call: T): boolean {
    return this.#waiting.delete(call);
  }

  /** Removes and returns the expired calls. */
  expire(now: Millis): T[] {
    const expired = [...this.#waiting].filter(({ deadline }) => deadline <= now);
    for (const call of expired) this.#waiting.delete(call);
    return expired;
  }

  /** The earliest deadline in the queue, or `Infinity`. */
  get earliest(): Millis {
    let earliest = Infinity;
    for (const { deadline } of this.#waiting) earliest = Math.min(earliest, deadline);
    return earliest;
  }
}
