import {
  type Clock,
  ClusterError,
  FailureStreaks,
  type Json,
  type Millis,
  OUTCOME_UNKNOWN,
  PriorityQueue,
  unsupported,
} from "../../../base/core/mod.ts";
import {
  type CallFate,
  type ConnectionCalls,
  DeadlineSweep,
  notTransactional,
  type ParticipantChannel,
  type ParticipantSlot,
  priorityOf,
  type QueueingHandler,
  type QueueingOptions,
  type ServedCall,
  type Swept,
} from "../../../base/rpc/mod.ts";
import type { Connection } from "../../../base/transport/mod.ts";
import { OFFERED_CALLS_WAITING, WITHDRAWN_STREAM_MS } from "../limits.ts";
import type { Pipe } from "../../../base/streams/mod.ts";

/** A client that serves calls over its connection. */
export interface Offerer {
  readonly connection: Connection;
  /** If it takes part in transactions: the services that it offers. */
  readonly transactional?: ReadonlySet<string> | undefined;
  /** Its limit of concurrent calls, over all its services. */
  readonly concurrency: number;
  /** Its calls in flight, over all its services. */
  running: number;
  /** Whether it is silent, and others take its calls. */
  isPassedOver: boolean;
  /** Whether it is silent, so that calls stay queued and can still go elsewhere. */
  isHeld: boolean;
  /** Called when it may have a free slot. */
  readonly settled: Set<() => void>;
}

/** A call that waits for a free client. */
interface WaitingCall {
  readonly deadline: Millis;
  start(offerer: Offerer): void;
  refuse(error: ClusterError): void;
}

/**
 * The clients that offer one service through this member, with one shared queue. A call goes to the
 * client with the fewest calls in flight, unless its calls only fail.
 */
export class OfferPool implements Swept {
  readonly service: string;
  readonly #clock: Clock;
  readonly #calls: ConnectionCalls;
  readonly #offerers = new Set<Offerer>();
  readonly #waiting = new PriorityQueue<WaitingCall>((call) => call);
  readonly #streams = new Map<Pipe, Offerer>();
  readonly #streaks = new FailureStreaks<Offerer>();
  readonly #sweep: DeadlineSweep<OfferPool>;

  constructor(service: string, clock: Clock, calls: ConnectionCalls) {
    this.service = service;
    this.#clock = clock;
    this.#calls = calls;
    this.#sweep = new DeadlineSweep(clock, (_pool, now) => this.#expire(now));
  }

  /** The number of queued calls. */
  get size(): number {
    return this.#waiting.size;
  }

  get isEmpty(): boolean {
    return this.#offerers.size === 0;
  }

  /** Whether a client that is not passed over offers it, other than `except`. */
  isServed(except?: Offerer): boolean {
    return [...this.#offerers].some((each) => each !== except && !each.isPassedOver);
  }

  get options(): QueueingOptions {
    const offerers = this.#offerers;
    return {
      participants: {
        get services(): string[] {
          const [first = [], ...others] = Array.from(offerers, (each) => each.transactional);
          return [...first].filter((name) => others.every((each) => each?.has(name)));
        },
        isLocal: false,
        reserve: (context) => this.#inTurn(context, (offerer) => this.#reserve(offerer)),
      },
      isQueueing: true,
      isRelaying: true,
      slots: () => [...this.#offerers].reduce((sum, { concurrency }) => sum + concurrency, 0),
      isFree: () => this.#free() !== undefined,
      load: () => {
        let running = 0;
        for (const offerer of this.#offerers) running += offerer.running;
        return { running, waiting: this.#waiting.size, workers: this.#offerers.size };
      },
    };
  }

  /** Adds a client. It gets queued calls when its `settled` callbacks next run. */
  add(offerer: Offerer): void {
    this.#offerers.add(offerer);
    offerer.settled.add(this.#next);
  }

  remove(offerer: Offerer): void {
    this.#offerers.delete(offerer);
    this.#streaks.forget(offerer);
    offerer.settled.delete(this.#next);
    for (const [pipe, servedBy] of this.#streams) if (servedBy === offerer) this.#drain(pipe);
  }

  /** Fails the queued calls as unstarted, so that they can be retried elsewhere. */
  refuseWaiting(): void {
    if (this.isEmpty) this.#sweep.stop();
    this.#refuseAll("UNAVAILABLE", `Nobody offers "${this.service}" here any more`);
  }

  /** Limits a stream's remaining time, since it could otherwise block a withdrawal forever. */
  #drain(pipe: Pipe): void {
    const offerer = this.#streams.get(pipe);
    const timer = this.#clock.setTimer(WITHDRAWN_STREAM_MS, () => {
      if (this.#streams.get(pipe) !== offerer) return;
      const reason = `The client that offered "${this.service}" has withdrawn it`;
      pipe.fail(new ClusterError("SHUTTING_DOWN", reason, OUTCOME_UNKNOWN));
    });
    pipe.onClose(() => timer.cancel());
  }

  /** Serves a call as soon as a client is free. */
  readonly serve: QueueingHandler = (body, context, fate) =>
    this.#inTurn(context, (offerer) => this.#send(offerer, body, context, fate));

  /** Reaches one client, bypassing the queue. */
  channelTo(offerer: Offerer): ParticipantChannel {
    return { call: (body, context, fate) => this.#send(offerer, body, context, fate, 0) };
  }

  #reserve(offerer: Offerer): Promise<ParticipantSlot> {
    if (offerer.transactional === undefined) return Promise.reject(notTransactional(this.service));
    offerer.running++;
    const release = (): void => {
      offerer.running--;
      for (const settled of offerer.settled) settled();
    };
    return Promise.resolve({
      ...this.channelTo(offerer),
      concurrency: offerer.concurrency,
      hasOnePhase: offerer.connection.supports("one-phase"),
      release,
    });
  }

  #inTurn<T>(context: ServedCall, run: (offerer: Offerer) => Promise<T>): Promise<T> {
    const start = (offerer: Offerer): Promise<T> => {
      if (this.#streaks.hasFailing) this.#streaks.sent(offerer, this.#clock.now());
      return run(offerer);
    };
    const free = this.#waiting.size === 0 ? this.#free() : undefined;
    if (free !== undefined) return start(free);
    if (this.#waiting.size >= OFFERED_CALLS_WAITING) {
      const reason = `${OFFERED_CALLS_WAITING} calls to "${this.service}" are already queued here`;
      throw new ClusterError("OVERLOADED", reason);
    }
    return new Promise((resolve, reject) => {
      const call: WaitingCall = {
        deadline: context.deadline,
        start: (offerer) => resolve(start(offerer)),
        refuse: reject,
      };
      this.#waiting.add(call, priorityOf(context));
      this.#sweep.watch(this, call.deadline);
      this.#awaitRest();
      context.onAbandoned = (reason) => this.#waiting.delete(call) && reject(reason);
    });
  }

  async #send(
    offerer: Offerer,
    body: Json,
    context: ServedCall,
    fate: CallFate,
    slots = 1,
  ): Promise<Json> {
    const { service, deadline, principal, trace, traceparent, tracestate, pipe } = context;
    const { connection } = offerer;
    if (pipe !== undefined && !connection.supports("streams")) {
      throw unsupported("streams", `The client that offers "${service}"`);
    }
    const timeoutMs = Math.max(1, Math.ceil(deadline - this.#clock.now()));
    // A client's claim that a call never started is not trusted.
    fate.isUnstarted = false;
    offerer.running += slots;
    if (pipe !== undefined) this.#streams.set(pipe, offerer);
    try {
      const reply = await this.#calls.call(connection, {
        service,
        body,
        timeoutMs,
        parent: context,
        principal,
        trace,
        traceparent,
        tracestate,
        inbox: context.client,
        meta: context.meta,
        pipe,
        carried: context.carried,
        tx: context.tx,
        branch: context.branch,
        branchTimeoutMs: context.branchTimeoutMs,
      });
      this.#streaks.succeeded(offerer);
      return reply;
    } catch (error) {
      const hasThrown = error instanceof ClusterError && error.code === "HANDLER_FAILED";
      if (hasThrown && this.#offerers.has(offerer)) {
        this.#streaks.failed(offerer, this.#clock.now());
      }
      if (!connection.isOver) throw error;
      const reason = `The program that served "${service}" closed its connection`;
      throw new ClusterError("WORKER_LOST", reason, { ...OUTCOME_UNKNOWN, cause: error });
    } finally {
      offerer.running -= slots;
      if (pipe !== undefined) this.#streams.delete(pipe);
      for (const settled of offerer.settled) settled();
    }
  }

  /** The least loaded client that has a free slot. */
  #free(): Offerer | undefined {
    let free: Offerer | undefined;
    for (const offerer of this.#usable()) {
      if (!isOpen(offerer) || !hasSlot(offerer)) continue;
      if (free === undefined || offerer.running < free.running) free = offerer;
    }
    return free;
  }

  #usable(): Iterable<Offerer> {
    if (!this.#streaks.hasFailing) return this.#offerers;
    return this.#streaks.usable([...this.#offerers].filter(isOpen), this.#clock.now(), hasSlot);
  }

  /** Has the sweep dispatch queued calls when a failing client may get one. */
  #awaitRest(): void {
    if (!this.#streaks.hasFailing || this.#waiting.size === 0) return;
    this.#sweep.watch(this, this.#streaks.nextRestEnd(this.#clock.now()));
  }

  /** Dispatches queued calls while clients are free. */
  readonly #next = (): void => {
    while (this.#waiting.size > 0) {
      const free = this.#free();
      if (free === undefined) break;
      this.#waiting.take()?.start(free);
    }
    this.#awaitRest();
    // A leaving node has sent them `bye`, so they get no more calls.
    const isLeaving = [...this.#offerers].every(({ connection }) => connection.isClosing);
    if (isLeaving) this.#refuseAll("SHUTTING_DOWN", "The node is leaving the cluster");
  };

  #refuseAll(code: "SHUTTING_DOWN" | "UNAVAILABLE", reason: string): void {
    while (this.#waiting.size > 0) this.#waiting.take()?.refuse(new ClusterError(code, reason));
  }

  #expire(now: Millis): Millis {
    let earliest = Infinity;
    for (const call of this.#waiting) {
      if (call.deadline > now) earliest = Math.min(earliest, call.deadline);
      else {
        this.#waiting.delete(call);
        call.refuse(
          new ClusterError("TIMEOUT", `No worker was free in time for "${this.service}"`),
        );
      }
    }
    if (this.#streaks.hasFailing) this.#next();
    return earliest;
  }
}

function isOpen({ connection, isPassedOver, isHeld }: Offerer): boolean {
  return !connection.isOver && !connection.isClosing && !isPassedOver && !isHeld;
}

function hasSlot({ running, concurrency }: Offerer): boolean {
  return running < concurrency;
}
