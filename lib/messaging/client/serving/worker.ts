import {
  CAPABILITIES,
  checkCallback,
  type Clock,
  ClusterError,
  type Json,
  type Message,
  onAbort,
  OUTCOME_UNKNOWN,
} from "../../../base/core/mod.ts";
import {
  cancelled,
  checkBody,
  type OutgoingRequest,
  type TransactionalOptions,
  unsendable,
} from "../../../base/rpc/mod.ts";
import { type Handler, HandlerHost, type Handlers, servicesOf } from "./handler_host.ts";
import { HANDLER_MESSAGES, type Pipe } from "../../../base/streams/mod.ts";
import { Participant } from "../../transactions/client/mod.ts";

/** The messages between a worker and the node that runs it. */
export interface WorkerChannel {
  /** Sends a message; throws if it cannot be encoded. */
  send(message: Message): void;
  /** Delivers messages, and resolves when there are no more. */
  read(receive: (message: Message) => void): Promise<void>;
}

/** Changes the services of the process that runs `serve`. */
export interface ServingWorker {
  /**
   * Makes this worker offer a service, or replaces its handler.
   *
   * @throws {ClusterError} `BAD_REQUEST` if the name is invalid or another program on the node has
   * it.
   */
  advertise(service: string, handler: Handler): Promise<void>;
  /** Stops new calls of a service to this worker. */
  withdraw(service: string): Promise<void>;
}

/** The options of `serve`. */
export interface WorkerOptions extends TransactionalOptions {
  /** Runs before the first call, and may keep `worker`. If it throws, so does `serve`. */
  onStart?: (worker: ServingWorker) => unknown;
}

/** Speaks the worker protocol until the node ends the input. */
export async function runWorker(
  clock: Clock,
  channel: WorkerChannel,
  given: Handlers,
  { transactional, onStart }: WorkerOptions = {},
): Promise<void> {
  const names = servicesOf(given);
  const handlers: Record<string, Handler> = onStart === undefined
    ? given
    : Object.assign(Object.create(null), given);
  const calls = new CallsThroughNode(channel);
  const participant = transactional ? new Participant(clock, transactional) : undefined;
  const prepared = participant && await participant.recover();
  const host = new HandlerHost(clock, handlers, {
    participant,
    send: (message) => channel.send(message),
    call: (request, parent) => calls.call(request, parent),
    lane: () => channel,
  });
  const start = async (wanted: string[]): Promise<void> => {
    if (onStart !== undefined) await onStart(servingWorker(handlers, calls));
    const has = (name: string) => Object.hasOwn(handlers, name);
    channel.send({
      type: "ready",
      // If no name matches, the node refuses ours and tells the operator why.
      services: (wanted.some(has) ? wanted : names).filter(has),
      ping: true,
      ahead: true,
      capabilities: CAPABILITIES.filter((name) => name !== "transactions" || participant),
      prepared,
    });
  };
  const failure = Promise.withResolvers<never>();
  const reading = channel.read((message) => {
    if (host.receive(message)) return;
    const { type } = message;
    if (type === "reply" || type === "error" || HANDLER_MESSAGES.includes(type)) {
      calls.receive(message);
    } else if (type === "ping") channel.send({ type: "pong" });
    else if (type === "hello") start(message["services"] as string[]).catch(failure.reject);
  });
  await Promise.race([reading, failure.promise]);
  calls.end();
  host.end();
}

function servingWorker(handlers: Record<string, Handler>, calls: CallsThroughNode): ServingWorker {
  return {
    async advertise(service, handler) {
      checkCallback("handler", handler);
      const isNew = !Object.hasOwn(handlers, service);
      // A call may arrive before the node's answer.
      handlers[service] = handler;
      await calls.ask("advertise", service).catch((error) => {
        if (isNew) delete handlers[service];
        throw error;
      });
      // An earlier withdrawal may have removed it meanwhile.
      handlers[service] = handler;
    },
    async withdraw(service) {
      await calls.ask("withdraw", service);
      delete handlers[service];
    },
  };
}

/** A worker's own calls. They need no timers, because the node answers each by its deadline. */
class CallsThroughNode {
  readonly #pipes = new Map<unknown, Pipe>();
  readonly #channel: WorkerChannel;
  readonly #pending = new Map<unknown, PromiseWithResolvers<Json>>();
  #lastId = 0;

  constructor(channel: WorkerChannel) {
    this.#channel = channel;
  }

  async call({ signal, pipe, ...request }: OutgoingRequest, parent: number): Promise<Json> {
    const { service, body } = request;
    if (signal?.aborted === true) throw cancelled(service, signal, false);
    const id = ++this.#lastId;
    try {
      checkBody("The body for", service, body);
      this.#channel.send({ ...request, type: "call", id, parent, stream: pipe && true });
    } catch (error) {
      throw unsendable(service, error);
    }
    const answer = Promise.withResolvers<Json>();
    this.#pending.set(id, answer);
    if (pipe !== undefined) {
      this.#pipes.set(id, pipe);
      pipe.attachHandler(id, this.#channel);
    }
    const stopListening = onAbort(signal, () => {
      this.#channel.send({ type: "cancel", id });
      answer.reject(cancelled(service, signal as AbortSignal, true));
    });
    try {
      return await answer.promise;
    } finally {
      stopListening();
      this.#pending.delete(id);
      this.#pipes.delete(id);
    }
  }

  /** Changes the services that the node sends to this worker. */
  async ask(type: "advertise" | "withdraw", service: string): Promise<void> {
    const [id, answer] = [++this.#lastId, Promise.withResolvers<Json>()];
    this.#channel.send({ type, id, services: [service] });
    this.#pending.set(id, answer);
    await answer.promise.finally(() => this.#pending.delete(id));
  }

  receive(message: Message): void {
    const answer = this.#pending.get(message["id"]);
    if (message.type === "reply") answer?.resolve((message["body"] ?? null) as Json);
    else if (message.type === "error") answer?.reject(ClusterError.from(message));
    else this.#pipes.get(message["id"])?.receive(message, true);
  }

  end(): void {
    const error = new ClusterError(
      "UNREACHABLE",
      "The node has stopped this worker",
      OUTCOME_UNKNOWN,
    );
    for (const { reject } of this.#pending.values()) reject(error);
  }
}
