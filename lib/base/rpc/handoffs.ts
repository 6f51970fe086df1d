import {
  CALL_TIMEOUT_MAX_MS,
  type Clock,
  ClusterError,
  encodedLength,
  type Json,
  type Millis,
  onAbort,
  PriorityQueue,
  sleep,
  tally,
} from "../core/mod.ts";
import { failureOf } from "../wire/mod.ts";
import type { InternalCallOptions } from "./call_context.ts";
import type { DrainingCalls } from "./draining_calls.ts";
import {
  HANDOFF_CHARACTERS,
  HANDOFF_LONGEST_PAUSE_MS,
  HANDOFF_SHORTEST_PAUSE_MS,
  HANDOFF_WARNING_MS,
  HANDOFFS,
  QUEUED_CALLS,
} from "./limits.ts";
import { priorityOf } from "./meta.ts";
import { cancelled, timedOut } from "./outgoing_call.ts";

/** The refusals of a service that may come back. */
const ABSENT: ReadonlySet<string> = new Set(
  ["CIRCUIT_OPEN", "SHUTTING_DOWN", "UNAVAILABLE", "UNKNOWN_SERVICE", "UNREACHABLE"],
);

/** Gets a node's warnings. */
export interface WarningSink {
  /** Reports one. */
  emit(event: { event: "warning"; code: string; message: string }): void;
}

/** The handed-off calls of one service. */
interface Backlog {
  /** Its unfinished calls. */
  size: number;
  /** Their total length. */
  characters: number;
  /** Calls that have their turn. Invariant: calls wait only while this is `>= QUEUED_CALLS`. */
  active: number;
  /** How many of those were refused, and pause before their next attempt. */
  paused: number;
  /** Starts the calls that wait for their turn. */
  readonly waiting: PriorityQueue<() => void>;
  /** How many of those each caller has, if any. */
  readonly callers: Map<object | undefined, number>;
}

function emptyBacklog(): Backlog {
  const waiting = new PriorityQueue<() => void>((resume) => resume);
  return { size: 0, characters: 0, active: 0, paused: 0, waiting, callers: new Map() };
}

/** Runs `start` at the call's turn. Until then, the returned function withdraws it. */
function enqueue(
  { waiting, callers }: Backlog,
  options: InternalCallOptions,
  start: () => void,
): () => void {
  const count = (change: number) => tally(callers, options.caller, change);
  const entry = (): void => {
    count(-1);
    start();
  };
  count(1);
  waiting.add(entry, priorityOf(options));
  return () => void (waiting.delete(entry) && count(-1));
}

/** Makes one attempt at a call. It reports every failure through its promise. */
export type HandoffAttempt = (options: InternalCallOptions) => Promise<Json>;

/**
 * Calls with `meta.handoff`, which this node makes as its own: they wait for room in a full queue,
 * and their caller's timeout, cancellation or exit discards only the reply.
 */
export class Handoffs {
  /** A token for each unfinished call, which a leaving node drains. */
  readonly held: Set<object> = new Set();
  readonly #clock: Clock;
  readonly #draining: DrainingCalls;
  readonly #events: WarningSink | undefined;
  readonly #backlogs = new Map<string, Backlog>();
  #characters = 0;
  #abort = new AbortController();
  #warnedAt: Millis = -Infinity;

  /** `events` gets the failures that no caller sees. */
  constructor(clock: Clock, draining: DrainingCalls, events: WarningSink | undefined) {
    this.#clock = clock;
    this.#draining = draining;
    this.#events = events;
  }

  /** Whether the node is leaving, and waits for these calls. */
  get isDraining(): boolean {
    return this.#draining.isLeaving;
  }

  /**
   * Takes a call over. Resolves with its reply, or at once if its `handoff` is `"no-reply"`.
   *
   * @throws {ClusterError} `OVERLOADED` if it is not accepted.
   */
  take(
    service: string,
    body: Json,
    options: InternalCallOptions,
    attempt: HandoffAttempt,
  ): Promise<Json> {
    const { handoff, ...meta } = options.meta ?? {};
    const hasReply = handoff !== "no-reply";
    const isForward = meta["forwards"] !== undefined;
    const characters = encodedLength([body, meta]);
    const backlog = this.#backlogs.get(service) ?? emptyBacklog();
    if (!hasReply && (backlog.active >= QUEUED_CALLS || backlog.paused > 0)) {
      throw new ClusterError("OVERLOADED", `The queue of "${service}" is full`);
    }
    const exceeds = (share: number, size: number, held: number): boolean =>
      size >= HANDOFFS * share || held + characters > HANDOFF_CHARACTERS * share;
    // A stuck service must not crowd out the others, nor new calls the forwards of accepted work.
    const isFull = exceeds(isForward ? 1 : 0.75, this.held.size, this.#characters) ||
      (!isForward && exceeds(0.5, backlog.size, backlog.characters));
    if (isFull) {
      const error = new ClusterError("OVERLOADED", "This node holds too many asynchronous calls");
      // Its caller may never read the reply.
      if (hasReply) this.#warn(service, error);
      throw error;
    }
    const { fate = { isUnstarted: true }, signal } = options;
    const isAwaited = (): boolean => hasReply && signal?.aborted !== true;
    const isRetried = ({ code }: ClusterError): boolean =>
      code === "OVERLOADED" || (ABSENT.has(code) && (isForward || !isAwaited()));
    const token = {};
    const own = { ...options, meta, signal: this.#abort.signal, fate: { isUnstarted: true } };
    const deliver = () => this.#deliver(backlog, own, attempt, isRetried);
    fate.isUnstarted = false;
    this.held.add(token);
    this.#draining.add(token);
    this.#characters += characters;
    backlog.characters += characters;
    backlog.size++;
    this.#backlogs.set(service, backlog);
    // A forward does not wait, since the calls ahead of it may be waiting for its reply.
    const reply = backlog.active < QUEUED_CALLS || isForward
      ? deliver()
      : new Promise<Json>((resolve, reject) => {
        enqueue(backlog, options, () => void deliver().then(resolve, reject));
      });
    reply.catch((error) => {
      if (isAwaited()) fate.isUnstarted = own.fate.isUnstarted;
      else if (!own.signal.aborted) this.#warn(service, error);
    }).finally(() => {
      this.held.delete(token);
      this.#draining.over(token);
      this.#characters -= characters;
      backlog.characters -= characters;
      if (--backlog.size === 0) this.#backlogs.delete(service);
    });
    return hasReply ? reply : Promise.resolve(null);
  }

  /** Whether some of a caller's calls have yet to be sent to the service. */
  holdsBack(service: string, caller: object | undefined): boolean {
    return caller !== undefined && this.#backlogs.get(service)?.callers.has(caller) === true;
  }

  /** Makes an ordinary call after those that `holdsBack` has found, with the time that is left. */
  follow<Reply>(
    service: string,
    options: InternalCallOptions,
    timeoutMs: Millis,
    send: (leftMs: Millis) => Reply | Promise<Reply>,
  ): Promise<Reply> {
    const { signal } = options;
    if (signal?.aborted) return Promise.reject(cancelled(service, signal, false));
    const deadline = this.#clock.now() + timeoutMs;
    const { promise, resolve } = Promise.withResolvers<Reply>();
    const end = (outcome: Promise<Reply>): void => {
      withdraw();
      timer.cancel();
      stopListening();
      resolve(outcome);
    };
    const start = async () => await send(Math.max(1, Math.ceil(deadline - this.#clock.now())));
    const fail = (error: ClusterError): void => end(Promise.reject(error));
    const withdraw = enqueue(this.#backlogs.get(service) as Backlog, options, () => end(start()));
    const timer = this.#clock.setTimer(
      timeoutMs,
      () => fail(timedOut(service, timeoutMs, undefined)),
    );
    const stopListening = onAbort(signal, () => fail(cancelled(service, signal, false)));
    return promise;
  }

  /** Cancels all calls, because the node stops waiting for them. */
  abandon(): void {
    if (this.held.size === 0) return;
    const message = `${this.held.size} asynchronous calls had not finished, and may never run`;
    this.#events?.emit({ event: "warning", code: "SHUTTING_DOWN", message });
    this.held.clear();
    this.#abort.abort();
    this.#abort = new AbortController();
  }

  async #deliver(
    backlog: Backlog,
    options: InternalCallOptions & { signal: AbortSignal; fate: { isUnstarted: boolean } },
    attempt: HandoffAttempt,
    isRetried: (error: ClusterError) => boolean,
  ): Promise<Json> {
    const { signal, fate } = options;
    const deadline = this.#clock.now() + CALL_TIMEOUT_MAX_MS;
    let timeoutMs = CALL_TIMEOUT_MAX_MS;
    let pauseMs = HANDOFF_SHORTEST_PAUSE_MS;
    backlog.active++;
    try {
      while (true) {
        try {
          return await attempt({ ...options, timeoutMs });
        } catch (error) {
          const isRefused = fate.isUnstarted && error instanceof ClusterError && isRetried(error);
          if (!isRefused) throw error;
          backlog.paused++;
          await sleep(this.#clock, pauseMs, signal);
          backlog.paused--;
          pauseMs = Math.min(2 * pauseMs, HANDOFF_LONGEST_PAUSE_MS);
          timeoutMs = Math.floor(deadline - this.#clock.now());
          if (timeoutMs <= 0 || signal.aborted) throw error;
        }
      }
    } finally {
      backlog.active--;
      while (backlog.active < QUEUED_CALLS && backlog.waiting.size > 0) backlog.waiting.take()?.();
    }
  }

  #warn(service: string, thrown: unknown): void {
    const { code, message: reason } = failureOf(`Service "${service}"`, thrown);
    const now = this.#clock.now();
    // That code is a result which the service chose to return.
    if (code === "TPESVCFAIL" || now < this.#warnedAt + HANDOFF_WARNING_MS) return;
    this.#warnedAt = now;
    const message = `An asynchronous call to "${service}" failed: ${reason}`;
    this.#events?.emit({ event: "warning", code, message });
  }
}
