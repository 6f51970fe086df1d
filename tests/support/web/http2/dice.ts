import { Buffer } from "node:buffer";
import { Choices } from "../wire/choices.ts";

/** Adds the choices that generated HTTP/2 traffic needs. */
export class Dice extends Choices {
  /** From 1 to `2 ** bits`. Each order of magnitude is about as likely. */
  size(bits: number): number {
    return 1 + this.below(2 ** this.below(bits + 1));
  }

  /** A valid field value. Most characters have short codes, so that Huffman coding pays. */
  text(length: number): string {
    const pattern = Array.from(
      { length: Math.min(length, 251) },
      () => this.oneIn(9) ? 33 + this.below(223) : 97 + this.below(9),
    );
    return Buffer.from(pattern).toString("latin1").replaceAll("\x7f", "~").repeat(
      Math.ceil(length / 251),
    ).slice(0, length);
  }
}
