import { onAbort } from "../../../base/core/mod.ts";

/**
 * Keeps deletions in the backup repository from overlapping with the storing of archives and with
 * long reads, which run outside the master's queue of tasks. restic deletes under an exclusive
 * lock, which fails while an archive is being stored. Reads take no lock, so a deletion could
 * remove their data.
 */
export class DeletionGate {
  readonly #holds = new Set<Disposable>();
  readonly #stores = new Set<Disposable>();
  readonly #deletions = new Set<Disposable>();
  readonly #waiting = new Set<() => void>();

  /** Begins a long read. Deletions wait until the result is disposed of, but stores continue. */
  holdDeletions(signal: AbortSignal): Promise<Disposable> {
    return this.#enter(this.#holds, () => this.#deletions.size === 0, signal);
  }

  /** Begins to store an archive. Deletions wait until the result is disposed of. */
  beginStore(signal: AbortSignal): Promise<Disposable> {
    return this.#enter(this.#stores, () => this.#deletions.size === 0, signal);
  }

  /**
   * Waits until no read or store is left, and then blocks new ones until the result is disposed of.
   * It waits in two stages. Stores that were already in flight may be long uploads, so new stores
   * may start until those have ended. Only then does it block new ones, and wait for the rest.
   */
  async beginDeletion(signal: AbortSignal): Promise<Disposable> {
    const inFlight = new Set(this.#stores);
    const mayPause = () => this.#holds.size === 0 && this.#stores.isDisjointFrom(inFlight);
    using _pause = await this.#enter(this.#deletions, mayPause, signal);
    return await this.#enter(this.#deletions, () => this.#stores.size === 0, signal);
  }

  async #enter(
    turns: Set<Disposable>,
    mayEnter: () => boolean,
    signal: AbortSignal,
  ): Promise<Disposable> {
    while (!signal.aborted && !mayEnter()) await this.#nextExit(signal);
    signal.throwIfAborted();
    const turn: Disposable = {
      [Symbol.dispose]: () => {
        turns.delete(turn);
        for (const wake of this.#waiting) wake();
      },
    };
    turns.add(turn);
    return turn;
  }

  async #nextExit(signal: AbortSignal): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#waiting.add(resolve);
    await promise.finally(onAbort(signal, resolve));
    this.#waiting.delete(resolve);
  }
}
