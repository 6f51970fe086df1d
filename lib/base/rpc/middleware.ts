import {
  checkCallback,
  ClusterError,
  type Json,
  messageOf,
  type Millis,
  type Sendable,
} from "../core/mod.ts";
import type { Pipe } from "../streams/mod.ts";
import type { CallContext, CallOptions, InternalCallOptions } from "./call_context.ts";
import { CallTracker, isRefusal } from "./call_tracker.ts";
import type { ServedCall } from "./served_call.ts";

/** A call, as middleware sees it. */
export interface CallRequest {
  /** The service called. */
  readonly service: string;
  /** The request body. */
  readonly body: Json;
  /** Options that middleware leaves out keep their values. */
  readonly options: CallOptions;
}

/** Passes a call on. It is a method's type so that a function of plain `Json` is one too. */
export type Next<Value> = { next(value?: Value): Promise<Json> }["next"];

/** Code that runs around calls. It may change them, answer them itself, or throw. */
export interface Middleware {
  /** Wraps each call that is made here, with all of its retries. */
  call?(
    request: CallRequest,
    next: Next<Sendable<Pick<CallRequest, "body">> & Omit<CallRequest, "body">>,
  ): unknown;
  /** Wraps each call that is served here, before validation and the cache. */
  handle?(body: Json, context: CallContext, next: Next<Sendable>): unknown;
}

/** How a service's replies are cached on the member that serves it. */
export interface CacheOptions {
  /** How long a reply may be reused, from the start of its call. */
  readonly ttlMs: Millis;
  /** JSON pointers to the parts of the request that matter. Default: all of it. */
  readonly key?: readonly string[];
  /** Topic patterns whose events empty the cache. */
  readonly on?: readonly string[];
  /** Whether callers with different tokens share replies. Default: false. */
  readonly shared?: boolean;
}

/** Validation, caching and subscriptions, which the member provides for a service. */
export interface ServiceFeatures {
  /** A JSON Schema (2020-12) for requests. Those that violate it fail with `BAD_REQUEST`. */
  readonly schema?: object | boolean | undefined;
  /** Caches the service's replies. Default: no cache. */
  readonly cache?: CacheOptions | undefined;
  /** Patterns whose events are passed to the service, one at a time, as `{topic, body}`. */
  readonly subscribe?: readonly (string | { pattern: string; group?: string })[] | undefined;
}

/** The features of one service, while it is offered. */
export interface Interceptor {
  /** Serves a call, usually through `next`. */
  serve(body: Json, context: ServedCall, next: () => Promise<Json>): Promise<Json>;
  /** The service's code may have changed. */
  invalidate(): void;
  /** The service is withdrawn. */
  close(): void;
}

/** The middleware of a node or a client. The first that was added is the outermost. */
export class MiddlewareStack {
  /** Replaced on each change, so that a call in flight keeps its own list. */
  #all: readonly Middleware[] = [];

  /** Whether there is none. */
  get isEmpty(): boolean {
    return this.#all.length === 0;
  }

  /** Adds middleware, and returns the function that removes it. */
  use(middleware: Middleware): () => void {
    const hooks = (["call", "handle"] as const).filter((name) => Object(middleware)[name]);
    if (typeof middleware !== "object" || hooks.length === 0) {
      throw new TypeError("Invalid middleware: expected an object with call, handle or both");
    }
    for (const name of hooks) checkCallback(name, middleware[name]);
    this.#all = [...this.#all, middleware];
    return () => void (this.#all = this.#all.filter((each) => each !== middleware));
  }

  /** Makes a call through the middleware. */
  call(request: CallRequest, last: (request: CallRequest) => Promise<Json>): Promise<Json> {
    const chain = (innermost: typeof last) =>
      this.#all.reduceRight<typeof last>(
        (next, each) =>
          each.call === undefined ? next : async (given) =>
            await each.call?.(
              given,
              (changed = given) =>
                next({
                  ...changed as CallRequest,
                  options: { ...given.options, ...changed.options },
                }),
            ) as Json,
        withoutReplay((request.options as InternalCallOptions).pipe, innermost),
      )(request);
    return request.options.tx ? inTransaction(request.service, chain, last) : chain(last);
  }

  /** Serves a call through the middleware. */
  handle(body: Json, context: ServedCall, last: (body: Json) => Promise<Json>): Promise<Json> {
    const chain = (innermost: typeof last) =>
      this.#all.reduceRight<typeof last>(
        (next, each) =>
          each.handle === undefined ? next : async (given) =>
            await each.handle?.(
              given,
              context,
              (changed = given) => next(changed as Json),
            ) as Json,
        withoutReplay(context.pipe, innermost),
      )(body);
    return context.tx ? inTransaction(context.service, chain, last) : chain(last);
  }
}

/**
 * Fails a call that middleware repeats, or whose outcome it hides. The transaction sees only what
 * middleware returns, and would otherwise commit work that ran twice or in part.
 */
async function inTransaction<Input>(
  service: string,
  chain: (innermost: (input: Input) => Promise<Json>) => Promise<Json>,
  attempt: (input: Input) => Promise<Json>,
): Promise<Json> {
  const attempts = new CallTracker();
  let hasSucceeded = false;
  const hasStarted = (): boolean => hasSucceeded || attempts.objection !== undefined;
  const aborted = (reason: string): ClusterError =>
    new ClusterError("TX_ABORTED", `The transaction cannot commit: ${reason}`);
  const reply = await chain(async (input) => {
    if (hasStarted()) throw aborted(attempts.failure ??= `middleware repeated "${service}"`);
    return await attempts.track(service, async () => {
      const result = await attempt(input);
      hasSucceeded = true;
      return result;
    });
  }).catch((error) => {
    throw hasStarted() && isRefusal(error) ? aborted(messageOf(error)) : error;
  });
  if (attempts.objection !== undefined) throw aborted(attempts.objection);
  return reply;
}

/** Once a stream has begun, another attempt would repeat chunks, so it gets the last outcome. */
function withoutReplay<Input>(
  pipe: Pipe | undefined,
  attempt: (input: Input) => Promise<Json>,
): typeof attempt {
  if (pipe === undefined) return attempt;
  let outcome: Promise<Json> | undefined;
  return (input) => pipe.hasBegun && outcome !== undefined ? outcome : outcome = attempt(input);
}
