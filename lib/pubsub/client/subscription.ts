import { ClusterError, messageOf, onAbort } from "../../core/mod.ts";
import type { Loss, TopicEvent } from "../fanout/mod.ts";
import type { Subscription, TopicHandler } from "./api.ts";

/** What a member delivers to one subscriber. */
export interface Feed {
  /** The pattern, or for an inbox its private topic. */
  readonly pattern: string;
  /** Waits for more. It rejects once the subscription has ended. */
  next(): Promise<readonly (TopicEvent | Loss)[]>;
}

/** Reports a problem that no caller is waiting to hear of. */
export type Warn = (code: string, message: string) => void;

/** Reads a feed for a handler or an iterator. */
export class FeedReader<Body> implements Subscription<Body> {
  lost = 0;
  readonly ended: Promise<ClusterError | undefined>;
  /** The pattern, or for an inbox its private topic. */
  readonly pattern: string;
  readonly #feed: Feed;
  readonly #abort: AbortController;
  readonly #onLost: (count: number | null) => void;
  #error: ClusterError | undefined;
  #isOpen = true;
  #hasReader = false;

  /** `abort` ends the feed. */
  constructor(feed: Feed, abort: AbortController, onLost: (count: number | null) => void) {
    this.pattern = feed.pattern;
    this.#feed = feed;
    this.#abort = abort;
    this.#onLost = onLost;
    this.ended = new Promise((resolve) =>
      onAbort(abort.signal, () => {
        this.#isOpen = false;
        resolve(this.#error);
      })
    );
  }

  close(): void {
    this.#abort.abort();
  }

  /** Closes it. */
  [Symbol.asyncDispose](): Promise<void> {
    return Promise.resolve(this.close());
  }

  /** Yields the events, and throws the error that ends the subscription. */
  async *[Symbol.asyncIterator](): AsyncGenerator<TopicEvent<Body>, void> {
    if (this.#hasReader) throw new TypeError("This subscription already has a handler or a reader");
    this.#hasReader = true;
    try {
      while (this.#isOpen) {
        for (const item of await this.#next()) if (this.#isEvent(item)) yield item;
      }
      if (this.#error !== undefined) throw this.#error;
    } finally {
      this.close();
    }
  }

  /** Calls the handler for each event. One that throws is reported, and gets the next event. */
  async run(handler: TopicHandler<Body>, warn: Warn): Promise<void> {
    this.#hasReader = true;
    const who = `The subscriber to "${this.pattern}"`;
    while (this.#isOpen) {
      for (const item of await this.#next()) {
        try {
          if (!this.#isEvent(item)) continue;
          const result = handler(item.body, item) as PromiseLike<unknown> | undefined;
          if (typeof result?.then === "function") await result;
        } catch (error) {
          warn("HANDLER_FAILED", `${who} failed: ${messageOf(error)}`);
        }
      }
    }
    if (this.#error !== undefined) warn(this.#error.code, `${who} ended: ${this.#error.message}`);
  }

  #isEvent(item: TopicEvent<Body> | Loss): item is TopicEvent<Body> {
    if (!this.#isOpen) return false;
    if ("topic" in item) return true;
    this.lost += item.lost ?? 0;
    this.#onLost(item.lost);
    return false;
  }

  async #next(): Promise<readonly (TopicEvent<Body> | Loss)[]> {
    try {
      return await this.#feed.next() as (TopicEvent<Body> | Loss)[];
    } catch (error) {
      if (this.#isOpen) this.#error = ClusterError.from(error);
      this.close();
      return [];
    }
  }
}
