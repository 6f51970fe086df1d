import type { PendingSync } from "../../core/mod.ts";
import type { WalFile } from "./wal_file.ts";

/** Milliseconds from which a sync costs far more than handing it to another thread. */
const SLOW_SYNC_MS = 0.5;
/** Slow syncs in a row that mark a slow disk, rather than a busy moment. */
const SLOW_SYNCS = 8;
/** Milliseconds until a blocking sync times the disk again: others include the event loop's lag. */
const RETIME_MS = 2_000;

/** Syncs the WAL: on this thread while the disk is fast, and else on another. */
export class WalSync {
  /** Set until the other thread has returned. */
  running: PendingSync | undefined;
  readonly #wal: Pick<WalFile, "sync" | "syncInBackground">;
  #slowSyncs = 0;
  #timedAt = 0;
  /** The other thread's error. It fails every later sync, since `finish` may not have waited. */
  #failure: { readonly error: unknown } | undefined;

  constructor(wal: Pick<WalFile, "sync" | "syncInBackground">) {
    this.#wal = wal;
  }

  /** Whether to use `begin`. Never while a thread runs, which could take the next one's error. */
  get prefersThread(): boolean {
    return this.#slowSyncs >= SLOW_SYNCS && this.running === undefined &&
      performance.now() - this.#timedAt < RETIME_MS;
  }

  /** Blocks until the WAL is durable. */
  sync(): void {
    if (this.#failure !== undefined) throw this.#failure.error;
    const begunAt = performance.now();
    this.#wal.sync();
    this.#timedAt = performance.now();
    this.#slowSyncs = this.#timedAt - begunAt < SLOW_SYNC_MS ? 0 : this.#slowSyncs + 1;
  }

  /** Starts a sync on another thread. */
  begin(): PendingSync {
    const returned = this.#wal.syncInBackground()
      .catch((error) => this.#failure = { error })
      .then(() => this.running = undefined);
    const finish = (): void => {
      if (this.#failure !== undefined) throw this.#failure.error;
      if (this.running === sync) this.#wal.sync();
    };
    const sync: PendingSync = { onReturn: (callback) => void returned.then(callback), finish };
    return this.running = sync;
  }
}
