/** File handles with which the store syncs and prefetches without blocking the event loop. */
import { PREFETCH_BYTES } from "./limits.ts";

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
   * A second handle, for background work. The kernel reports a write error only once per handle, so
   * of two overlapping syncs on one handle, one could wrongly succeed.
   */
  readonly #background: Deno.FsFile;

  constructor(path: string) {
    // Windows syncs only what is open for writing.
    this.#file = Deno.openSync(path, { read: true, write: true });
    this.#background = Deno.openSync(path, { read: true, write: true });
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

  /**
   * Loads a range into the page cache on another thread. Even a write blocks on a busy disk if it
   * changes part of a page that is not cached.
   */
  async prefetch(position: number, length: number): Promise<void> {
    const buffer = new Uint8Array(Math.min(length, PREFETCH_BYTES));
    await this.#background.seek(position, Deno.SeekMode.Start);
    let left = length;
    while (left > 0) {
      const bytesRead = await this.#background.read(buffer);
      if (bytesRead === null) return;
      left -= bytesRead;
    }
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
  }
}
