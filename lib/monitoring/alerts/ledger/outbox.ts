import { OUTBOX_MESSAGES } from "./limits.ts";
import type { Message } from "./message.ts";

/** The delivery queue and status of one alert channel. */
export interface Recipient {
  /** The channel's name. */
  readonly name: string;
  /** The ids of the messages that it has yet to get, oldest first. */
  readonly waiting: readonly string[];
  /** The number of messages dropped from its queue. The next delivered message reports it. */
  readonly dropped: number;
  /** When it last accepted something. */
  readonly deliveredAt: number | null;
  /** Since when every attempt has failed. */
  readonly failingSince: number | null;
  /** Why the last attempt failed. */
  readonly error: string | null;
}

/**
 * The queues of undelivered alert messages, one for each channel. Its arrays are replaced instead
 * of mutated, because the replicated table may hold the same arrays.
 */
export class Outbox {
  /** The messages that are in at least one queue, oldest first. */
  messages: readonly Message[];
  /** The queue and status of each channel. */
  recipients: readonly Recipient[];

  /** Continues with what an earlier master has stored. */
  constructor(messages: readonly Message[] = [], recipients: readonly Recipient[] = []) {
    this.messages = messages;
    this.recipients = recipients;
  }

  /** A channel's queue and status, which are empty if the channel is new. */
  recipient(name: string): Recipient {
    return this.recipients.find((each) => each.name === name) ??
      { name, waiting: [], dropped: 0, deliveredAt: null, failingSince: null, error: null };
  }

  /** Keeps the queues of the named channels, and deletes the rest. */
  retain(names: readonly string[]): void {
    this.recipients = names.map((name) => this.recipient(name));
    this.#prune();
  }

  /** Queues a message for these channels. */
  add(message: Message, names: readonly string[]): void {
    for (const name of names) {
      const { waiting, dropped } = this.recipient(name);
      const kept = waiting.slice(1 - OUTBOX_MESSAGES);
      const lost = waiting.length - kept.length;
      this.#update(name, { waiting: [...kept, message.id], dropped: dropped + lost });
    }
    this.messages = [...this.messages, message];
    this.#prune();
  }

  /** The message that a channel gets next. */
  next(name: string): Message | undefined {
    const { waiting, dropped } = this.recipient(name);
    const message = this.messages.find(({ id }) => id === waiting[0]);
    return message && { ...message, dropped };
  }

  /** Records a delivery. Test messages and heartbeat pings count too, but are never queued. */
  delivered(name: string, message: Message, now: number): void {
    const { waiting, dropped } = this.recipient(name);
    this.#update(name, {
      waiting: waiting.filter((id) => id !== message.id),
      dropped: Math.max(0, dropped - message.dropped),
      deliveredAt: now,
      failingSince: null,
      error: null,
    });
    this.#prune();
  }

  /** Records a failure. */
  failed(name: string, error: string, now: number): void {
    this.#update(name, { failingSince: this.recipient(name).failingSince ?? now, error });
  }

  /** Drops a message whose content the channel rejected, but only if it blocks a later message. */
  rejected(name: string, message: Message): void {
    const { waiting: [first, ...later], dropped } = this.recipient(name);
    if (first !== message.id || later.length === 0) return;
    this.#update(name, { waiting: later, dropped: dropped + 1 });
    this.#prune();
  }

  #update(name: string, fields: Partial<Recipient>): void {
    const others = this.recipients.filter((each) => each.name !== name);
    this.recipients = [...others, { ...this.recipient(name), ...fields }]
      .sort((a, b) => a.name < b.name ? -1 : 1);
  }

  #prune(): void {
    const wanted = new Set(this.recipients.flatMap(({ waiting }) => waiting));
    this.messages = this.messages.filter(({ id }) => wanted.has(id));
  }
}
