import { ClusterError, onAbort } from "../../base/core/mod.ts";
import type { NodeContext } from "../../base/part/mod.ts";
import { Batch, isTransactional, matches, TRANSACTION_EVENTS } from "./fanout/mod.ts";
import type { EventOutcome, Receipt, TransactionEvent } from "./messages.ts";
import type { Subscriber, Subscribers } from "./subscribers.ts";

/**
 * Hands events to this node's transactional subscribers, and waits until they have done their work.
 * A subscriber gets the transaction's token, and uses it with its own rights.
 */
export class TransactionEvents {
  readonly #node: NodeContext;
  readonly #subscribers: Subscribers;
  /** By subscription, and then by the secret that its answer must have. */
  readonly #awaited = new Map<number, Map<string, (failure?: string) => void>>();

  /** Waits for nothing yet. */
  constructor(node: NodeContext, subscribers: Subscribers) {
    this.#node = node;
    this.#subscribers = subscribers;
    subscribers.onChange.subscribe((id) => {
      if (subscribers.all.has(id)) return;
      this.#awaited.get(id)?.forEach((end) => end("it has ended"));
      this.#awaited.delete(id);
    });
  }

  /** Resolves when the subscriber has succeeded. Otherwise the transaction must not commit. */
  async deliver(event: TransactionEvent, signal: AbortSignal): Promise<null> {
    const { id, topic, body, tx } = event;
    const subscriber = this.#find(event);
    const awaited = this.#awaited.get(id) ?? new Map<string, (failure?: string) => void>();
    this.#awaited.set(id, awaited);
    if (awaited.size >= TRANSACTION_EVENTS) throw this.#failure(topic, "it is overloaded");
    const receipt = `${id}.${this.#node.ports.ids.next()}`;
    const { promise, resolve } = Promise.withResolvers<string | undefined>();
    awaited.set(receipt, resolve);
    const stopListening = onAbort(signal, () => resolve("it did not answer in time"));
    const text = JSON.stringify([{ topic, bodies: [body], tx, receipt }]);
    const given: Receipt = {};
    this.#subscribers.give(subscriber.interest[0], new Batch(text, 1, text.length), true, given);
    const failure = given.dropped === undefined ? await promise : "it is too slow";
    stopListening();
    awaited.delete(receipt);
    if (failure !== undefined) throw this.#failure(topic, failure);
    return null;
  }

  /** Takes a subscriber's answer. A late one changes nothing. */
  finish({ receipt, error }: EventOutcome): null {
    this.#awaited.get(parseInt(receipt))?.get(receipt)?.(error);
    return null;
  }

  /** After a restart of this node, the id may be that of another subscription. */
  #find({ id, group, topic }: TransactionEvent): Subscriber {
    const found = this.#subscribers.all.get(id);
    const isSame = found?.interest[2] === group && isTransactional(found.interest) &&
      matches(found.interest[1], topic);
    if (!isSame) throw this.#failure(topic, "it has ended");
    return found;
  }

  #failure(topic: string, why: string): ClusterError {
    const who = `A transactional subscriber to "${topic}" on ${this.#node.self.name}`;
    return new ClusterError("TX_ABORTED", `${who} failed: ${why}`);
  }
}
