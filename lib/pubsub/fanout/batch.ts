import {
  ClusterError,
  hasNonFiniteNumber,
  type Json,
  messageOf,
  nestingFault,
  utf8Bytes,
} from "../../core/mod.ts";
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
  /** The JSON of its {@linkcode TopicEvent}. */
  readonly text: string;
}

/** Validates and encodes events. Consecutive events usually share a topic, so it keeps the last. */
export class EventEncoder {
  #topic: string | undefined;
  #head = "";

  /** Throws `BAD_REQUEST` or `TOO_LARGE`. */
  encode(topic: unknown, body: unknown): EncodedEvent {
    if (topic !== this.#topic || this.#topic === undefined) {
      checkName("topic", topic);
      this.#topic = topic;
      this.#head = `{"topic":${JSON.stringify(topic)},"body":`;
    }
    const json = encodeBody(this.#topic, body);
    if (json.length * 3 > EVENT_BYTES && utf8Bytes(json) > EVENT_BYTES) {
      const details = { bytes: utf8Bytes(json), limit: EVENT_BYTES };
      const reason =
        `An event on "${topic}" has ${details.bytes} bytes; the limit is ${EVENT_BYTES}`;
      throw new ClusterError("TOO_LARGE", reason, { details });
    }
    return { topic: this.#topic, text: `${this.#head}${json}}` };
  }
}

function encodeBody(topic: string, body: unknown): string {
  try {
    if (ArrayBuffer.isView(body)) throw new TypeError("encode binary data, such as in base64");
    if (nestingFault(body, EVENT_DEPTH) !== undefined) {
      throw new TypeError(`it has over ${EVENT_DEPTH} levels or a key named "__proto__"`);
    }
    if (hasNonFiniteNumber(body)) throw new TypeError("it has NaN or Infinity");
    return JSON.stringify(body) ?? "null";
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
  #content: string | readonly TopicEvent[];
  #bytes: number | undefined;

  /** `content` is a JSON array, or parsed events that only one receiver gets. */
  constructor(content: string | readonly TopicEvent[], count: number, characters: number) {
    this.#content = content;
    this.count = count;
    this.weight = characters + BATCH_OVERHEAD_CHARACTERS;
  }

  /** Joins encoded events. */
  static of(events: readonly EncodedEvent[]): Batch {
    const text = `[${events.map((event) => event.text).join(",")}]`;
    return new Batch(text, events.length, text.length);
  }

  /** The events as a JSON array. */
  get text(): string {
    if (typeof this.#content !== "string") this.#content = JSON.stringify(this.#content);
    return this.#content;
  }

  /** The size of `text` in UTF-8. */
  get bytes(): number {
    return this.#bytes ??= utf8Bytes(this.text);
  }

  /** The events, which the receiver may change. */
  decode(): readonly TopicEvent[] {
    return typeof this.#content === "string" ? JSON.parse(this.#content) : this.#content;
  }
}
