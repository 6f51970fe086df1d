import { setImmediate } from "node:timers";
import { STANDBY_WAIT_MS } from "../limits.ts";
import type { StandbyQuery } from "../messages.ts";

/** Sends a query to the node, whose answer goes to `StandbyWaits.settle`. */
export type AskNode = (query: StandbyQuery) => void;

interface Wait extends PromiseWithResolvers<boolean> {
  readonly app: string;
  readonly since: number;
}

/**
 * Lets the proxy hold the response to a write until the application's *standby*, the copy of its
 * volumes on another member, has the data. The proxy is a separate process, so it asks the node.
 */
export class StandbyWaits {
  /** The applications whose responses wait. */
  apps: readonly { readonly app: string }[] = [];
  readonly #askNode: AskNode;
  /** By application: the wait that others may join, because the node has not been asked yet. */
  readonly #unsent = new Map<string, Wait>();
  /** By the id of their query. */
  readonly #sent = new Map<number, Wait>();
  #nextId = 0;

  constructor(askNode: AskNode = () => {}) {
    this.#askNode = askNode;
  }

  has(app: string | undefined): app is string {
    return this.apps.some((each) => each.app === app);
  }

  /**
   * Pauses a large upload until the application's oldest query is settled, and then calls `resume`.
   * Otherwise the upload would keep adding data that the held responses have to wait for.
   */
  pace(app: string | undefined, upload: { isYielding: boolean }, resume: () => void): void {
    const held = this.#sent.values().find((wait) => wait.app === app);
    upload.isYielding = held !== undefined;
    held?.promise.then(() => {
      upload.isYielding = false;
      resume();
    });
  }

  /**
   * Resolves with whether a client may get what a worker has sent so far. The calls of one turn of
   * the event loop share a query, and get the same promise.
   */
  confirm(app: string): Promise<boolean> {
    let wait = this.#unsent.get(app);
    if (wait === undefined) {
      if (this.#unsent.size === 0) setImmediate(() => this.#sendAll());
      wait = { ...Promise.withResolvers<boolean>(), app, since: performance.now() };
      this.#unsent.set(app, wait);
    }
    return wait.promise;
  }

  settle(id: number, isConfirmed: boolean): void {
    this.#sent.get(id)?.resolve(isConfirmed);
    this.#sent.delete(id);
  }

  /** Fails the waits that a stalled node leaves unanswered. */
  sweep(now: number): void {
    for (const [id, { since }] of this.#sent) {
      if (now - since > STANDBY_WAIT_MS) this.settle(id, false);
    }
  }

  #sendAll(): void {
    for (const [app, wait] of this.#unsent) {
      const id = this.#nextId++;
      this.#unsent.delete(app);
      this.#sent.set(id, wait);
      this.#askNode([id, app]);
    }
  }
}
