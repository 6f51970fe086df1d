import { Buffer } from "node:buffer";
import { FLAG, FRAME, HEAD_BYTES, PAYLOAD_BYTES } from "./frames.ts";
import { HTTP2_FIRST_OUTPUT_BYTES } from "./limits.ts";

const EMPTY: Buffer = Buffer.alloc(0);

/**
 * The output that the socket's owner has yet to `take`, in its final order. It has no buffer while
 * empty. A position counts bytes from the start of the connection.
 */
export class FrameWriter {
  #buffer = EMPTY;
  #length = 0;
  #taken = 0;

  get length(): number {
    return this.#length;
  }

  /** The position of the first byte that is still here. */
  get taken(): number {
    return this.#taken;
  }

  /** The position of the next byte to be written. */
  get position(): number {
    return this.#taken + this.#length;
  }

  /** Makes room for `bytes` more. Writes do so too, but may then copy the buffer repeatedly. */
  reserve(bytes: number): void {
    const needed = this.#length + bytes;
    if (needed <= this.#buffer.length) return;
    const grown = Buffer.allocUnsafe(Math.max(needed, 2 * this.#length, HTTP2_FIRST_OUTPUT_BYTES));
    if (this.#length > 0) grown.set(this.#buffer);
    this.#buffer = grown;
  }

  /** Writes the low eight bits. */
  byte(value: number): void {
    if (this.#length === this.#buffer.length) this.reserve(1);
    this.#buffer[this.#length++] = value;
  }

  /** Writes a big-endian integer of up to four bytes. */
  integer(value: number, bytes: number): void {
    for (let shift = 8 * bytes - 8; shift >= 0; shift -= 8) this.byte(value >>> shift);
  }

  bytes(bytes: Uint8Array): void {
    this.reserve(bytes.length);
    this.#buffer.set(bytes, this.#length);
    this.#length += bytes.length;
  }

  /** A loop, since in Deno one `Buffer.write` costs as much as looping over 200 characters. */
  latin1(text: string): void {
    for (let at = 0; at < text.length; at++) this.byte(text.charCodeAt(at));
  }

  head(type: number, flags: number, stream: number, length: number): void {
    this.integer(length << 8 | type, 4);
    this.byte(flags);
    this.integer(stream, 4);
  }

  /** Writes RST_STREAM or WINDOW_UPDATE, whose payload is one integer. */
  integerFrame(type: number, stream: number, value: number): void {
    this.head(type, 0, stream, 4);
    this.integer(value, 4);
  }

  /** Begins a header block of unknown length. Returns its position, for `endHeaders`. */
  beginHeaders(stream: number): number {
    this.head(FRAME.headers, 0, stream, 0);
    return this.position - HEAD_BYTES;
  }

  /** Fills in the block's length, and moves what exceeds one frame to CONTINUATION frames. */
  endHeaders(stream: number, position: number): void {
    const start = position - this.#taken;
    const length = Math.min(this.#length - start - HEAD_BYTES, PAYLOAD_BYTES);
    this.#buffer[start + 1] = length >> 8;
    this.#buffer[start + 2] = length;
    const end = start + HEAD_BYTES + length;
    if (end === this.#length) return this.addFlag(position, FLAG.endHeaders);
    const rest = Buffer.from(this.#buffer.subarray(end, this.#length));
    this.#length = end;
    for (let at = 0; at < rest.length;) {
      const piece = rest.subarray(at, at += PAYLOAD_BYTES);
      this.head(FRAME.continuation, at < rest.length ? 0 : FLAG.endHeaders, stream, piece.length);
      this.bytes(piece);
    }
  }

  /** Changes the frame at `position`, which must not have been taken. */
  addFlag(position: number, flag: number): void {
    (this.#buffer[position - this.#taken + 4] as number) |= flag;
  }

  /** Removes the first `bytes`, which may end within a frame. */
  take(bytes: number): Buffer {
    const output = this.#buffer.subarray(0, bytes);
    this.#taken += bytes;
    this.#length -= bytes;
    this.#buffer = this.#length === 0 ? EMPTY : this.#buffer.subarray(bytes);
    return output;
  }
}
