import {
  checkCallback,
  checkOptions,
  checkSignal,
  type Clock,
  ClusterError,
  type Json,
  onAbort,
} from "../../../base/core/mod.ts";
import { checkName, CLIENT_PREFIX } from "../fanout/mod.ts";
import type {
  EventAccess,
  PublishOptions,
  SubscribeOptions,
  Subscription,
  TopicHandler,
} from "./api.ts";
import { LazyPromise } from "./lazy_promise.ts";
import { type EventSender, Publisher } from "./publisher.ts";
import { type Feed, FeedReader, type Warn } from "./subscription.ts";

/** The body of a subscribe request: a pattern, or the id of a client's inbox. */
export type FeedRequest = { pattern: string; group?: string | undefined } | { inbox: string };

/** How a program reaches a member, which may be its own node. */
export interface EventTransport extends EventSender {
  /** Subscribes until `signal` is aborted. The clock bounds the wait for a handler after that. */
  open(request: FeedRequest, signal: AbortSignal): Promise<Feed & { readonly clock: Clock }>;
  /** Wraps each handler, for tracing. */
  around?<Body>(handler: TopicHandler<Body>): TopicHandler<Body>;
}

/** The event API of a node or a client. */
export class EventClient implements EventAccess {
  readonly #transport: EventTransport;
  readonly #warn: Warn;
  readonly #publisher: Publisher;
  readonly #subscriptions = new Set<AbortController>();
  /** Those with a handler, until it has returned for the last time. */
  readonly #handled = new Set<Pick<Subscription, "close">>();
  #isClosed = false;

  /** Sends nothing until it is used. */
  constructor(transport: EventTransport, warn: Warn) {
    this.#transport = transport;
    this.#warn = warn;
    this.#publisher = new Publisher(
      transport,
      ({ code, message }) => warn(code, `Publishing failed: ${message}`),
    );
  }

  /** Whether everything published has been sent. */
  get isIdle(): boolean {
    return this.#publisher.isIdle;
  }

  publish(topic: string, body?: unknown, options?: PublishOptions): Promise<void> {
    this.#checkOpen();
    return this.#publisher.add(topic, body, options);
  }

  async publishAndWait(topic: string, body?: unknown, options?: PublishOptions): Promise<void> {
    this.#checkOpen();
    await this.#publisher.addAwaited(topic, body, options);
  }

  flush(): Promise<void> {
    return this.#publisher.flush();
  }

  notify(client: string | undefined, body?: unknown): false | Promise<true> {
    if (client === undefined) return false;
    if (typeof client !== "string" || !client.startsWith(CLIENT_PREFIX)) {
      throw new TypeError("Invalid client: expected the context.client of a call");
    }
    return new LazyPromise(notified, this.publish(client, body));
  }

  async subscribe<Body = Json>(
    pattern: string,
    handler?: TopicHandler<Body> | SubscribeOptions,
    options: SubscribeOptions = {},
  ): Promise<Subscription<Body>> {
    if (typeof handler === "object") return await this.subscribe(pattern, undefined, handler);
    checkOptions("subscribe", options, { group: true, onLost: true, signal: true });
    checkName("pattern", pattern);
    if (options.group !== undefined) checkName("group", options.group);
    return await this.open({ pattern, group: options.group }, handler, options);
  }

  /** Subscribes to a valid pattern, or to an inbox. */
  async open<Body>(
    request: FeedRequest,
    handler: TopicHandler<Body> | undefined,
    { onLost, signal }: SubscribeOptions,
  ): Promise<FeedReader<Body>> {
    if (handler !== undefined) checkCallback("handler", handler);
    if (onLost !== undefined) checkCallback("onLost", onLost);
    checkSignal(signal);
    this.#checkOpen();
    const abort = new AbortController();
    const stopListening = onAbort(signal, () => abort.abort());
    this.#subscriptions.add(abort);
    onAbort(abort.signal, () => {
      stopListening();
      this.#subscriptions.delete(abort);
    });
    try {
      const feed = signal?.aborted ? undefined : await this.#transport.open(request, abort.signal);
      if (feed === undefined || abort.signal.aborted) {
        throw new ClusterError("CANCELLED", "The subscription was cancelled");
      }
      const warnOfLoss = (count: number | null): void =>
        this.#warn("OVERLOADED", `The subscriber to "${feed.pattern}" ${lossText(count)}`);
      const { clock } = feed;
      const owner = { clock, abort, onLost: onLost ?? warnOfLoss, warn: this.#warn };
      const reader = new FeedReader<Body>(feed, owner);
      if (handler) {
        reader.run(this.#transport.around?.(handler) ?? handler);
        this.#handled.add(reader);
        void reader.finished.then(() => this.#handled.delete(reader));
      }
      return reader;
    } catch (error) {
      abort.abort();
      throw error;
    }
  }

  /** Closes the subscriptions that have handlers; `undefined` if there are none to wait for. */
  drain(): Promise<unknown> | undefined {
    if (this.#handled.size === 0) return undefined;
    return Promise.all(Array.from(this.#handled, (subscription) => subscription.close()));
  }

  /** Closes all subscriptions, and refuses further use. */
  stop(): void {
    this.#isClosed = true;
    for (const abort of this.#subscriptions) abort.abort();
  }

  #checkOpen(): void {
    if (this.#isClosed) throw new ClusterError("SHUTTING_DOWN", "This node or client is closed");
  }
}

async function notified(published: Promise<void>): Promise<true> {
  await published;
  return true;
}

/** Describes a loss, as the end of a sentence. */
export function lossText(count: number | null): string {
  if (count === null) return "reconnected, and may have lost events";
  return `lost ${count} ${count === 1 ? "event" : "events"}`;
}
