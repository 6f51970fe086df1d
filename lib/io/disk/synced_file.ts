/** A file that can be made durable on this thread or on another. */
export interface Syncable {
  /** Blocks until all writes to the file, through any descriptor, are durable. */
  sync(): void;
  /** As `sync`, on another thread. */
  syncInBackground(): Promise<void>;
}

/** An existing file, open for small reads and writes in place. */
export class SyncedFile implements Syncable {
  readonly #file: Deno.FsFile;
  /** An error is reported once for each open file, so syncs that may overlap need one each. */
  readonly #background: Deno.FsFile;

  constructor(path: string) {
    // Windows syncs only what is open for writing.
    this.#file = Deno.openSync(path, { read: true, write: true });
    this.#background = Deno.openSync(path, { write: true });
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
