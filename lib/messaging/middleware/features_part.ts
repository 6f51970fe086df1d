import { ClusterError, type Json, type Metric, retry, valueAt } from "../../base/core/mod.ts";
import type { NodeContext, Part } from "../../base/part/mod.ts";
import type {
  EventAccess,
  SubscribeOptions,
  TopicEvent,
  TopicHandler,
} from "../pubsub/client/mod.ts";
import type { Interceptor, Rpc, ServiceFeatures } from "../../base/rpc/mod.ts";
import { readFeatures } from "./read_features.ts";
import { ReplyCache } from "./reply_cache.ts";
import { loadValidator } from "./schema/mod.ts";

/** Milliseconds that a service has for one event; later events wait meanwhile. */
const EVENT_TIMEOUT_MS = 60_000;
/** Milliseconds before an event is offered again to a service whose queue was full. */
const BUSY_MS = 100;

/** Gives this node's services their validation, reply cache and subscriptions. */
export class FeaturesPart implements Part {
  readonly name = "features";
  readonly #node: NodeContext;
  readonly #rpc: Rpc;
  readonly #events: EventAccess;
  readonly #cache: ReplyCache;
  #generations = 0;

  /** Costs nothing for services without features. */
  constructor(node: NodeContext, rpc: Rpc, events: EventAccess) {
    this.#node = node;
    this.#rpc = rpc;
    this.#events = events;
    this.#cache = new ReplyCache(node.ports.clock);
  }

  *metrics(): Iterable<Metric> {
    const { hits, misses, bytes } = this.#cache.counts;
    yield ["muster_cache_requests_total", hits, { result: "hit" }];
    yield ["muster_cache_requests_total", misses, { result: "miss" }];
    yield ["muster_cache_bytes", bytes];
  }

  /** Sets up a service's features. Throws a `TypeError` if they are invalid. */
  intercept(service: string, features: ServiceFeatures): Interceptor | undefined {
    const { schema, cache, subscribe } = readFeatures(features);
    if (schema === undefined && cache === undefined && subscribe.length === 0) return undefined;
    const withdrawn = new AbortController();
    const { signal } = withdrawn;
    // Part of each cache key, so a call that began before an invalidation cannot refill the cache.
    let generation = ++this.#generations;
    const invalidate = (): void => void (generation = ++this.#generations);
    const validator = schema === undefined ? undefined : loadValidator(service, schema);
    // Each call reports a failure to load the validator.
    validator?.catch(() => {});
    const canCache = Promise.all(
      (cache?.on ?? []).map((on) =>
        this.#subscribe(on, invalidate, { signal, onLost: invalidate })
      ),
    ).then((subscribed) => subscribed.every(Boolean));
    for (const { pattern, group } of subscribe) {
      void this.#subscribe(pattern, (_, event) => this.#pass(service, event, signal), {
        group,
        signal,
      });
    }
    return {
      invalidate,
      close: () => withdrawn.abort(),
      serve: async (body, context, next) => {
        (await validator)?.(body);
        const mustRun = context.pipe ?? context.tx ?? context.meta ?? context.waitsForHandler;
        if (cache === undefined || mustRun !== undefined || !await canCache) return await next();
        // Wrapped, so that a missing value differs from null.
        const parts = cache.key.map((pointer) => ({ at: valueAt(body, pointer) }));
        const key = JSON.stringify([generation, cache.shared || context.principal, parts]);
        return await this.#cache.serve(key, cache.ttlMs, context, next);
      },
    };
  }

  #subscribe(pattern: string, handler: TopicHandler, options: SubscribeOptions): Promise<boolean> {
    return this.#events.subscribe(pattern, handler, options).then(
      () => true,
      ({ code, message }) => {
        if (code !== "CANCELLED") this.#node.events.emit({ event: "warning", code, message });
        return false;
      },
    );
  }

  #pass(service: string, { traceparent, ...body }: TopicEvent, signal: AbortSignal): Promise<Json> {
    const { id, ports: { clock } } = this.#node;
    const fate = { isUnstarted: true };
    const request = { service, body, traceparent, fate, timeoutMs: EVENT_TIMEOUT_MS };
    return retry(clock, () => this.#rpc.client.call(id, request), {
      pauseMs: BUSY_MS,
      signals: [signal],
      shouldRetry: (error) => fate.isUnstarted && ClusterError.from(error).retryable,
    });
  }
}
