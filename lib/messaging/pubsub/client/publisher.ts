import {
  CALL_TIMEOUT_MS,
  checkOptions,
  type Clock,
  ClusterError,
  Fifo,
  isInDoubt,
  type Millis,
  type OptionAdvice,
  type OptionNames,
} from "../../../base/core/mod.ts";
import { checkCall } from "../../../base/rpc/mod.ts";
import {
  BACKLOG_CHARACTERS,
  type EncodedEvent,
  EVENT_BATCH_BYTES,
  EventEncoder,
  HELD_UP_MS,
  REQUEST_EVENTS,
} from "../fanout/mod.ts";
import type { PublishOptions } from "./api.ts";
import { LazyPromise } from "./lazy_promise.ts";

const PUBLISH_OPTIONS: OptionNames<PublishOptions> = { timeoutMs: true, traceparent: true };
const PUBLISH_ADVICE: OptionAdvice = [[/^wait$/, "use publishAndWait"]];

/** Events that are published together. */
export interface Publication {
  /** Whether transactional subscribers get the events apart, with their transaction. */
  readonly isInTransaction?: boolean;
  /** The events, in order. */
  readonly events: EncodedEvent[];
  /** Whether the publisher waits for queues and subscribers. */
  readonly isAwaited: boolean;
  /** How long it may take. */
  readonly timeoutMs: Millis;
  /** The trace of all these events. */
  readonly traceparent?: string | undefined;
  /** The publisher's identity, in a secured cluster. */
  readonly principal?: string | undefined;
}

/** How events reach a member. */
export interface EventSender {
  /** Hands events to a member. */
  readonly send: (publication: Publication) => Promise<unknown>;
  /** Times the wait for a request that is held up. */
  readonly clock: Clock;
  /** Whether the newest request of plain events still waits for a connection. */
  isUnsent?(): boolean;
  /** If the member is this process: resolves when the events so far have left it. */
  handedOver?(): Promise<void> | undefined;
}

interface Pending extends Publication {
  bytes: number;
  /** Rejects only if `isAwaited`. */
  readonly done: PromiseWithResolvers<void>;
  /** The outcome of the event at a position, for a caller of plain `publish` that asks for it. */
  readonly outcome: (position: number) => Promise<void>;
  /** The positions of the events whose callers have asked. */
  asked?: Set<number>;
  /** The errors of plain events, by position. */
  failures?: Map<number, ClusterError>;
}

/** Collects one program's events into requests, and sends those in order. */
export class Publisher {
  readonly #sender: EventSender;
  readonly #warn: (error: ClusterError) => void;
  readonly #encoder = new EventEncoder();
  readonly #queue = new Fifo<Pending>();
  /** The last request in the queue; unset exactly when that is empty. */
  #open: Pending | undefined;
  /** The requests of plain `publish` calls that have no answer yet. */
  readonly #unanswered = new Set<Pending>();
  /** The last of those that was sent, until the member is known to have it. */
  #inTransit: Pending | undefined;
  #isSending = false;
  #bytes = 0;
  #failure: { error: ClusterError; lost: number } | undefined;

  /** `warn` gets the first failure after each flush. */
  constructor(sender: EventSender, warn: (error: ClusterError) => void) {
    this.#sender = sender;
    this.#warn = warn;
  }

  /** Whether everything has been sent and answered. */
  get isIdle(): boolean {
    return this.#bytes === 0;
  }

  /** Queues an event, or throws. It is short, so that an ignored result can be optimized away. */
  add(topic: string, body: unknown, options?: PublishOptions): Promise<void> {
    const { outcome, events } = this.#append(topic, body, false, options);
    return new LazyPromise(outcome, events.length - 1);
  }

  /** Queues an event of `publishAndWait`, or throws. */
  addAwaited(topic: string, body: unknown, options?: PublishOptions): Promise<void> {
    const { done, events } = this.#append(topic, body, true, options);
    const index = events.length - 1;
    return done.promise.catch((error) => failOwn(error, index));
  }

  /** Returns the request that the event has become the last of. */
  #append(topic: string, body: unknown, isAwaited: boolean, options?: PublishOptions): Pending {
    checkOptions("publish", options, PUBLISH_OPTIONS, PUBLISH_ADVICE);
    const event = this.#encoder.encode(topic, body);
    const { bytes } = event;
    if (this.#bytes >= BACKLOG_CHARACTERS) {
      const reason = `Cannot publish on "${topic}": ${BACKLOG_CHARACTERS} bytes are unsent`;
      throw new ClusterError("OVERLOADED", `${reason}; await flush() or publishAndWait()`);
    }
    const timeoutMs = options?.timeoutMs ?? CALL_TIMEOUT_MS;
    const traceparent = options?.traceparent;
    let open = this.#open;
    if (
      open === undefined || open.bytes + bytes > EVENT_BATCH_BYTES ||
      open.events.length >= REQUEST_EVENTS || open.isAwaited !== isAwaited ||
      open.timeoutMs !== timeoutMs || open.traceparent !== traceparent ||
      // A slow subscriber or a full queue must not fail events on other topics.
      (isAwaited && open.events[0]?.topic !== topic)
    ) {
      checkCall(topic, { timeoutMs });
      const done = Promise.withResolvers<void>();
      const outcome = (position: number) => this.#outcome(request, position);
      const request: Pending = {
        events: [],
        isAwaited,
        timeoutMs,
        traceparent,
        bytes: 0,
        done,
        outcome,
      };
      open = this.#open = request;
      this.#queue.push(open);
      if (!isAwaited) this.#unanswered.add(open);
      if (!this.#isSending) void this.#sendAll();
    }
    open.events.push(event);
    open.bytes += bytes;
    this.#bytes += bytes;
    return open;
  }

  /** See `EventAccess.flush`. */
  async flush(): Promise<void> {
    await Promise.all(Array.from(this.#unanswered, ({ done }) => done.promise));
    await this.#sender.handedOver?.();
    if (this.#failure === undefined) return;
    const { error, lost } = this.#failure;
    this.#failure = undefined;
    throw ClusterError.from({ ...error.toJSON(), details: { ...error.details, lost } });
  }

  async #outcome(request: Pending, position: number): Promise<void> {
    (request.asked ??= new Set()).add(position);
    await request.done.promise;
    const error = request.failures?.get(position);
    if (error !== undefined) throw error;
    await this.#sender.handedOver?.();
  }

  async #sendAll(): Promise<void> {
    this.#isSending = true;
    // Later events of this tick share the request.
    await undefined;
    do {
      // Send one at a time, so that a retry cannot reorder them. An awaited request blocks no
      // other.
      if (this.#inTransit !== undefined) await this.#arrival(this.#inTransit);
      const next = this.#queue.shift() as Pending;
      if (next === this.#open) this.#open = undefined;
      this.#inTransit = next.isAwaited ? undefined : next;
      this.#dispatch(next);
    } while (this.#open !== undefined);
    this.#isSending = false;
  }

  #dispatch(request: Pending): void {
    const { isAwaited, bytes, done } = request;
    const sent = isAwaited ? this.#sender.send(request) : this.#sendPlain(request);
    sent.finally(() => {
      this.#bytes -= bytes;
      this.#unanswered.delete(request);
      if (this.#inTransit === request) this.#inTransit = undefined;
    }).then(() => done.resolve(), done.reject);
  }

  /**
   * Resolves when the member has a request. Its answer may wait for queues, which must not hold up
   * other topics: the answer to an empty request behind it says as much.
   */
  async #arrival(request: Pending): Promise<void> {
    const { done, timeoutMs } = request;
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const timer = this.#sender.clock.setTimer(HELD_UP_MS, () => resolve(true));
    void done.promise.then(() => resolve(false));
    const isHeldUp = await promise;
    timer.cancel();
    if (!isHeldUp) return;
    // While both wait for a connection, the empty request could overtake it.
    if (this.#sender.isUnsent?.()) return await this.#arrival(request);
    const probe = this.#sender.send({ events: [], isAwaited: false, timeoutMs });
    await Promise.race([done.promise, probe.catch(() => done.promise)]);
  }

  /** Sends a request, or `only` its events at some positions, and records their failures. */
  async #sendPlain(request: Pending, only?: number[]): Promise<void> {
    const { timeoutMs, traceparent } = request;
    const events = only?.map((at) => request.events[at] as EncodedEvent) ?? request.events;
    try {
      await this.#sender.send({ events, isAwaited: false, timeoutMs, traceparent });
    } catch (thrown) {
      const error = ClusterError.from(thrown);
      const positions = only ?? [...events.keys()];
      // One forbidden topic fails the whole request, so the others are sent again.
      const denied = error.code === "FORBIDDEN" ? error.details?.["name"] : undefined;
      const allowed = positions.filter((at) => request.events[at]?.topic !== denied);
      const rest = new Set(allowed.length < positions.length ? allowed : []);
      const errorAt = errorsOfEvents(error);
      positions.forEach((position, index) => {
        if (!rest.has(position)) this.#fail(request, position, errorAt(index));
      });
      if (rest.size > 0) await this.#sendPlain(request, [...rest]);
    }
  }

  #fail(request: Pending, position: number, error: ClusterError | undefined): void {
    if (error === undefined) return;
    (request.failures ??= new Map()).set(position, error);
    if (request.asked?.has(position)) return;
    if (this.#failure === undefined) this.#warn(error);
    const failure = this.#failure ??= { error, lost: 0 };
    failure.lost++;
    // The one error that `flush` throws must not call a repeat safe if it is not for every event.
    if (isInDoubt(error) && !isInDoubt(failure.error)) failure.error = error;
  }
}

/** Splits a plain request's error into one for each event, or none for an event that is stored. */
function errorsOfEvents(error: ClusterError): (index: number) => ClusterError | undefined {
  const { unstored, doubtful, outcome, ...details } = error.details ?? {};
  if (!Array.isArray(unstored) || !Array.isArray(doubtful)) return () => error;
  const refusal = ClusterError.from({ ...error.toJSON(), details });
  const doubt = ClusterError.from({ ...error.toJSON(), details: { ...details, outcome } });
  return (index) => {
    if (doubtful.includes(index)) return doubt;
    return unstored.includes(index) ? refusal : undefined;
  };
}

/** Throws a failed request's error for one of its events, unless that event was stored. */
function failOwn(error: unknown, index: number): void {
  if (!(error instanceof ClusterError)) throw error;
  const { stored, refused, outcome, ...details } = error.details ?? {};
  if (typeof stored !== "number") throw error;
  if (index < stored) return;
  throw ClusterError.from({
    ...error.toJSON(),
    details: refused === undefined ? { ...details, outcome } : details,
  });
}
