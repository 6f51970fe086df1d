import { type Clock, type Millis, type Store, whenDurable } from "../../base/core/mod.ts";

/** Times the log's writes until they are durable, and reports those of one sync together. */
export class LogSyncs {
  readonly #clock: Clock;
  readonly #store: Store;
  readonly #onSynced: (writes: number, waitedMs: Millis) => void;
  /** When each unreported write began, oldest first. */
  readonly #begun: Millis[] = [];
  /** How many of them are durable. */
  #durable = 0;

  /** @param onSynced gets how long the oldest has waited. It is never called during `write`. */
  constructor(clock: Clock, store: Store, onSynced: (writes: number, waitedMs: Millis) => void) {
    this.#clock = clock;
    this.#store = store;
    this.#onSynced = onSynced;
  }

  /** How long the oldest write has been waiting for the disk; 0 if none is. */
  get waitingMs(): Millis {
    const oldest = this.#begun[0];
    return oldest === undefined ? 0 : this.#clock.now() - oldest;
  }

  /** Makes a change to the store. */
  write(change: () => void): void {
    this.#begun.push(this.#clock.now());
    change();
    whenDurable(this.#store, this.#count);
  }

  readonly #count = (): void => {
    this.#durable++;
    if (this.#durable === 1) queueMicrotask(this.#report);
  };

  readonly #report = (): void => {
    const { waitingMs } = this;
    const writes = this.#begun.splice(0, this.#durable).length;
    this.#durable = 0;
    this.#onSynced(writes, waitingMs);
  };
}
