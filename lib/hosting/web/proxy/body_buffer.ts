import { Buffer } from "node:buffer";
import { BODY_PIECE_BYTES, BODY_PINNED_BYTES } from "../limits.ts";

/**
 * The part of a body that has arrived and has not been passed on. Its source bounds it, by pausing
 * or by flow control. What waits is copied into pieces of `BODY_PIECE_BYTES`, so that tiny chunks
 * take no extra memory and keep no read buffers alive.
 */
export class BodyBuffer {
  /** The bytes that wait. */
  length = 0;
  /** Whether its last byte has arrived. */
  isComplete = false;
  /** Whether any of it has been taken. */
  wasRead = false;
  /** Called when bytes or the end have arrived. */
  onReadable: (() => void) | undefined;
  readonly #onTaken: (bytes: number) => void;
  /** Oldest first. Only the last can have room, at its end. */
  readonly #pieces: Buffer[] = [];
  #roomBytes = 0;

  /** `onTaken` tells the source that there is room again. */
  constructor(onTaken: (bytes: number) => void) {
    this.#onTaken = onTaken;
  }

  /** The memory that it takes, apart from at most `BODY_PINNED_BYTES`. */
  get heldBytes(): number {
    return this.length + this.#roomBytes;
  }

  /** Adds bytes, which must not change. With `hasMore`, the reader gets them with the next push. */
  push(bytes: Buffer, hasMore = false): void {
    if (this.#pieces.length === 0) this.#pieces.push(bytes);
    else this.#append(bytes);
    this.length += bytes.length;
    if (hasMore) return;
    this.onReadable?.();
    // A small view of a large read buffer would keep all of that buffer alive, so copy it.
    const pinsRead = this.#pieces[0] === bytes &&
      bytes.buffer.byteLength - bytes.length > BODY_PINNED_BYTES;
    if (pinsRead) this.#pieces[0] = copyOf(bytes, bytes.length);
  }

  end(): void {
    this.isComplete = true;
    this.onReadable?.();
  }

  /** Removes and returns the oldest piece, if there is one. */
  takePiece(): Buffer | undefined {
    let piece = this.#pieces.shift();
    if (piece === undefined) return undefined;
    if (this.#pieces.length === 0 && this.#roomBytes > 0) {
      piece = piece.subarray(0, -this.#roomBytes);
      this.#roomBytes = 0;
    }
    this.length -= piece.length;
    this.wasRead = true;
    this.#onTaken(piece.length);
    return piece;
  }

  /** Removes and returns all the bytes that wait, if there are any. */
  take(): Buffer | undefined {
    if (this.#pieces.length <= 1) return this.takePiece();
    const pieces: Buffer[] = [];
    while (this.#pieces.length > 0) pieces.push(this.takePiece() as Buffer);
    return Buffer.concat(pieces);
  }

  /** Drops what waits, and what is still to come. */
  discard(): void {
    this.onReadable = this.isComplete ? undefined : () => this.take();
    this.take();
  }

  #append(bytes: Buffer): void {
    for (let at = 0; at < bytes.length;) {
      if (this.#roomBytes === 0) this.#makeRoom(bytes.length - at);
      const last = this.#pieces.at(-1) as Buffer;
      const count = Math.min(bytes.length - at, this.#roomBytes);
      last.set(bytes.subarray(at, at + count), last.length - this.#roomBytes);
      this.#roomBytes -= count;
      at += count;
    }
  }

  /** Enlarges the last piece, or begins another if that one has its full size. */
  #makeRoom(wantedBytes: number): void {
    const isFull = (this.#pieces.at(-1) as Buffer).length >= BODY_PIECE_BYTES;
    const kept = isFull ? Buffer.alloc(0) : this.#pieces.pop() as Buffer;
    const size = Math.min(kept.length + Math.max(wantedBytes, kept.length), BODY_PIECE_BYTES);
    this.#pieces.push(copyOf(kept, size));
    this.#roomBytes = size - kept.length;
  }
}

/** A buffer of `size` bytes that starts with `bytes`, and shares its memory with no other. */
function copyOf(bytes: Buffer, size: number): Buffer {
  const copy = Buffer.allocUnsafeSlow(size);
  copy.set(bytes);
  return copy;
}
