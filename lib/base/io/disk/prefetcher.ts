/**
 * Loads ranges of a file into the page cache on another thread. Even a write blocks on a busy disk
 * if it changes part of a page that is not cached.
 *
 * Commits to the file wait for this, so it reads a range with a single asynchronous operation. Each
 * costs a turn of the event loop, which can take 100 ms on a host that is short of CPU time.
 */
export class Prefetcher {
  /** Deno runs the operations of one handle in series, so each prefetcher has its own. */
  readonly #file: Deno.FsFile;
  #reading: Promise<unknown> | undefined;

  constructor(path: string) {
    this.#file = Deno.openSync(path);
  }

  /**
   * Reads a range. If a read is in flight, it only waits for that one, since a seek would block.
   */
  async load(position: number, length: number): Promise<void> {
    if (this.#reading === undefined) {
      this.#file.seekSync(position, Deno.SeekMode.Start);
      this.#reading = this.#file.read(new Uint8Array(length))
        .finally(() => this.#reading = undefined);
    }
    await this.#reading;
  }

  close(): void {
    this.#file.close();
  }
}
