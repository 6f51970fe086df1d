import {
  CALL_TIMEOUT_MAX_MS,
  CALL_TIMEOUT_MS,
  ClusterError,
  type Message,
  onAbort,
  type Ports,
  retry,
} from "../../../base/core/mod.ts";
import type { Client } from "../client.ts";
import type { FailoverClient } from "../failover_client.ts";
import { OFFER_CONCURRENCY, OFFER_LONGEST_RETRY_MS, OFFER_RETRY_MS } from "../limits.ts";
import { HandlerHost, type Handlers, servicesOf } from "./handler_host.ts";
import { Participant } from "../../transactions/client/mod.ts";
import type { TransactionalOptions } from "../../../base/rpc/mod.ts";

/** How a client offers services. */
export interface OfferOptions extends TransactionalOptions {
  /** How many calls run at once, over all services of the offer. Default: 64. */
  concurrency?: number | undefined;
  /**
   * JSON Schemas for requests, by service. They run in this process, never on a member. The client
   * must come from `@muster/muster`: `@muster/muster/client` omits the validator.
   */
  schemas?: Readonly<Record<string, object | boolean>> | undefined;
}

/** Services that a client offers. Disposing of the offer withdraws it. */
export interface Offer extends AsyncDisposable {
  /**
   * Resolves when the offer ends: to `undefined` after `withdraw` or the client's `close`, or to
   * the error that ended it, such as `FORBIDDEN`, `TOKEN_EXPIRED` or `OTHER_CLUSTER`.
   */
  readonly ended: Promise<ClusterError | undefined>;
  /** Takes no more calls, and resolves when those in flight are answered or have timed out. */
  withdraw(): Promise<void>;
}

/** An offer as one member has accepted it. */
interface Registration {
  readonly client: Client;
  /** Resolves when the member leaves or is lost, or to its reason for revoking the offer. */
  readonly lost: Promise<ClusterError | undefined>;
}

/**
 * Keeps services offered through one member after another. An offer has a connection of its own,
 * because a member limits concurrency per connection.
 */
export class StandingOffer implements Offer {
  /** Settles when the first member has accepted or refused the offer. */
  readonly accepted: Promise<unknown>;
  readonly ended: Promise<ClusterError | undefined>;
  readonly #ports: Ports;
  readonly #cluster: FailoverClient;
  readonly #handlers: Handlers;
  readonly #message: Message;
  readonly #transactional: OfferOptions["transactional"];
  readonly #withdrawn = new AbortController();
  /** Connections that take no more calls and still answer some. */
  readonly #draining = new Set<Promise<unknown>>();

  /** Starts to offer the handlers' services. */
  constructor(ports: Ports, cluster: FailoverClient, handlers: Handlers, options: OfferOptions) {
    const { concurrency = OFFER_CONCURRENCY } = options;
    this.#ports = ports;
    this.#cluster = cluster;
    this.#handlers = handlers;
    this.#transactional = options.transactional;
    this.#message = { type: "offer", services: servicesOf(handlers), concurrency };
    const first = this.accepted = this.#register(ports.clock.now() + CALL_TIMEOUT_MS);
    this.ended = this.#maintain(first);
  }

  async withdraw(): Promise<void> {
    this.#withdrawn.abort();
    await this.ended;
  }

  /** Withdraws the offer. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.withdraw();
  }

  async #maintain(first: Promise<Registration>): Promise<ClusterError | undefined> {
    const { signal } = this.#withdrawn;
    try {
      for (let next = first;; next = this.#register(Infinity)) {
        const { client, lost } = await next;
        const error = await lost;
        this.#drain(client);
        if (error !== undefined || signal.aborted) return error;
      }
    } catch (error) {
      return signal.aborted ? undefined : ClusterError.from(error);
    } finally {
      await Promise.all(this.#draining);
    }
  }

  #register(giveUpAt: number): Promise<Registration> {
    return retry(this.#ports.clock, () => this.#registerOnce(), {
      pauseMs: OFFER_RETRY_MS,
      longestPauseMs: OFFER_LONGEST_RETRY_MS,
      random: this.#ports.random,
      giveUpAt,
      signals: [this.#withdrawn.signal],
      shouldRetry: (error) => error instanceof ClusterError && error.retryable,
    });
  }

  async #registerOnce(): Promise<Registration> {
    const { signal } = this.#withdrawn;
    const participant = this.#transactional
      ? new Participant(this.#ports.clock, this.#transactional)
      : undefined;
    const branches = participant && { transactional: true, prepared: await participant.recover() };
    const client = await this.#cluster.openConnection(signal);
    const lost = Promise.withResolvers<ClusterError | undefined>();
    const lose = () => lost.resolve(undefined);
    const host = new HandlerHost(this.#ports.clock, this.#handlers, {
      participant,
      send: (message) => client.send(message),
      lane: () => client.lane(),
      call: (request) => this.#cluster.call(request),
    });
    client.intercept = (message) => {
      if (message.type === "bye") lose();
      else if (message.type === "withdraw" && message["id"] === undefined) {
        lost.resolve(ClusterError.from(message));
      } else return host.receive(message);
      return true;
    };
    const stopListening = onAbort(signal, lose);
    if (signal.aborted) lose();
    void client.closed.then(() => {
      stopListening();
      host.end();
      lose();
    });
    try {
      await client.request({ ...this.#message, ...branches }, CALL_TIMEOUT_MS);
    } catch (error) {
      await client.close();
      throw error;
    }
    return { client, lost: lost.promise };
  }

  /** The member answers `withdraw` once the calls in flight have ended. */
  #drain(client: Client): void {
    const close = () => client.close();
    const drained: Promise<unknown> = client.request({ type: "withdraw" }, CALL_TIMEOUT_MAX_MS)
      .then(close, close).then(() => this.#draining.delete(drained));
    this.#draining.add(drained);
  }
}

/** Wraps handlers so that they validate their requests. Throws a `TypeError` for a bad schema. */
export async function validating(
  handlers: Handlers,
  schemas: NonNullable<OfferOptions["schemas"]>,
): Promise<Handlers> {
  const { checkSchema, loadValidator } = await import("../../middleware/schema/mod.ts");
  const wrapped = { ...handlers };
  for (const [service, schema] of Object.entries(schemas)) {
    if (!servicesOf(handlers).includes(service)) {
      throw new TypeError(`schemas.${service} has no handler`);
    }
    const validate = await loadValidator(service, checkSchema(schema, `schemas.${service}`));
    wrapped[service] = (body, context) => {
      validate(body);
      return handlers[service]?.(body, context);
    };
  }
  return wrapped;
}
