import type { CallContext, HandleOptions, QueryOptions } from "../../base/rpc/mod.ts";
import type { ClusterClient } from "../client/mod.ts";
import type { Handler, Handlers } from "../client/serving/mod.ts";
import type { Job } from "../queues/client/mod.ts";
import type { Contract } from "./api.ts";
import { type Definition, readDefinition } from "./definition.ts";
import { typedEvents } from "./events.ts";
import { overlay } from "./overlay.ts";
import { typedJobHandler, typedQueue } from "./queues.ts";
import { typedCalls, typedHandler, typedHandlers, typedQuery } from "./services.ts";
import { typedTransact } from "./transactions.ts";

/** A client, or a node, which has `handle` in place of `offer`. */
interface Target extends ClusterClient {
  handle(
    service: string,
    handler: (body: unknown, context: CallContext) => unknown,
    options?: HandleOptions,
  ): () => void;
}

/**
 * Declares an application's services, queues and topics.
 *
 * @throws {TypeError} if a field is unknown, or is not a schema.
 */
export function defineContract<
  Services extends Definition["services"] = Record<never, never>,
  Queues extends Definition["queues"] = Record<never, never>,
  Topics extends Definition["topics"] = Record<never, never>,
>(
  definition: { services?: Services; queues?: Queues; topics?: Topics },
): Contract<NoInfer<Services>, NoInfer<Queues>, NoInfer<Topics>> {
  const contract = readDefinition(definition);
  // The functions below work on untyped values; `api.ts` is their description for the compiler.
  return {
    ...contract,
    bind: (target: Target) => bind(contract, target),
    handlers: (handlers: Handlers) => typedHandlers(contract, handlers),
    handler: (service: string, handler: Handler) => typedHandler(contract, service, handler),
    jobHandler: (queue: string, handler: (job: Job) => unknown) =>
      typedJobHandler(contract, queue, handler),
  } as never;
}

function bind(contract: Definition, target: Target): Target {
  if (typeof target?.call !== "function") {
    throw new TypeError("bind() takes a node or a client: await join() or connect() first");
  }
  const replaced: Pick<Target, "transact" | "handle" | "offer"> = {
    transact: typedTransact(contract, target),
    handle: (service, handler, options) =>
      target.handle(service, typedHandler(contract, service, handler), options),
    offer: async (handlers, options) =>
      await target.offer(typedHandlers(contract, handlers), options),
  };
  return overlay(target, {
    ...replaced,
    ...typedCalls(contract, target),
    ...typedEvents(contract, target),
    untyped: target,
    queue: (...given: [name: string]) => typedQueue(contract, target.queue(...given)),
    query: (service: string, body?: unknown, options?: QueryOptions) =>
      typedQuery(contract, service, body, (body) => target.query(service, body, options)),
  });
}
