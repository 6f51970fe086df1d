import { ClusterError } from "../core/mod.ts";
import { BACKLOG_CHARACTERS, Fifo, IN_FLIGHT_CHARACTERS } from "./fanout/mod.ts";
import type { Receipt } from "./messages.ts";

interface Waiting {
  readonly text: string;
  readonly done: (outcome: Receipt | ClusterError) => void;
}

/** Deliveries to one member, in order. Few are in flight, so that calls do not wait behind them. */
export class DeliveryQueue {
  readonly #send: (text: string) => Promise<Receipt>;
  readonly #waiting = new Fifo<Waiting>();
  /** Characters that wait or are in flight. */
  #queued = 0;
  #inFlight = 0;
  #emptied: PromiseWithResolvers<void> | undefined;

  /** `send` makes the call. Nothing is ever sent twice. */
  constructor(send: (text: string) => Promise<Receipt>) {
    this.#send = send;
  }

  /** Whether more may be added. Awaited events have a reserve, as in a subscriber's backlog. */
  hasRoom(isAwaited: boolean): boolean {
    return this.#queued < BACKLOG_CHARACTERS * (isAwaited ? 2 : 1);
  }

  /** Queues the JSON of a delivery. */
  add(text: string, done: (outcome: Receipt | ClusterError) => void): void {
    this.#queued += text.length;
    this.#waiting.push({ text, done });
    this.#pump();
  }

  /** Resolves when nothing is left. */
  async emptied(): Promise<void> {
    if (this.#queued > 0) await (this.#emptied ??= Promise.withResolvers()).promise;
  }

  #pump(): void {
    while (this.#inFlight < IN_FLIGHT_CHARACTERS) {
      const next = this.#waiting.shift();
      if (next === undefined) return;
      void this.#deliver(next);
    }
  }

  async #deliver({ text, done }: Waiting): Promise<void> {
    this.#inFlight += text.length;
    done(await this.#send(text).catch(ClusterError.from));
    this.#inFlight -= text.length;
    this.#queued -= text.length;
    this.#pump();
    if (this.#queued > 0) return;
    this.#emptied?.resolve();
    this.#emptied = undefined;
  }
}
