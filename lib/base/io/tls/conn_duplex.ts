import { Buffer } from "node:buffer";
import { Duplex } from "node:stream";
import { UNDECRYPTED_BYTES } from "../../core/mod.ts";

/** Bytes of the first read: most connections are idle most of the time, and hold one buffer. */
const SMALL_READ_BYTES = 1_024;
/** Bytes per read after a read has filled the small buffer. */
const LARGE_READ_BYTES = 65_536;

/** What the duplex uses of a connection. */
export type RawConnection = Pick<Deno.TcpConn, "read" | "write" | "closeWrite" | "close">;

/**
 * A connection as a duplex stream for `node:tls`, with back-pressure.
 *
 * A TLS socket consumes all its input even when paused, so back-pressure must be applied below it.
 * While held, the duplex does not read, the kernel's buffers fill, and the peer has to wait.
 */
export class ConnDuplex extends Duplex {
  readonly #conn: RawConnection;
  #isHeld = false;
  /** Whether the stream takes more. */
  #isWanted = false;
  #isReading = false;
  /** Bytes since the last `hold`. Deno keeps all input that TLS stops accepting, silently. */
  #undecryptedBytes = 0;
  #buffer = new Uint8Array(SMALL_READ_BYTES);
  /** Whether the last read emptied the socket, so that the next one will wait. */
  isDrained = true;

  /** `first` holds bytes that were already read from the connection. */
  constructor(conn: RawConnection, first?: Uint8Array) {
    // Without half-open streams, data is lost when one side ends first.
    super({ allowHalfOpen: true });
    this.#conn = conn;
    if (first !== undefined) this.push(Buffer.from(first));
  }

  /** Stops reading after the current read. The owner calls it whenever plaintext arrives. */
  hold(): void {
    this.#isHeld = true;
    this.#undecryptedBytes = 0;
  }

  /** Resumes reading. */
  release(): void {
    this.#isHeld = false;
    void this.#readOn();
  }

  override _read(): void {
    this.#isWanted = true;
    void this.#readOn();
  }

  override _write(chunk: Uint8Array, _encoding: string, done: (error?: Error) => void): void {
    this.#writeAll(chunk).then(() => done(), done);
  }

  override _final(done: (error?: Error) => void): void {
    this.#conn.closeWrite().then(() => done(), done);
  }

  override _destroy(error: Error | null, done: (error?: Error | null) => void): void {
    try {
      this.#conn.close();
    } catch {
      // It is closed already.
    }
    done(error);
  }

  async #readOn(): Promise<void> {
    if (this.#isReading) return;
    this.#isReading = true;
    try {
      while (this.#isWanted && !this.#isHeld && !this.destroyed) {
        const buffer = this.#buffer;
        const bytes = await this.#conn.read(buffer);
        this.isDrained = bytes !== buffer.length;
        if (this.destroyed) break;
        this.#undecryptedBytes += bytes ?? 0;
        if (this.#undecryptedBytes > UNDECRYPTED_BYTES) throw new Error("its TLS input is invalid");
        this.push(bytes === null ? null : Buffer.from(buffer.buffer, 0, bytes));
        // TLS copies its input, so the buffer can be reused, unless TLS has not started reading.
        const isTaken = this.readableLength === 0;
        this.#isWanted = isTaken && bytes !== null;
        const size = this.#bytesToRead(bytes ?? 0);
        if (!isTaken || size !== buffer.length) this.#buffer = new Uint8Array(size);
      }
      this.#isReading = false;
    } catch (error) {
      this.#isReading = false;
      this.destroy(error as Error);
    }
  }

  /** The size of the next read, given the size of the last. */
  #bytesToRead(bytes: number): number {
    const { length } = this.#buffer;
    if (bytes === length) return LARGE_READ_BYTES;
    return bytes < SMALL_READ_BYTES ? SMALL_READ_BYTES : length;
  }

  async #writeAll(chunk: Uint8Array): Promise<void> {
    let written = 0;
    while (written < chunk.length) written += await this.#conn.write(chunk.subarray(written));
  }
}
