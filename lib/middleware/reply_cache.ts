import { type Clock, type Json, type Millis, onAbort, utf8Bytes } from "../core/mod.ts";
import { type CallContext, checkBody, Forward } from "../rpc/mod.ts";

/** Bytes of all cached requests and replies on a node. */
const CACHE_BYTES = 67_108_864;
/** Bytes that an entry costs beside its texts. */
const ENTRY_BYTES = 128;

interface Entry {
  readonly text: string;
  readonly expiresAt: Millis;
  readonly bytes: number;
}

/** A node's cached replies. The least recently used are evicted first. */
export class ReplyCache {
  /** Calls answered from the cache, calls that ran, and the size of the entries. */
  readonly counts = { hits: 0, misses: 0, bytes: 0 };
  readonly #clock: Clock;
  /** The most recently used is the last. */
  readonly #entries = new Map<string, Entry>();
  readonly #running = new Map<string, Promise<void>>();

  /** Is empty. */
  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns the cached reply, or runs the handler. Equal calls wait for one that is running. */
  async serve(
    key: string,
    ttlMs: Millis,
    call: CallContext,
    run: () => Promise<Json>,
  ): Promise<Json> {
    const cameAt = this.#clock.now();
    if (this.#running.has(key)) await this.#running.get(key);
    const entry = this.#entries.get(key);
    if (entry !== undefined && entry.expiresAt > cameAt) {
      this.counts.hits++;
      this.#put(key, entry);
      return JSON.parse(entry.text);
    }
    this.counts.misses++;
    call.signal.throwIfAborted();
    const { promise, resolve } = Promise.withResolvers<void>();
    const finish = (): void => {
      if (this.#running.get(key) === promise) this.#running.delete(key);
      resolve();
    };
    this.#running.set(key, promise);
    // A handler that hangs must not hold up others after its own caller has gone.
    const stopListening = onAbort(call.signal, finish);
    try {
      const reply = await run();
      // A handler that was cancelled may have returned early.
      if (reply instanceof Forward || call.isAbandoned) return reply;
      checkBody("The reply of", call.service, reply);
      const text = JSON.stringify(reply) ?? "null";
      const bytes = ENTRY_BYTES + utf8Bytes(key) + utf8Bytes(text);
      this.#put(key, { text, bytes, expiresAt: cameAt + ttlMs });
      return reply;
    } finally {
      stopListening();
      finish();
    }
  }

  #put(key: string, entry: Entry): void {
    this.#delete(key);
    this.#entries.set(key, entry);
    this.counts.bytes += entry.bytes;
    while (this.counts.bytes > CACHE_BYTES) {
      this.#delete(this.#entries.keys().next().value as string);
    }
  }

  #delete(key: string): void {
    this.counts.bytes -= this.#entries.get(key)?.bytes ?? 0;
    this.#entries.delete(key);
  }
}
