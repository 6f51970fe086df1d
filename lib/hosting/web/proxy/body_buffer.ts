import { Buffer } from "node:buffer";

/**
 * The part of a body that has arrived and has not been passed on. Its source bounds it, by pausing
 * or by flow control. What waits is copied into one buffer, so tiny pieces take no extra memory.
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
  #held: Buffer | undefined;

  /** `onTaken` tells the source that there is room again. */
  constructor(onTaken: (bytes: number) => void) {
    this.#onTaken = onTaken;
  }

  /** Adds bytes, which must not change. With `hasMore`, the reader gets them with the next push. */
  push(bytes: Buffer, hasMore = false): void {
    const length = this.length + bytes.length;
    if (this.#held === undefined) this.#held = bytes;
    else {
      if (length > this.#held.length) {
        const larger = Buffer.allocUnsafe(Math.max(length, 2 * this.length));
        larger.set(this.#held);
        this.#held = larger;
      }
      this.#held.set(bytes, this.length);
    }
    this.length = length;
    if (!hasMore) this.onReadable?.();
  }

  end(): void {
    this.isComplete = true;
    this.onReadable?.();
  }

  /** Removes and returns the bytes that wait, if there are any. */
  take(): Buffer | undefined {
    const { length } = this;
    const held = this.#held;
    if (held === undefined) return undefined;
    this.#held = undefined;
    this.length = 0;
    this.wasRead = true;
    this.#onTaken(length);
    return length === held.length ? held : held.subarray(0, length);
  }

  /** Drops what waits, and what is still to come. */
  discard(): void {
    this.onReadable = this.isComplete ? undefined : () => this.take();
    this.take();
  }
}
