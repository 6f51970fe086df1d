import {
  ClusterError,
  EncodedJson,
  encodeJson,
  type Json,
  jsonFault,
  messageOf,
  parsedJson,
  utf8Bytes,
} from "../../../base/core/mod.ts";
import { BATCH_OVERHEAD_CHARACTERS, EVENT_BYTES, EVENT_DEPTH } from "./limits.ts";
import { checkName } from "./topics.ts";

/** An event as a subscriber receives it. */
export interface TopicEvent<Body = Json> {
  /** The topic that it was published on. */
  readonly topic: string;
  /** What was published. */
  readonly body: Body;
  /** The W3C trace context of its publication, if there is one. */
  readonly traceparent?: string | undefined;
}

/** Stands in for events that a subscriber has missed. */
export interface Loss {
  /** How many; `null` if that is unknown, because the subscriber had to reconnect. */
  readonly lost: number | null;
}

/** A validated event. */
export interface EncodedEvent {
  /** Its topic. */
  readonly topic: string;
  /** Its body as JSON. */
  readonly text: string;
  /** The most bytes that it adds to a batch. */
  readonly bytes: number;
  /** Its trace context. */
  readonly traceparent?: string | undefined;
}

/** Consecutive events on one topic, as they travel: an object for each would double the parsing. */
export interface EventRun extends Omit<TopicEvent, "body"> {
  /** One for each event. */
  readonly bodies: readonly Json[];
}

/** The events of some runs, with any losses in their places. */
export function expand<Other extends Loss = never>(
  items: readonly (EventRun | NoInfer<Other>)[],
): (TopicEvent | Other)[] {
  const events: (TopicEvent | Other)[] = [];
  for (const item of items) {
    if (!("bodies" in item)) events.push(item);
    else {
      const { topic, traceparent, bodies } = item;
      for (const body of bodies) {
        events.push(traceparent === undefined ? { topic, body } : { topic, body, traceparent });
      }
    }
  }
  return events;
}

/** The number of events in some runs. */
export function countOf(runs: readonly EventRun[]): number {
  return runs.reduce((sum, { bodies }) => sum + bodies.length, 0);
}

/** Adds a trace context to events. */
export function traced(events: readonly EncodedEvent[], traceparent: string): EncodedEvent[] {
  const { length } = JSON.stringify({ traceparent });
  return events.map((event) => ({ ...event, traceparent, bytes: event.bytes + length }));
}

/** Validates and encodes events. It caches the last topic, which usually repeats. */
export class EventEncoder {
  #topic: string | undefined;
  #runBytes = 0;

  /** Throws `BAD_REQUEST` or `TOO_LARGE`. */
  encode(topic: unknown, body: unknown): EncodedEvent {
    if (topic !== this.#topic || this.#topic === undefined) {
      checkName("topic", topic);
      this.#topic = topic;
      this.#runBytes = utf8Bytes(JSON.stringify([{ topic, bodies: [] }]));
    }
    const json = encodeBody(this.#topic, body);
    const bytes = body instanceof EncodedJson ? body.bytes : utf8Bytes(json);
    if (bytes > EVENT_BYTES) {
      const details = { bytes, limit: EVENT_BYTES };
      const reason = `An event on "${topic}" has ${bytes} bytes; the limit is ${EVENT_BYTES}`;
      throw new ClusterError("TOO_LARGE", reason, { details });
    }
    return { topic: this.#topic, text: json, bytes: bytes + this.#runBytes };
  }
}

function encodeBody(topic: string, body: unknown): string {
  try {
    if (ArrayBuffer.isView(body)) throw new TypeError("encode binary data, such as in base64");
    const fault = jsonFault(body, EVENT_DEPTH);
    if (fault !== undefined) throw new TypeError(`it ${fault}`);
    return body instanceof EncodedJson ? body.text : JSON.stringify(body) ?? "null";
  } catch (cause) {
    const reason = `Invalid body for an event on "${topic}": ${messageOf(cause)}`;
    throw new ClusterError("BAD_REQUEST", reason, { cause });
  }
}

/** Events that travel together. As text, a batch can be shared by any number of receivers. */
export class Batch {
  /** How many events it has. */
  readonly count: number;
  /** What it adds to a backlog, in characters. */
  readonly weight: number;
  #content: string | readonly EventRun[];
  #bytes: number | undefined;

  /** `content` is an array of runs: as JSON, or parsed if only one receiver gets it. */
  constructor(content: string | readonly EventRun[], count: number, characters: number) {
    this.#content = content;
    this.count = count;
    this.weight = characters + BATCH_OVERHEAD_CHARACTERS;
  }

  /** Joins encoded events into runs. */
  static of(events: readonly EncodedEvent[]): Batch {
    const runs: string[] = [];
    let bodies: string[] = [];
    events.forEach(({ topic, text, traceparent }, at) => {
      bodies.push(text);
      const next = events[at + 1];
      if (next?.topic === topic && next.traceparent === traceparent) return;
      runs.push(
        `${JSON.stringify({ topic, traceparent }).slice(0, -1)},"bodies":[${bodies.join(",")}]}`,
      );
      bodies = [];
    });
    const text = `[${runs.join(",")}]`;
    return new Batch(text, events.length, text.length);
  }

  /** Its runs as a JSON array. */
  get text(): string {
    if (typeof this.#content !== "string") this.#content = encodeJson(this.#content);
    return this.#content;
  }

  /** The size of `text` in UTF-8. */
  get bytes(): number {
    return this.#bytes ??= utf8Bytes(this.text);
  }

  /** The events, which the receiver may change. */
  decode(): readonly TopicEvent[] {
    const content = this.#content;
    if (typeof content === "string") return expand<never>(JSON.parse(content));
    return expand<never>(content.map((run) => ({ ...run, bodies: run.bodies.map(parsedJson) })));
  }
}
