import {
  CALL_TIMEOUT_MS,
  checkOptions,
  ClusterError,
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
  Fifo,
  REQUEST_EVENTS,
} from "../fanout/mod.ts";
import type { PublishOptions } from "./api.ts";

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

/** Hands events to a member. */
export type SendEvents = (publication: Publication) => Promise<unknown>;

interface Pending extends Publication {
  bytes: number;
  readonly done: PromiseWithResolvers<void>;
}

/** Collects one program's events into requests, and sends those in order. */
export class Publisher {
  readonly #send: SendEvents;
  readonly #warn: (error: ClusterError) => void;
  readonly #encoder = new EventEncoder();
  readonly #queue = new Fifo<Pending>();
  /** The last request in the queue. */
  #open: Pending | undefined;
  /** Resolves when the last request of plain `publish` calls completes. */
  #flushed: Promise<void> | undefined;
  #isSending = false;
  #bytes = 0;
  #failure: { error: ClusterError; lost: number } | undefined;

  /** `warn` gets the first failure after each flush. */
  constructor(send: SendEvents, warn: (error: ClusterError) => void) {
    this.#send = send;
    this.#warn = warn;
  }

  /** Whether everything has been sent and answered. */
  get isIdle(): boolean {
    return this.#bytes === 0;
  }

  /** Queues an event, or throws. The promise can only reject if `isAwaited`. */
  add(topic: string, body: unknown, isAwaited: boolean, options?: PublishOptions): Promise<void> {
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
      open = this.#open = { events: [], isAwaited, timeoutMs, traceparent, bytes: 0, done };
      this.#queue.push(open);
      if (!isAwaited) this.#flushed = done.promise;
      if (!this.#isSending) void this.#sendAll();
    }
    open.events.push(event);
    open.bytes += bytes;
    this.#bytes += bytes;
    if (!isAwaited) return open.done.promise;
    const index = open.events.length - 1;
    return open.done.promise.catch((error) => failOwn(error, index));
  }

  /** See `EventAccess.flush`. */
  async flush(): Promise<void> {
    await this.#flushed;
    if (this.#failure === undefined) return;
    const { error, lost } = this.#failure;
    this.#failure = undefined;
    throw ClusterError.from({ ...error.toJSON(), details: { ...error.details, lost } });
  }

  async #sendAll(): Promise<void> {
    this.#isSending = true;
    // Later events of this tick share the request.
    await undefined;
    for (let next = this.#queue.shift(); next !== undefined; next = this.#queue.shift()) {
      if (next === this.#open) this.#open = undefined;
      const { isAwaited, bytes, done } = next;
      const sent = (isAwaited ? this.#send(next) : this.#sendPlain(next))
        .finally(() => this.#bytes -= bytes)
        .then(() => done.resolve(), done.reject);
      // Send one at a time, so that a retry cannot reorder them. An awaited request blocks no
      // other.
      if (!isAwaited) await sent;
    }
    this.#isSending = false;
  }

  async #sendPlain(publication: Publication): Promise<void> {
    try {
      await this.#send(publication);
    } catch (thrown) {
      const error = ClusterError.from(thrown);
      const { events } = publication;
      // One forbidden topic fails the whole request, so the others are sent again.
      const denied = error.code === "FORBIDDEN" ? error.details?.["name"] : undefined;
      const allowed = events.filter(({ topic }) => topic !== denied);
      const rest = allowed.length < events.length ? allowed : [];
      if (this.#failure === undefined) this.#warn(error);
      (this.#failure ??= { error, lost: 0 }).lost += events.length - rest.length;
      if (rest.length > 0) await this.#sendPlain({ ...publication, events: rest });
    }
  }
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
