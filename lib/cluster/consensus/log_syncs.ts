import { type Clock, type Millis, type Store, whenDurable } from "../../base/core/mod.ts";

/**
 * Tells Raft when its log writes have become durable, and how long they waited for the disk. Writes
 * that share a disk sync are reported in one callback.
 */
export class LogSyncs {
  readonly #clock: Clock;
  readonly #store: Store;
  readonly #onSynced: (writes: number, waitedMs: Millis) => void;
  /** When each unreported write began, oldest first. */
  readonly #startTimes: Millis[] = [];
  /** How many of them are durable. */
  #durableCount = 0;

  /**
   * @param onSynced receives the number of writes that became durable, and how long the oldest of
   *   them waited. It is never called synchronously from `write`.
   */
  constructor(clock: Clock, store: Store, onSynced: (writes: number, waitedMs: Millis) => void) {
    this.#clock = clock;
    this.#store = store;
    this.#onSynced = onSynced;
  }

  /** How long the oldest write has been waiting for the disk; 0 if none is. */
  get waitingMs(): Millis {
    const oldest = this.#startTimes[0];
    return oldest === undefined ? 0 : this.#clock.now() - oldest;
  }

  /** Runs `change`, which writes to the store, and reports it to `onSynced` once it is durable. */
  write(change: () => void): void {
    this.#startTimes.push(this.#clock.now());
    change();
    whenDurable(this.#store, this.#onDurable);
  }

  readonly #onDurable = (): void => {
    this.#durableCount++;
    if (this.#durableCount === 1) queueMicrotask(this.#report);
  };

  readonly #report = (): void => {
    const { waitingMs } = this;
    const writes = this.#startTimes.splice(0, this.#durableCount).length;
    this.#durableCount = 0;
    this.#onSynced(writes, waitingMs);
  };
}
