import {
  CAPABILITIES,
  type Capability,
  type Clock,
  ClusterError,
  type Json,
  type Message,
  onAbort,
  OUTCOME_UNKNOWN,
  parseCapabilities,
  unsupported,
} from "../../core/mod.ts";
import {
  cancelled,
  checkBody,
  type OutgoingRequest,
  type TransactionalOptions,
  unsendable,
} from "../../rpc/mod.ts";
import { HandlerHost, type Handlers, servicesOf } from "./handler_host.ts";
import { HANDLER_MESSAGES, type Pipe } from "../../streams/mod.ts";
import { Participant } from "../../transactions/client/mod.ts";

/** The messages between a worker and the node that runs it. */
export interface WorkerChannel {
  /** Sends a message; throws if it cannot be encoded. */
  send(message: Message): void;
  /** Delivers messages, and resolves when there are no more. */
  read(receive: (message: Message) => void): Promise<void>;
}

/** Speaks the worker protocol until the node ends the input. */
export async function runWorker(
  clock: Clock,
  channel: WorkerChannel,
  handlers: Handlers,
  { transactional }: TransactionalOptions = {},
): Promise<void> {
  const names = servicesOf(handlers);
  const calls = new CallsThroughNode(channel);
  const participant = transactional ? new Participant(clock, transactional) : undefined;
  const prepared = participant && await participant.recover();
  const host = new HandlerHost(clock, handlers, {
    participant,
    send: (message) => channel.send(message),
    call: (request, parent) => calls.call(request, parent),
    lane: () => channel,
    refusalOf: (capability) => calls.refusalOf(capability),
  });
  await channel.read((message) => {
    if (host.receive(message)) return;
    const { type } = message;
    if (type === "reply" || type === "error" || HANDLER_MESSAGES.includes(type)) {
      calls.receive(message);
    } else if (type === "ping") channel.send({ type: "pong" });
    else if (type === "hello") {
      calls.capabilities = parseCapabilities(message["capabilities"]);
      const wanted = (message["services"] as string[]).filter((name) => names.includes(name));
      // If no name matches, the node refuses ours and tells the operator why.
      channel.send({
        type: "ready",
        services: wanted.length > 0 ? wanted : names,
        ping: true,
        capabilities: CAPABILITIES.filter((name) => name !== "transactions" || participant),
        prepared,
      });
    }
  });
  calls.end();
  host.end();
}

/** A worker's own calls. They need no timers, because the node answers each by its deadline. */
class CallsThroughNode {
  /** What the node named in its `hello`. */
  capabilities: readonly Capability[] = [];
  readonly #pipes = new Map<unknown, Pipe>();
  readonly #channel: WorkerChannel;
  readonly #pending = new Map<unknown, PromiseWithResolvers<Json>>();
  #lastId = 0;

  constructor(channel: WorkerChannel) {
    this.#channel = channel;
  }

  refusalOf(capability: Capability): ClusterError | undefined {
    if (this.capabilities.includes(capability)) return undefined;
    return unsupported(capability, "The node that runs this worker");
  }

  async call({ signal, pipe, ...request }: OutgoingRequest, parent: number): Promise<Json> {
    const { service, body } = request;
    if (signal?.aborted === true) throw cancelled(service, signal, false);
    const refusal = request.tx ? this.refusalOf("transactions") : pipe && this.refusalOf("streams");
    if (refusal !== undefined) throw refusal;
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
