import { checkCallback, isClusterError } from "../../base/core/mod.ts";
import {
  type CallContext,
  type CallOptions,
  type QueryAnswer,
  sendableResult,
  type StreamOptions,
} from "../../base/rpc/mod.ts";
import { isChunkSource, type Stream } from "../../base/streams/mod.ts";
import type { Handler, Handlers } from "../client/serving/mod.ts";
import { declared, type Definition } from "./definition.ts";
import { checkEvent } from "./events.ts";
import { overlay } from "./overlay.ts";
import { andThen, check, checkNow, type Eventual, invalid, parse, type Subject } from "./schema.ts";

/** A node, a client or a handler's context. */
interface Caller {
  call(service: string, body?: unknown, options?: CallOptions): Promise<unknown>;
  stream(service: string, body?: unknown, options?: StreamOptions): Stream;
}

function request(service: string): Subject {
  return { code: "BAD_REQUEST", what: `request for "${service}"` };
}

function input(service: string): Subject {
  return { code: "BAD_REQUEST", what: `chunk for "${service}"` };
}

function output(service: string, what = "reply"): Subject {
  return { code: "HANDLER_FAILED", what: `${what} from "${service}"` };
}

/** Validates a request that is about to be sent. */
export function checkRequest(
  { services }: Definition,
  service: string,
  body: unknown,
): Eventual<unknown> {
  return check(declared("service", services, service).body, body, request(service));
}

/** Validates the reply to a plain call, which for a streaming service holds all its chunks. */
export function parseReply(
  { services }: Definition,
  service: string,
  value: unknown,
): Eventual<unknown> {
  const { reply, chunk } = declared("service", services, service);
  if (chunk === undefined) return parse(reply, value, output(service));
  if (!Array.isArray(value)) throw invalid(output(service), [{ message: "Expected its chunks" }]);
  return Promise.all(value.map(async (each) => await parse(chunk, each, output(service, "chunk"))));
}

/** The `call` and `stream` of a node, a client or a context. */
export function typedCalls(
  contract: Definition,
  caller: Caller,
): Record<"call" | "stream", unknown> {
  return {
    async call(service: string, body?: unknown, options?: CallOptions): Promise<unknown> {
      const checked = checkRequest(contract, service, body);
      const reply = await andThen(checked, (body) => caller.call(service, body, options));
      return await parseReply(contract, service, reply);
    },
    stream(service: string, body?: unknown, options?: StreamOptions): Stream {
      checkNow(declared("service", contract.services, service).body, body, request(service));
      return typedStream(contract, service, caller.stream(service, body, options));
    },
  };
}

function typedStream({ services }: Definition, service: string, stream: Stream): Stream {
  const { reply, chunk, incoming } = declared("service", services, service);
  const result = stream.result.then((value) => parse(reply, value, output(service)));
  // A program that only iterates gets the stream's error there.
  result.catch(() => {});
  return overlay(stream, {
    result,
    async send(value: unknown): Promise<void> {
      checkNow(incoming, value, input(service));
      await stream.send(value);
    },
    [Symbol.asyncIterator]: () =>
      mapped(stream, (value) => parse(chunk, value, output(service, "chunk"))),
  });
}

async function* mapped(
  chunks: AsyncIterable<unknown>,
  map: (chunk: unknown) => unknown,
): AsyncGenerator<unknown, void> {
  for await (const chunk of chunks) yield map(chunk);
}

/** Runs a query. One member's invalid reply becomes its error, and spares the other answers. */
export async function* typedQuery(
  contract: Definition,
  service: string,
  body: unknown,
  query: (body: unknown) => AsyncIterable<QueryAnswer>,
): AsyncGenerator<QueryAnswer<unknown>, void> {
  for await (const { reply, ...answer } of query(await checkRequest(contract, service, body))) {
    try {
      yield answer.error
        ? answer
        : { ...answer, reply: await parseReply(contract, service, reply) };
    } catch (error) {
      if (!isClusterError(error)) throw error;
      yield { ...answer, error: error.toJSON() };
    }
  }
}

/** {@linkcode typedHandler} for each service. */
export function typedHandlers(contract: Definition, handlers: Handlers): Handlers {
  return Object.fromEntries(
    Object.entries(handlers).map(([name, handler]) => [
      name,
      typedHandler(contract, name, handler, handlers),
    ]),
  );
}

/** Wraps a handler so that it gets a valid request, and sends only valid chunks and replies. */
export function typedHandler(
  contract: Definition,
  service: string,
  handler: Handler,
  owner?: Handlers,
): Handler {
  const schemas = declared("service", contract.services, service);
  checkCallback(`handler "${service}"`, handler);
  // A queue that feeds the service does not retry a job whose error has this detail.
  const replied = { ...output(service), details: { invalidReply: service } };
  const start = (body: unknown, context: CallContext, forwards: unknown[]): unknown =>
    andThen(
      parse(schemas.body, body, request(service)),
      (body) => handler.call(owner, body, typedContext(contract, service, context, forwards)),
    );
  const finish = (reply: unknown, forwards: unknown[]): unknown => {
    if (forwards.includes(reply)) return reply;
    const sent = isChunkSource(reply) ? reply : sendableResult(`The reply of "${service}"`, reply);
    return check(schemas.reply, sent, replied);
  };
  if (schemas.chunk === undefined) {
    return async (body, context) => {
      const forwards: unknown[] = [];
      return await finish(await start(body, context, forwards), forwards);
    };
  }
  return async function* (body, context) {
    const forwards: unknown[] = [];
    const source = await start(body, context, forwards);
    if (!isChunkSource(source)) throw new TypeError("It declares a chunk: use a generator");
    let reply: unknown;
    const chunks = async function* (): AsyncGenerator<unknown, void> {
      reply = yield* source as AsyncIterable<unknown>;
    };
    yield* mapped(chunks(), (chunk) => check(schemas.chunk, chunk, output(service, "chunk")));
    return await finish(reply, forwards);
  };
}

/** `forwards` collects what `forward` returns, which is not a reply to validate. */
function typedContext(
  contract: Definition,
  service: string,
  context: CallContext,
  forwards: unknown[],
): CallContext {
  const { incoming } = declared("service", contract.services, service);
  return overlay(context, {
    ...typedCalls(contract, context),
    untyped: context,
    incoming: {
      [Symbol.asyncIterator]: () =>
        mapped(context.incoming, (chunk) => parse(incoming, chunk, input(service))),
    },
    publish: async (topic: string, body?: unknown, options?: { wait?: boolean }) =>
      await andThen(
        checkEvent(contract, topic, body),
        (body) => context.publish(topic, body, options),
      ),
    forward(target: string, body?: unknown, ...rest: []): unknown {
      checkNow(declared("service", contract.services, target).body, body, request(target));
      forwards.push(context.forward(target, body, ...rest));
      return forwards.at(-1);
    },
  });
}
