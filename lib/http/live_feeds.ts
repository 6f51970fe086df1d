import type { Client } from "../client/mod.ts";
import { ClusterNumbers, membersDocument } from "../client/surveys/mod.ts";
import { type Clock, ClusterError, type JsonObject, type Timer } from "../core/mod.ts";
import { type Caller, callerOf } from "./client_pool.ts";
import type { EventLog, KeptEvent } from "./event_log.ts";
import { HTTP_STREAMS, MEMBERS_PAUSE_MS, NUMBERS_MS, STREAM_WAITING_BYTES } from "./limits.ts";
import { SSE_KEEP_ALIVE, sseEvent } from "./streamed_answer.ts";

/** All streams of events, by the link to the node that their token has. */
export class LiveFeeds {
  readonly #clock: Clock;
  readonly #log: EventLog;
  readonly #feeds = new Map<Client, LiveFeed>();
  #streams = 0;

  /** @param log what happened so far, for those that resume. */
  constructor(clock: Clock, log: EventLog) {
    this.#clock = clock;
    this.#log = log;
  }

  /** How many streams there are. */
  get streams(): number {
    return this.#streams;
  }

  /** Whether streams go over that link to the node. */
  isWatched(client: Client): boolean {
    return (this.#feeds.get(client)?.size ?? 0) > 0;
  }

  /** Something happened: it is kept, and told to all. */
  happened(event: JsonObject): void {
    const kept = this.#log.add(event);
    for (const feed of this.#feeds.values()) feed.happened(kept);
  }

  /**
   * Begins a stream: the members as they are, what the reader missed, then what happens.
   *
   * @param lastId of the last event that the reader had.
   * @throws {ClusterError} `OVERLOADED`, or why the members may not be seen.
   */
  async open(
    caller: Caller,
    lastId: string | undefined,
  ): Promise<ReadableStream<Uint8Array<ArrayBuffer>>> {
    if (this.#streams >= HTTP_STREAMS) {
      throw new ClusterError("OVERLOADED", `${HTTP_STREAMS} event streams are already open`);
    }
    this.#streams++;
    try {
      const filter = { state: undefined, tags: {} };
      const lastBefore = this.#log.last;
      const members = await membersDocument(caller, filter, this.#clock.wallTime());
      const feed = this.#feedOf(caller.client);
      const stream = new EventStream((ended) => {
        this.#streams--;
        feed.remove(ended);
      });
      feed.add(stream);
      // What happened while the node was asked for the members belongs to a new stream, too.
      const { events } = this.#log.since(lastId ?? lastBefore);
      // A reader that has an id never asks for what is before it: the last one has to come last.
      const id = events.length === 0 ? this.#log.last : undefined;
      stream.send(encodedEvent("members", members, id));
      for (const { id, event } of events) stream.send(encodedEvent("event", event, id));
      if (this.#log.last !== lastBefore) feed.changed();
      return stream.body;
    } catch (error) {
      this.#streams--;
      throw error;
    }
  }

  /** Ends all streams. */
  stop(): void {
    const error = new ClusterError("SHUTTING_DOWN", "The node has left the cluster");
    for (const feed of this.#feeds.values()) feed.end(error);
  }

  #feedOf(client: Client): LiveFeed {
    const known = this.#feeds.get(client);
    if (known !== undefined) return known;
    const feed = new LiveFeed(this.#clock, callerOf(client), new ClusterNumbers(this.#clock));
    this.#feeds.set(client, feed);
    void client.closed.then(() => this.#feeds.delete(client));
    return feed;
  }
}

/** Events after which the members are others, or look otherwise. */
const OF_MEMBERS: ReadonlySet<unknown> = new Set(["member", "master", "voters", "guest"]);

/**
 * What all streams of one token are told: the members as they change, what happens, and numbers
 * each second. It ends when the token may not see that any more: its watch at the node ends then.
 */
class LiveFeed {
  readonly #clock: Clock;
  readonly #caller: Caller;
  readonly #numbers: ClusterNumbers;
  readonly #streams = new Set<EventStream>();
  #nextNumbers: Timer | undefined;
  #nextMembers: Timer | undefined;

  /** Asks for nothing before the first stream. */
  constructor(clock: Clock, caller: Caller, numbers: ClusterNumbers) {
    this.#clock = clock;
    this.#caller = caller;
    this.#numbers = numbers;
    void this.#watch();
  }

  /** How many streams there are. */
  get size(): number {
    return this.#streams.size;
  }

  /** Tells a stream from now on. */
  add(stream: EventStream): void {
    this.#streams.add(stream);
    if (this.#streams.size === 1) void this.#tellNumbers();
  }

  /** A stream has ended; without any there is nothing to ask for. */
  remove(stream: EventStream): void {
    this.#streams.delete(stream);
    if (this.#streams.size === 0) this.#rest();
  }

  /** Something happened. */
  happened({ id, event }: KeptEvent): void {
    this.#tell("event", event, id);
    if (this.size > 0 && OF_MEMBERS.has(event["event"])) this.changed();
  }

  /** The members may be others than those that streams were told: they are told soon. */
  changed(): void {
    this.#nextMembers ??= this.#clock.setTimer(MEMBERS_PAUSE_MS, () => void this.#tellMembers());
  }

  /** Ends all streams, saying why. */
  end(error: ClusterError): void {
    this.#tell("error", error.toJSON());
    for (const stream of [...this.#streams]) stream.close();
  }

  #tell(event: string, data: object, id?: string): void {
    if (this.size > 0) this.#send(encodedEvent(event, data, id));
  }

  #send(encoded: Uint8Array<ArrayBuffer>): void {
    for (const stream of [...this.#streams]) stream.send(encoded);
  }

  async #tellMembers(): Promise<void> {
    this.#nextMembers = undefined;
    const filter = { state: undefined, tags: {} };
    const members = await membersDocument(this.#caller, filter, this.#clock.wallTime())
      // The link has ended, or the token may not ask any more: the watch sees that, too.
      .catch(() => undefined);
    if (members !== undefined) this.#tell("members", members);
  }

  /** Each look begins so long after the last has ended: a slow cluster is not asked more often. */
  async #tellNumbers(): Promise<void> {
    this.#nextNumbers = undefined;
    const numbers = await this.#numbers.look(this.#caller).catch(() => undefined);
    if (numbers !== undefined) this.#tell("numbers", numbers);
    else this.#send(ENCODER.encode(SSE_KEEP_ALIVE));
    if (this.size === 0 || this.#nextNumbers !== undefined) return;
    this.#nextNumbers = this.#clock.setTimer(NUMBERS_MS, () => void this.#tellNumbers());
  }

  /** Watches as the token's owner may, for as long as the link lives. */
  async #watch(): Promise<void> {
    try {
      for await (const _ of this.#caller.client.stream({ type: "watch" }));
    } catch (error) {
      this.end(ClusterError.from(error));
    }
  }

  #rest(): void {
    this.#nextNumbers?.cancel();
    this.#nextMembers?.cancel();
    this.#nextNumbers = this.#nextMembers = undefined;
  }
}

const ENCODER = new TextEncoder();

/**
 * An event as it is sent: made once for all readers.
 *
 * @param id what a reader resumes from; `undefined`: from where it was.
 */
export function encodedEvent(event: string, data: object, id?: string): Uint8Array<ArrayBuffer> {
  return ENCODER.encode(sseEvent(event, data, id));
}

/** One reader of server-sent events (WHATWG HTML, 9.2). */
export class EventStream {
  /** What goes to the reader. */
  readonly body: ReadableStream<Uint8Array<ArrayBuffer>>;
  readonly #closed: (stream: EventStream) => void;
  #reader: ReadableStreamDefaultController<Uint8Array<ArrayBuffer>> | undefined;

  /** @param closed told once, when the reader has gone or was too slow, or `close` was called. */
  constructor(closed: (stream: EventStream) => void) {
    this.#closed = closed;
    this.body = new ReadableStream<Uint8Array<ArrayBuffer>>({
      start: (reader) => {
        this.#reader = reader;
      },
      cancel: () => void this.#end(),
    }, new ByteLengthQueuingStrategy({ highWaterMark: STREAM_WAITING_BYTES }));
  }

  /**
   * Sends what `encodedEvent` made. A reader that leaves too much unread is closed: it comes again,
   * and resumes. One that has read all before may get any event, however many members it tells of.
   */
  send(event: Uint8Array<ArrayBuffer>): void {
    const hasReadAll = this.#reader?.desiredSize === STREAM_WAITING_BYTES;
    this.#reader?.enqueue(event);
    if (!hasReadAll && (this.#reader?.desiredSize ?? 1) <= 0) this.close();
  }

  /** Ends it; what was sent before is read all the same. */
  close(): void {
    const reader = this.#reader;
    this.#end();
    reader?.close();
  }

  #end(): void {
    if (this.#reader === undefined) return;
    this.#reader = undefined;
    this.#closed(this);
  }
}
