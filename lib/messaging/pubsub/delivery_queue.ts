import { ClusterError, Fifo } from "../../base/core/mod.ts";
import {
  BACKLOG_CHARACTERS,
  type EventBudget,
  type EventHolder,
  IN_FLIGHT_CHARACTERS,
} from "./fanout/mod.ts";
import type { Receipt } from "./messages.ts";

interface Waiting {
  readonly text: string;
  readonly done: (outcome: Receipt | ClusterError) => void;
  /** Set if somebody waits for its end. */
  ended?: PromiseWithResolvers<void>;
}

/** Deliveries to one member, in order. Few are in flight, so that calls do not wait behind them. */
export class DeliveryQueue implements EventHolder {
  sheddable = 0;
  readonly #budget: EventBudget;
  readonly #send: (text: string) => Promise<Receipt>;
  readonly #waiting = new Fifo<Waiting>();
  #limit = BACKLOG_CHARACTERS;
  #inFlight = 0;
  #emptied: PromiseWithResolvers<void> | undefined;
  /** The newest delivery, until it has ended. */
  #last: Waiting | undefined;

  /** `send` makes the call. Nothing is ever sent twice. */
  constructor(budget: EventBudget, send: (text: string) => Promise<Receipt>) {
    this.#budget = budget;
    this.#send = send;
  }

  /** Whether `delivered` has to wait. */
  get isBusy(): boolean {
    return this.#last !== undefined;
  }

  /** Whether more may be added. Awaited events have a reserve, as in a subscriber's backlog. */
  hasRoom(isAwaited: boolean): boolean {
    return this.sheddable < this.#limit * (isAwaited ? 2 : 1);
  }

  /** Queues the JSON of a delivery. */
  add(text: string, done: (outcome: Receipt | ClusterError) => void): void {
    this.#waiting.push(this.#last = { text, done });
    this.#grow(text.length);
    this.#pump();
  }

  /** Awaited events are dropped too, since they have not been acknowledged yet. */
  shed(level: number): void {
    this.#limit = level;
    const error = new ClusterError("OVERLOADED", "it is too slow");
    let seen = 0;
    for (const waiting of this.#waiting.takeAll()) {
      if (seen < level) this.#waiting.push(waiting);
      else {
        this.#grow(-waiting.text.length);
        this.#end(waiting, error);
      }
      seen += waiting.text.length;
    }
  }

  /** Resolves when the deliveries so far have arrived or failed. Later ones do not delay it. */
  async delivered(): Promise<void> {
    if (this.#last !== undefined) await (this.#last.ended ??= Promise.withResolvers()).promise;
  }

  /** Resolves when nothing is left. */
  async emptied(): Promise<void> {
    if (this.#inFlight > 0) await (this.#emptied ??= Promise.withResolvers()).promise;
  }

  #end(waiting: Waiting, outcome: Receipt | ClusterError): void {
    if (this.#last === waiting) this.#last = undefined;
    waiting.ended?.resolve();
    waiting.done(outcome);
  }

  #grow(characters: number): void {
    this.sheddable += characters;
    if (this.sheddable > 0) this.#budget.holders.add(this);
    else {
      this.#budget.holders.delete(this);
      this.#limit = BACKLOG_CHARACTERS;
    }
    this.#budget.grow(characters);
  }

  #pump(): void {
    while (this.#inFlight < IN_FLIGHT_CHARACTERS) {
      const next = this.#waiting.shift();
      if (next === undefined) return;
      this.#grow(-next.text.length);
      void this.#deliver(next);
    }
  }

  async #deliver(waiting: Waiting): Promise<void> {
    const { text } = waiting;
    this.#inFlight += text.length;
    this.#end(waiting, await this.#send(text).catch(ClusterError.from));
    this.#inFlight -= text.length;
    this.#pump();
    if (this.#inFlight > 0) return;
    this.#emptied?.resolve();
    this.#emptied = undefined;
  }
}
