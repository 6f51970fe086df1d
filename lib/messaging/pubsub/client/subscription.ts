import {
  type Clock,
  ClusterError,
  DRAIN_MS,
  messageOf,
  onAbort,
  sleep,
} from "../../../base/core/mod.ts";
import type { Loss, TopicEvent } from "../fanout/mod.ts";
import type { Subscription, TopicHandler } from "./api.ts";

/** What a member delivers to one subscriber. */
export interface Feed {
  /** The pattern, or for an inbox its private topic. */
  readonly pattern: string;
  /** Waits for more. Once the subscription has ended, it returns what is left and then rejects. */
  next(): Promise<readonly (TopicEvent | Loss)[]>;
}

/** Reports a problem that cannot be thrown to any caller. */
export type Warn = (code: string, message: string) => void;

/** The context that a feed's reader needs. */
export interface FeedOwner {
  /** Bounds the wait for a handler. */
  readonly clock: Clock;
  /** Ends the feed. */
  readonly abort: AbortController;
  /** Called in place of missed events. */
  readonly onLost: (count: number | null) => unknown;
  /** Reports a failure of the program's callbacks. */
  readonly warn: Warn;
}

let readers = 0;

/** Reads a feed for a handler or an iterator. */
export class FeedReader<Body> implements Subscription<Body> {
  lost = 0;
  readonly ended: Promise<ClusterError | undefined>;
  /** Resolves when it has ended, its handler has returned and `lost` is final. */
  readonly finished: Promise<void>;
  /** The pattern, or for an inbox its private topic. */
  readonly pattern: string;
  readonly #feed: Feed;
  readonly #owner: FeedOwner;
  /** Identifies this subscription's handler in a stack trace. */
  readonly #frameName = `subscription(${++readers})`;
  #items: readonly (TopicEvent<Body> | Loss)[] = [];
  /** The first of `#items` that is unread. */
  #at = 0;
  #fetching: Promise<void> | undefined;
  #handling: Promise<void> | undefined;
  #error: ClusterError | undefined;
  #isOpen = true;
  #isExhausted = false;
  #hasReader = false;

  /** Reads nothing until it gets a handler or is iterated. */
  constructor(feed: Feed, owner: FeedOwner) {
    this.pattern = feed.pattern;
    this.#feed = feed;
    this.#owner = owner;
    this.ended = new Promise((resolve) =>
      onAbort(owner.abort.signal, () => {
        this.#isOpen = false;
        resolve(this.#error);
      })
    );
    this.finished = this.ended.then(() => this.#finish());
  }

  async close(): Promise<void> {
    this.#owner.abort.abort();
    if (this.#handling === undefined) return await this.finished;
    if (this.#isCalledByHandler()) return;
    const finished = new AbortController();
    void this.finished.then(() => finished.abort());
    await sleep(this.#owner.clock, DRAIN_MS, finished.signal);
    if (finished.signal.aborted) return;
    this.#warn("TIMEOUT", `still runs ${DRAIN_MS} ms after closing; does it wait for close()?`);
  }

  /** Closes it. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Yields the events, and throws the error that ends the subscription. */
  async *[Symbol.asyncIterator](): AsyncGenerator<TopicEvent<Body>, void> {
    if (this.#hasReader) throw new TypeError("This subscription already has a handler or a reader");
    this.#hasReader = true;
    try {
      while (this.#isOpen) {
        await (this.#fetching = this.#fetch());
        for (let event; (event = this.#nextEvent()) !== undefined;) yield event;
      }
      if (this.#error !== undefined) throw this.#error;
    } finally {
      await this.close();
    }
  }

  /** Calls the handler for each event. One that throws is reported, and gets the next event. */
  run(handler: TopicHandler<Body>): void {
    this.#hasReader = true;
    const frame = async (): Promise<void> => await this.#handle(handler);
    this.#handling = Object.defineProperty(frame, "name", { value: this.#frameName })();
  }

  async #handle(handler: TopicHandler<Body>): Promise<void> {
    while (this.#isOpen) {
      await (this.#fetching = this.#fetch());
      for (let event; (event = this.#nextEvent()) !== undefined;) {
        try {
          const result = handler(event.body, event) as PromiseLike<unknown> | undefined;
          if (typeof result?.then === "function") await result;
        } catch (error) {
          this.#warn("HANDLER_FAILED", `failed: ${messageOf(error)}`);
        }
      }
    }
    if (this.#error !== undefined) this.#warn(this.#error.code, `ended: ${this.#error.message}`);
  }

  /**
   * A handler that awaits `close` must not wait for itself. V8's async stack trace shows who awaits
   * the caller; `AsyncLocalStorage` would make every `await` in the process four times slower on
   * Node.js 20. Where the trace is cut, `close` waits until its timeout, which is safe.
   */
  #isCalledByHandler(): boolean {
    const { stackTraceLimit } = Error;
    Reflect.set(Error, "stackTraceLimit", Infinity);
    const { stack } = new Error();
    Reflect.set(Error, "stackTraceLimit", stackTraceLimit);
    return String(stack).includes(this.#frameName);
  }

  #nextEvent(): TopicEvent<Body> | undefined {
    while (this.#isOpen && this.#at < this.#items.length) {
      const item = this.#items[this.#at++] as TopicEvent<Body> | Loss;
      if ("topic" in item) return item;
      this.#lose(item.lost);
    }
    return undefined;
  }

  async #fetch(): Promise<void> {
    try {
      this.#items = await this.#feed.next() as (TopicEvent<Body> | Loss)[];
      this.#at = 0;
    } catch (error) {
      if (this.#isOpen) this.#error = ClusterError.from(error);
      this.#isExhausted = true;
      this.#owner.abort.abort();
    }
  }

  async #finish(): Promise<void> {
    let dropped = 0;
    for (await this.#fetching;; await this.#fetch()) {
      for (const item of this.#items.slice(this.#at)) {
        dropped += "topic" in item ? 1 : item.lost ?? 0;
      }
      this.#items = [];
      if (this.#isExhausted) break;
    }
    await this.#handling;
    // A program that leaves its loop knows that it skips the rest.
    if (this.#handling === undefined) this.lost += dropped;
    else if (dropped > 0) this.#lose(dropped);
  }

  #lose(count: number | null): void {
    this.lost += count ?? 0;
    const report = (error: unknown): void =>
      this.#warn("HANDLER_FAILED", `failed in onLost: ${messageOf(error)}`);
    try {
      Promise.resolve(this.#owner.onLost(count)).catch(report);
    } catch (error) {
      // A loop over the events gets the error.
      if (this.#handling === undefined) throw error;
      report(error);
    }
  }

  #warn(code: string, predicate: string): void {
    this.#owner.warn(code, `The subscriber to "${this.pattern}" ${predicate}`);
  }
}
