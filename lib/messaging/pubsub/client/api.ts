import type { ClusterError, Json, Millis } from "../../../base/core/mod.ts";
import type { TopicEvent } from "../fanout/mod.ts";

/** How an event is published. */
export interface PublishOptions {
  /** The W3C trace context that the event belongs to. */
  traceparent?: string | undefined;
  /** The timeout in milliseconds. Default: 5,000. */
  timeoutMs?: Millis | undefined;
}

/** How to subscribe. */
export interface SubscribeOptions {
  /** Subscribers with the same group name share the events: each goes to one of them. */
  group?: string | undefined;
  /**
   * Called when events were missed, with their number, or with `null` if that is unknown because
   * the client reconnected. Default: prints a warning.
   */
  onLost?: ((count: number | null) => void) | undefined;
  /** Closes the subscription. */
  signal?: AbortSignal | undefined;
}

/** Handles one event. If it returns a promise, the next event waits for it. */
export type TopicHandler<Body = Json> = (body: Body, event: TopicEvent<Body>) => unknown;

/** A subscription. Iterate it if it has no handler; leaving the loop closes it. */
export interface Subscription<Body = Json>
  extends AsyncIterable<TopicEvent<Body>>, AsyncDisposable {
  /** How many events it is known to have missed. */
  readonly lost: number;
  /** Resolves when it ends: to `undefined` if it was closed, or to the error that ended it. */
  readonly ended: Promise<ClusterError | undefined>;
  /**
   * Ends the subscription. It waits up to 10 s for a running handler, unless that handler called
   * it. Unread events that have reached this process are dropped, and added to `lost`.
   */
  close(): Promise<void>;
}

/** Publish and subscribe: at most once, and in order for each publisher. */
export interface EventAccess {
  /**
   * Publishes an event. A subscriber that is too far behind loses it.
   *
   * @returns a promise that resolves when the event survives this process's exit, and every queue
   * bound to its topic has its job. It rejects with `FORBIDDEN`, `QUEUE_FULL`, `NO_QUORUM` or
   * `TIMEOUT`, for example. If nobody waits for it, a failure is logged and left to `flush`.
   * @throws {ClusterError} at once: `BAD_REQUEST`, `TOO_LARGE`, or `OVERLOADED`.
   */
  publish(topic: string, body?: unknown, options?: PublishOptions): Promise<void>;
  /**
   * Publishes an event, and waits until the queues bound to its topic have stored it and its
   * subscribers have room for more. It needs a master. After a failure, subscribers may have it.
   *
   * @throws {ClusterError} as `publish`, or `FORBIDDEN`, `QUEUE_FULL`, `NO_QUORUM`, `TIMEOUT`.
   */
  publishAndWait(topic: string, body?: unknown, options?: PublishOptions): Promise<void>;
  /**
   * Waits for every `publish` so far.
   *
   * @throws {ClusterError} the first failure since the last flush that nobody waited for;
   * `details.lost` counts such events.
   */
  flush(): Promise<void>;
  /**
   * Subscribes to a pattern, in which `*` is one token and a final `>` one or more. Once it
   * resolves, the subscription gets the events that reachable members publish.
   *
   * @throws {ClusterError} `BAD_REQUEST`, `FORBIDDEN`, `TOO_MANY`.
   */
  subscribe<Body = Json>(
    pattern: string,
    handler?: TopicHandler<Body> | SubscribeOptions,
    options?: SubscribeOptions,
  ): Promise<Subscription<Body>>;
  /**
   * Sends a value to the client that made a call, as `publish` would.
   *
   * @param client the call's `context.client`.
   * @returns `false` if the caller did not ask for notifications, and otherwise a promise like
   * that of `publish`.
   */
  notify(client: string | undefined, body?: unknown): false | Promise<true>;
}
