import { Buffer } from "node:buffer";

/**
 * Reads exact numbers of bytes from a stream of chunks, for parsers of binary formats. The source
 * may reuse its buffer, so a chunk is valid only until the next one is requested.
 */
export class ByteReader {
  /** The bytes read so far. */
  position = 0;
  readonly #source: AsyncIterator<Uint8Array>;
  #unread: Uint8Array = new Uint8Array();

  constructor(source: AsyncIterable<Uint8Array>) {
    this.#source = source[Symbol.asyncIterator]();
  }

  /** Yields the bytes up to a position, or to the end of the stream. */
  async *until(end: number): AsyncGenerator<Uint8Array> {
    while (this.position < end) {
      if (this.#unread.length === 0) {
        const next = await this.#source.next();
        if (next.done) return;
        this.#unread = next.value;
      }
      const piece = this.#unread.subarray(0, end - this.position);
      this.#unread = this.#unread.subarray(piece.length);
      this.position += piece.length;
      yield piece;
    }
  }

  /** Returns a copy of the next `count` bytes, or of fewer if the stream ends first. */
  async read(count: number): Promise<Buffer> {
    const bytes = Buffer.alloc(count);
    let filled = 0;
    for await (const piece of this.until(this.position + count)) {
      bytes.set(piece, filled);
      filled += piece.length;
    }
    return bytes.subarray(0, filled);
  }

  async skipTo(end: number): Promise<void> {
    for await (const _ of this.until(end));
  }

  async close(): Promise<void> {
    await this.#source.return?.();
  }
}
