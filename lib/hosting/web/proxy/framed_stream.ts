import { Buffer } from "node:buffer";
import type { Duplex } from "node:stream";
import { writePieces } from "../transport/mod.ts";
import type { RelayEnd } from "./splice.ts";

const HEADER_BYTES = 4;

/**
 * A relayed connection between two proxies. Each frame is a big-endian 32-bit length and that many
 * bytes, and an empty one ends its direction. The socket ends only after both have: see `LocalEnd`
 * for why it must not half-close. A frame is passed on as it arrives, so its length needs no limit.
 */
export class FramedStream implements RelayEnd {
  readonly lost: Promise<never>;
  readonly #socket: Duplex;
  readonly #chunks: Uint8Array[] = [];
  /** The position in the first chunk. */
  #at = 0;
  /** How much of the current frame's header has been read. */
  #headerBytes = 0;
  /** What is left of its payload, once the header is whole. */
  #length = 0;
  #wake: (() => void) | undefined;
  #isSocketOver = false;
  #hasReadEnd = false;
  #hasSentEnd = false;

  constructor(socket: Duplex) {
    this.#socket = socket;
    const { promise, reject } = Promise.withResolvers<never>();
    (this.lost = promise).catch(() => {});
    const over = () => {
      this.#isSocketOver = true;
      // Otherwise this may be the regular end, and `read` finds out.
      if (!this.#hasSentEnd) reject(new Error("The peer has closed the stream"));
      this.#wake?.();
    };
    if (socket.destroyed) over();
    socket.on("end", over).on("close", over).on("data", (chunk: Uint8Array) => {
      if (this.#hasReadEnd) return void socket.destroy();
      this.#chunks.push(chunk);
      if (this.#chunks.length > 1) socket.pause();
      this.#wake?.();
    });
  }

  async read(): Promise<Uint8Array | null> {
    while (true) {
      const bytes = this.#next();
      if (bytes !== undefined) return bytes;
      if (this.#isSocketOver) throw new Error("The stream was cut");
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
        if (this.#socket.isPaused()) this.#socket.resume();
      });
      this.#wake = undefined;
    }
  }

  write(bytes: Uint8Array): Promise<void> {
    const frame = Buffer.allocUnsafe(HEADER_BYTES + bytes.length);
    frame.set(bytes, frame.writeUInt32BE(bytes.length));
    const socket = this.#socket;
    return new Promise((resolve, reject) => {
      const done = (error?: Error | null) => error ? reject(error) : resolve();
      if (socket.writable) writePieces(socket, [frame], frame.length, done);
      else reject(new Error("The stream is closed"));
    });
  }

  closeWrite(): Promise<void> {
    this.#hasSentEnd = true;
    this.#socket.write(Buffer.alloc(HEADER_BYTES));
    return Promise.resolve();
  }

  close(): void {
    if (this.#hasReadEnd && this.#hasSentEnd) this.#socket.end();
    else this.#socket.destroy();
  }

  /** Returns `undefined` if it needs more input. */
  #next(): Uint8Array | null | undefined {
    for (let chunk = this.#chunks[0]; chunk !== undefined; chunk = this.#chunks[0]) {
      for (; this.#headerBytes < HEADER_BYTES && this.#at < chunk.length; this.#headerBytes++) {
        this.#length = this.#length * 256 + chunk[this.#at++]!;
      }
      if (this.#headerBytes === HEADER_BYTES && this.#length === 0) {
        this.#hasReadEnd = true;
        // To see the socket's own end.
        this.#socket.resume();
        return null;
      }
      const bytes = chunk.subarray(this.#at, this.#at + this.#length);
      this.#at += bytes.length;
      if (this.#at === chunk.length) {
        this.#chunks.shift();
        this.#at = 0;
      }
      if (bytes.length === 0) continue;
      this.#length -= bytes.length;
      if (this.#length === 0) this.#headerBytes = 0;
      return bytes;
    }
    return undefined;
  }
}
