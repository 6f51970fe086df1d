import type { Millis } from "../../../base/core/mod.ts";
import type { Context } from "./context.ts";
import { OFFER_GRACE_MS } from "./limits.ts";

/**
 * Offers a program's services while a worker is ready and for a second after, so that a quick
 * restart is not gossiped to all members.
 */
export class Offering {
  readonly #context: Context;
  #isOffered = false;
  /** When the last worker stopped being ready; `Infinity` while one is ready. */
  #unreadySince: Millis = Infinity;

  constructor(context: Context) {
    this.#context = context;
  }

  get isOffered(): boolean {
    return this.#isOffered;
  }

  /** When the services are withdrawn unless a worker gets ready. */
  get dueAt(): Millis {
    return this.#isOffered ? this.#unreadySince + OFFER_GRACE_MS : Infinity;
  }

  /** Updates the offer. `isReady` says whether any worker is ready. */
  review(isReady: boolean): void {
    const { now } = this.#context;
    if (isReady) this.#unreadySince = Infinity;
    else if (this.#unreadySince === Infinity) this.#unreadySince = now;
    if (isReady) this.#set(true);
    else if (now >= this.dueAt) this.#set(false);
  }

  /** Withdraws the services at once. */
  withdraw(): void {
    this.#set(false);
  }

  #set(isOffered: boolean): void {
    if (this.#isOffered === isOffered) return;
    this.#isOffered = isOffered;
    this.#context.emit({ type: "offer", isOffered });
  }
}
