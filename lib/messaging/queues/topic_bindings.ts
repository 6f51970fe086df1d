import {
  ClusterError,
  Fifo,
  isInDoubt,
  type Millis,
  OUTCOME_UNKNOWN,
} from "../../base/core/mod.ts";
import type { NodeContext } from "../../base/part/mod.ts";
import type { Publication } from "../pubsub/client/mod.ts";
import { BACKLOG_CHARACTERS, type EncodedEvent, EVENT_BATCH_BYTES } from "../pubsub/fanout/mod.ts";
import type { EventStore } from "../pubsub/mod.ts";
import type { BoundTopics } from "./bound_topics.ts";
import { BATCH_JOBS, type QueueEngine, type QueueReply } from "./protocol/mod.ts";

/** The share of its time that the engine gets, so that it can explain a failure. */
const ENGINE_TIME = 0.95;

/** An event on its way to the queues. */
interface Entry {
  readonly event: EncodedEvent;
  /** Its position in its publication. */
  readonly position: number;
  /** Why it is not stored, or may not be, as of now. */
  failure: ClusterError | undefined;
}

/** The events of one publication that queues are bound to. */
interface Ticket {
  readonly entries: Entry[];
  readonly bytes: number;
  readonly giveUpAt: Millis;
  /** Answers the publisher. Only the first call counts. */
  readonly end: () => void;
}

/** Tickets of one caller that share a request to the engine. */
interface Round extends Pick<Publication, "principal" | "traceparent"> {
  readonly tickets: Ticket[];
  events: number;
  bytes: number;
}

/** Passes events to the queues bound to their topics, and tells each publisher the outcome. */
export class TopicBindings implements EventStore {
  lost = 0;
  readonly #node: NodeContext;
  readonly #engine: QueueEngine;
  readonly #bound: BoundTopics;
  readonly #waiting = new Fifo<Round>();
  /** The last of those, which more tickets may join. */
  #open: Round | undefined;
  #bytes = 0;
  #storing: Promise<void> | undefined;
  readonly #notTried = new ClusterError("TIMEOUT", "Earlier events still wait for the queues");
  readonly #unanswered = new ClusterError("TIMEOUT", "No answer in time", OUTCOME_UNKNOWN);

  /** Asks nothing until an event is published. */
  constructor(node: NodeContext, engine: QueueEngine, bound: BoundTopics) {
    this.#node = node;
    this.#engine = engine;
    this.#bound = bound;
  }

  prepare(): void {
    this.#bound.prepare();
  }

  async store(publication: Publication): Promise<number> {
    const { jobs, stored, error } = await this.#storeInParts(publication);
    if (error === undefined) return jobs;
    if (stored === 0) throw error;
    // A publisher that does not read `stored` must not conclude that nothing was.
    const details = { ...error.details, ...OUTCOME_UNKNOWN.details, stored };
    throw ClusterError.from({
      ...error.toJSON(),
      details: isInDoubt(error)
        ? details
        : { ...details, refused: publication.events.length - stored },
    });
  }

  storeIfBound(publication: Publication): Promise<void> | undefined {
    const giveUpAt = this.#node.ports.clock.now() + publication.timeoutMs;
    const learning = this.#bound.learning();
    if (learning === undefined) return this.#enqueue(publication, giveUpAt);
    return learning.then(() => this.#enqueue(publication, giveUpAt));
  }

  async emptied(): Promise<void> {
    await this.#bound.learned;
    await this.#storing;
  }

  #enqueue(publication: Publication, giveUpAt: Millis): Promise<void> | undefined {
    const { events } = publication;
    const entries = this.#bound.positionsIn(events).map((position): Entry => (
      { event: events[position] as EncodedEvent, position, failure: this.#notTried }
    ));
    if (entries.length === 0) return undefined;
    const bytes = entries.reduce((sum, { event }) => sum + event.bytes, 0);
    const { clock } = this.#node.ports;
    const { promise, resolve: end } = Promise.withResolvers<void>();
    const timer = clock.setTimer(Math.max(1, giveUpAt - clock.now()), end);
    if (this.#bytes < BACKLOG_CHARACTERS) {
      this.#join(publication, { entries, bytes, giveUpAt, end });
    } else {
      mark(entries, new ClusterError("OVERLOADED", "Events arrive faster than they are stored"));
      end();
    }
    return promise.then(() => {
      timer.cancel();
      const failed = entries.filter(({ failure }) => failure !== undefined);
      this.lost += failed.length;
      if (failed.length > 0) throw unstored(failed, events.length);
    });
  }

  #join({ principal, traceparent }: Publication, ticket: Ticket): void {
    let open = this.#open;
    if (
      open === undefined || open.principal !== principal || open.traceparent !== traceparent ||
      open.events + ticket.entries.length > BATCH_JOBS || open.bytes >= EVENT_BATCH_BYTES
    ) {
      open = this.#open = { principal, traceparent, tickets: [], events: 0, bytes: 0 };
      this.#waiting.push(open);
    }
    open.tickets.push(ticket);
    open.events += ticket.entries.length;
    open.bytes += ticket.bytes;
    this.#bytes += ticket.bytes;
    this.#storing ??= this.#storeAll();
  }

  /** One round at a time, so that a retry cannot reorder events. */
  async #storeAll(): Promise<void> {
    const { clock } = this.#node.ports;
    for (let next = this.#waiting.shift(); next !== undefined; next = this.#waiting.shift()) {
      if (next === this.#open) this.#open = undefined;
      // A ticket that has timed out was reported as not stored, and must stay so.
      const tickets = next.tickets.filter(({ giveUpAt }) => giveUpAt > clock.now() + 1);
      const giveUpAt = Math.max(...tickets.map(({ giveUpAt }) => giveUpAt));
      await this.#storeEntries(next, tickets.flatMap(({ entries }) => entries), giveUpAt);
      for (const { end } of next.tickets) end();
      this.#bytes -= next.bytes;
    }
    this.#storing = undefined;
  }

  async #storeEntries(round: Round, entries: Entry[], giveUpAt: Millis): Promise<void> {
    if (entries.length === 0) return;
    mark(entries, this.#unanswered);
    const { stored, error } = await this.#storeInParts({
      principal: round.principal,
      traceparent: round.traceparent,
      events: entries.map(({ event }) => event),
      isAwaited: false,
      timeoutMs: (giveUpAt - this.#node.ports.clock.now()) * ENGINE_TIME,
    });
    const rest = entries.slice(stored);
    mark(entries.slice(0, stored), undefined);
    mark(rest, error);
    const byTopic = Map.groupBy(rest, ({ event }) => event.topic);
    if (error?.code !== "QUEUE_FULL" || byTopic.size === 1) return;
    // A full queue must not cost the events on topics that it is not bound to. That holds even in
    // doubt, as after every failover, at the small risk that the lost attempt stores them too.
    await Promise.all(byTopic.values().map((same) => this.#storeEntries(round, same, giveUpAt)));
    if (isInDoubt(error)) mark(rest.filter(({ failure }) => failure !== undefined), error);
  }

  /** Stores events in order, in smaller parts if need be, up to the first that fails alone. */
  async #storeInParts(
    publication: Publication,
  ): Promise<{ jobs: number; stored: number; error?: ClusterError }> {
    const { clock } = this.#node.ports;
    const { events: all } = publication;
    const giveUpAt = clock.now() + publication.timeoutMs;
    let [jobs, stored, size] = [0, 0, all.length];
    do {
      const events = all.slice(stored, stored + size);
      const timeoutMs = Math.max(1, Math.floor(giveUpAt - clock.now()));
      try {
        jobs += (await this.#request({ ...publication, events, timeoutMs })).jobs;
        stored += events.length;
      } catch (thrown) {
        const error = ClusterError.from(thrown);
        if (events.length <= 1 || !lacksRoom(error)) return { jobs, stored, error };
        size = Math.ceil(events.length / 2);
      }
    } while (stored < all.length);
    return { jobs, stored };
  }

  async #request({ events: encoded, ...caller }: Publication): Promise<QueueReply<"publish">> {
    const events = encoded.map(({ topic, text }) => ({ topic, body: JSON.parse(text) }));
    const requestId = this.#node.ports.ids.next();
    return await this.#engine.execute({ op: "publish", events, requestId }, caller);
  }
}

function mark(entries: readonly Entry[], failure: ClusterError | undefined): void {
  for (const entry of entries) entry.failure = failure;
}

/** The error of a publication of `count` events, of which these are not stored, or may not be. */
function unstored(failed: readonly Entry[], count: number): ClusterError {
  const error = failed[0]?.failure as ClusterError;
  const positions = (entries: readonly Entry[]) => entries.map(({ position }) => position);
  const doubtful = positions(failed.filter(({ failure }) => isInDoubt(failure)));
  const isSafeToRepeat = doubtful.length === 0 && failed.length === count;
  const details = {
    ...error.details,
    ...!isSafeToRepeat && OUTCOME_UNKNOWN.details,
    ...count > 1 && { unstored: positions(failed), doubtful },
  };
  return ClusterError.from({ ...error.toJSON(), details });
}

/**
 * Whether to resend the events in parts, under new request ids. `TOO_LARGE` counts even in doubt:
 * the lost attempt was too large as well, unless a binding was added meanwhile.
 */
function lacksRoom(error: ClusterError): boolean {
  const { code } = error;
  return code === "TOO_LARGE" || (["QUEUE_FULL", "NO_SPACE"].includes(code) && !isInDoubt(error));
}
