import { Buffer } from "node:buffer";

const LINE_FEED = 0x0a;
const CARRIAGE_RETURN = 0x0d;
const NOTHING = Buffer.alloc(0);

/**
 * Collects a line, or a block of lines, that may arrive in several reads. The pieces are copied
 * into one buffer, so a peer that sends single bytes takes no extra memory.
 */
export class LineBuffer {
  /** The bytes that it holds from earlier reads. */
  length = 0;
  #held: Buffer = NOTHING;
  /** Whether the current line has had nothing but carriage returns. */
  #isLineEmpty = true;

  /**
   * The index after the next line feed, or -1 if the input has none. With `isBlock`, only the end
   * of an empty line counts. It keeps state between calls, so pass each byte once, and then to
   * `hold` or `take`.
   */
  findEnd(input: Buffer, start: number, isBlock: boolean): number {
    const { length } = input;
    for (let at = start; at < length; at++) {
      while (at < length && input[at] === CARRIAGE_RETURN) at++;
      const textStart = at;
      while (at < length && input[at] !== LINE_FEED) at++;
      const isEmpty = this.#isLineEmpty && at === textStart;
      this.#isLineEmpty = isEmpty || at < length;
      if (at < length && (isEmpty || !isBlock)) return at + 1;
    }
    return -1;
  }

  /** Keeps a copy of a part of the input. */
  hold(input: Buffer, start: number, end: number): void {
    const length = this.length + end - start;
    if (length > this.#held.length) {
      const larger = Buffer.alloc(Math.max(length, 2 * this.length));
      larger.set(this.#held);
      this.#held = larger;
    }
    this.#held.set(input.subarray(start, end), this.length);
    this.length = length;
  }

  /** Returns what it holds, followed by a part of the input, and becomes empty. */
  take(input: Buffer, start: number, end: number): string {
    const last = input.toString("latin1", start, end);
    if (this.length === 0) return last;
    const earlier = this.#held.toString("latin1", 0, this.length);
    this.#held = NOTHING;
    this.length = 0;
    return earlier + last;
  }
}
