import { type Clock, EncodedJson, type Link, type Message } from "../core/mod.ts";
import type { Chunk } from "./flow.ts";
import { OUTBOX_BYTES, WIDE_STREAMS } from "./limits.ts";
import type { Lane } from "./pipe.ts";

interface Backlog {
  /** At most one window, because credit is end to end. */
  readonly messages: Message[];
  flushed?: () => void;
}

/**
 * Shares a connection among its streams, in turns. Chunks wait here well before the connection is
 * congested, so calls overtake them, and streams never make a node stop reading.
 */
export class Outbox {
  readonly #link: Link;
  /** The streams that have something to send; the first has the next turn. */
  readonly #waiting = new Set<Backlog>();
  /** The streams that may have a wide window. */
  readonly #wide = new Set<Backlog>();
  #isScheduled = false;

  /** One per connection, kept in a slot of it. */
  constructor({ link }: { readonly link: Link }) {
    this.#link = link;
  }

  /** A lane for one more stream. */
  lane(clock: Clock): Required<Lane> {
    const backlog: Backlog = { messages: [] };
    return {
      clock,
      reserve: () => {
        if (this.#wide.size < WIDE_STREAMS) this.#wide.add(backlog);
        return this.#wide.has(backlog);
      },
      send: (message) => void this.#link.send(message),
      enqueue: (message, chunk) => {
        if (this.#waiting.size === 0 && this.#hasRoom) {
          const json = jsonOf(message, chunk);
          // A chunk of a local program comes alone; relayed ones come a read at a time.
          return void this.#link.send(message, json, json !== undefined);
        }
        if (chunk?.text !== undefined) message["body"] = new EncodedJson(chunk.text);
        backlog.messages.push(message);
        this.#waiting.add(backlog);
        this.#schedule();
      },
      flushed: async () => {
        if (this.#waiting.has(backlog)) await new Promise<void>((done) => backlog.flushed = done);
      },
      close: () => {
        this.#wide.delete(backlog);
        this.#waiting.delete(backlog);
        backlog.flushed?.();
      },
    };
  }

  get #hasRoom(): boolean {
    return this.#link.isWritable && (this.#link.traffic?.queuedBytes ?? 0) < OUTBOX_BYTES;
  }

  #schedule(): void {
    if (this.#isScheduled || this.#waiting.size === 0) return;
    this.#isScheduled = true;
    this.#link.drained(() => this.#drain(), OUTBOX_BYTES);
  }

  /** Always sends one message, so that a connection that calls keep busy starves no stream. */
  #drain(): void {
    this.#isScheduled = false;
    for (const backlog of this.#waiting) {
      this.#waiting.delete(backlog);
      this.#link.send(backlog.messages.shift() as Message);
      if (backlog.messages.length > 0) this.#waiting.add(backlog);
      else backlog.flushed?.();
      if (!this.#hasRoom) break;
    }
    this.#schedule();
  }
}

/** Reuses the JSON by which a chunk was measured. */
function jsonOf({ type, id }: Message, chunk: Chunk | undefined): string | undefined {
  return chunk?.text && `{"type":"${type}","id":${id},"bytes":${chunk.bytes},"body":${chunk.text}}`;
}
