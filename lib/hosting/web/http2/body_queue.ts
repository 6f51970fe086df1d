import type { FrameWriter } from "./frame_writer.ts";
import { HTTP2_QUEUED_BYTES, HTTP2_QUEUED_PIECES, HTTP2_UNCOPIED_PIECES } from "./limits.ts";

interface Piece {
  bytes: Uint8Array;
  next: Piece | undefined;
}

/** The part of a stream's body that is not in frames yet. */
export class BodyQueue {
  #first: Piece | undefined;
  #last: Piece | undefined;
  #pieces = 0;
  #length = 0;

  /** In bytes. */
  get length(): number {
    return this.#length;
  }

  get isFull(): boolean {
    return this.#length >= HTTP2_QUEUED_BYTES || this.#pieces >= HTTP2_QUEUED_PIECES;
  }

  push(bytes: Uint8Array): void {
    if (bytes.length === 0) return;
    // A piece may be a view that keeps a whole read buffer alive, so a long queue holds copies.
    const kept = this.#pieces < HTTP2_UNCOPIED_PIECES ? bytes : new Uint8Array(bytes);
    const piece = { bytes: kept, next: undefined };
    if (this.#last === undefined) this.#first = piece;
    else this.#last.next = piece;
    this.#last = piece;
    this.#pieces++;
    this.#length += bytes.length;
  }

  /** Moves the first `count` bytes, at most `length`. */
  moveTo(writer: FrameWriter, count: number): void {
    this.#length -= count;
    while (this.#first !== undefined && this.#first.bytes.length <= count) {
      writer.bytes(this.#first.bytes);
      count -= this.#first.bytes.length;
      this.#first = this.#first.next;
      this.#pieces--;
    }
    if (this.#first === undefined) this.#last = undefined;
    else if (count > 0) {
      writer.bytes(this.#first.bytes.subarray(0, count));
      this.#first.bytes = this.#first.bytes.subarray(count);
    }
  }
}
