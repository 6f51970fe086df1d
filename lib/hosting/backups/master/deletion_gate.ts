import { onAbort } from "../../../base/core/mod.ts";

/**
 * Keeps deletions apart from the work that runs beside the master's tasks. restic deletes under an
 * exclusive lock, which fails while an archive is being stored. Reads take no lock, so a deletion
 * could remove their data.
 */
export class DeletionGate {
  readonly #open = { holds: 0, stores: 0, deletions: 0 };
  readonly #waiting = new Set<() => void>();

  /** For a long read. A deletion waits for it, and archives are still stored meanwhile. */
  holdDeletions(signal: AbortSignal): Promise<Disposable> {
    return this.#enter("holds", () => this.#open.deletions === 0, signal);
  }

  /** For storing an archive. Once a deletion waits for that, no further one starts. */
  beginStore(signal: AbortSignal): Promise<Disposable> {
    return this.#enter("stores", () => this.#open.deletions === 0, signal);
  }

  /** Waits until no read or store is left, and keeps new ones waiting. */
  async beginDeletion(signal: AbortSignal): Promise<Disposable> {
    using _pause = await this.#enter("deletions", () => this.#open.holds === 0, signal);
    return await this.#enter("deletions", () => this.#open.stores === 0, signal);
  }

  async #enter(
    kind: "holds" | "stores" | "deletions",
    mayEnter: () => boolean,
    signal: AbortSignal,
  ): Promise<Disposable> {
    while (!signal.aborted && !mayEnter()) await this.#nextExit(signal);
    signal.throwIfAborted();
    this.#open[kind]++;
    let hasLeft = false;
    return {
      [Symbol.dispose]: () => {
        if (!hasLeft) this.#open[kind]--;
        hasLeft = true;
        for (const wake of this.#waiting) wake();
      },
    };
  }

  async #nextExit(signal: AbortSignal): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#waiting.add(resolve);
    await promise.finally(onAbort(signal, resolve));
    this.#waiting.delete(resolve);
  }
}
