/** File handles with which the store syncs and prefetches without blocking the event loop. */
import { Prefetcher } from "./prefetcher.ts";

/** A file that can be made durable on this thread or on another. */
export interface Syncable {
  /** Blocks until all writes to the file, through any descriptor, are durable. */
  sync(): void;
  /** As `sync`, on another thread. */
  syncInBackground(): Promise<void>;
}

/**
 * Wraps a prefetch (a read that fills the page cache) as a `Syncable`, so that a commit waits for
 * it as it does for a sync. A blocking commit skips it.
 */
export function prefetchStep(prefetch: () => Promise<unknown>): Syncable {
  // The read or write that needs those pages reports any error.
  return { sync() {}, syncInBackground: () => prefetch().then(() => {}, () => {}) };
}

/** An existing file, open for small reads and writes in place. */
export class SyncedFile implements Syncable {
  readonly #file: Deno.FsFile;
  /**
   * A second handle, for background syncs. The kernel reports a write error only once per handle,
   * so of two overlapping syncs on one handle, one could wrongly succeed.
   */
  readonly #background: Deno.FsFile;
  readonly #prefetcher: Prefetcher;

  constructor(path: string) {
    // Windows syncs only what is open for writing.
    this.#file = Deno.openSync(path, { read: true, write: true });
    this.#background = Deno.openSync(path, { read: true, write: true });
    this.#prefetcher = new Prefetcher(path);
  }

  /** Whether the file has been unlinked. */
  get isRemoved(): boolean {
    return this.#file.statSync().nlink === 0;
  }

  /** Reads up to a sector. Bytes past the end of the file are zero. */
  readAt(position: number, length: number): Uint8Array {
    const bytes = new Uint8Array(length);
    this.#file.seekSync(position, Deno.SeekMode.Start);
    this.#file.readSync(bytes);
    return bytes;
  }

  /** Overwrites up to a sector. */
  writeAt(position: number, bytes: Uint8Array): void {
    this.#file.seekSync(position, Deno.SeekMode.Start);
    this.#file.writeSync(bytes);
  }

  /** Loads a range into the page cache: see `Prefetcher`. */
  prefetch(position: number, length: number): Promise<void> {
    return this.#prefetcher.load(position, length);
  }

  sync(): void {
    this.#file.syncDataSync();
  }

  syncInBackground(): Promise<void> {
    return this.#background.syncData();
  }

  close(): void {
    this.#file.close();
    this.#background.close();
    this.#prefetcher.close();
  }
}
