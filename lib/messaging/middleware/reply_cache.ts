import { type Clock, type Json, type Millis, onAbort, utf8Bytes } from "../../base/core/mod.ts";
import { type CallContext, Forward, sendableReply } from "../../base/rpc/mod.ts";

/** Bytes of all cached requests and replies on a node. */
const CACHE_BYTES = 67_108_864;
/** Bytes of overhead per entry, besides its key and reply. */
const ENTRY_BYTES = 128;

interface Entry {
  readonly key: string;
  readonly text: string;
  readonly expiresAt: Millis;
  readonly bytes: number;
  older: Entry | undefined;
  newer: Entry | undefined;
}

/** A node's cached replies. The least recently used are evicted first. */
export class ReplyCache {
  /** Calls answered from the cache, calls that ran, and the size of the entries. */
  readonly counts = { hits: 0, misses: 0, bytes: 0 };
  readonly #clock: Clock;
  readonly #entries = new Map<string, Entry>();
  readonly #running = new Map<string, Promise<void>>();
  // A linked list, because in V8 repeatedly deleting and adding a Map key takes linear time.
  #oldest: Entry | undefined;
  #newest: Entry | undefined;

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
      this.#put(entry);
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
      const text = JSON.stringify(sendableReply(call.service, reply)) ?? "null";
      const bytes = ENTRY_BYTES + utf8Bytes(key) + utf8Bytes(text);
      const expiresAt = cameAt + ttlMs;
      this.#put({ key, text, bytes, expiresAt, older: undefined, newer: undefined });
      return reply;
    } finally {
      stopListening();
      finish();
    }
  }

  #put(entry: Entry): void {
    const previous = this.#entries.get(entry.key);
    if (previous !== undefined) this.#unlink(previous);
    this.#entries.set(entry.key, entry);
    entry.older = this.#newest;
    entry.newer = undefined;
    if (this.#newest === undefined) this.#oldest = entry;
    else this.#newest.newer = entry;
    this.#newest = entry;
    this.counts.bytes += entry.bytes;
    while (this.#oldest !== undefined && this.counts.bytes > CACHE_BYTES) {
      this.#entries.delete(this.#oldest.key);
      this.#unlink(this.#oldest);
    }
  }

  #unlink({ older, newer, bytes }: Entry): void {
    if (older === undefined) this.#oldest = newer;
    else older.newer = newer;
    if (newer === undefined) this.#newest = older;
    else newer.older = older;
    this.counts.bytes -= bytes;
  }
}
