import { Buffer } from "node:buffer";
import type { FrameWriter } from "./frame_writer.ts";
import { ConnectionError } from "./frames.ts";

/** The length of each byte's code, written in base 36 (RFC 7541, appendix B). */
const CODE_BITS = Uint8Array.from(
  [
    "dnsssssssoussussssssssusssssssss6aacd68baa8b8666555666666678f6ca",
    "d67777777777777777777777878djde6f56565666577666567655677777fbeds",
    "kmkkmmmnmnnnnnonoomnonnnnlmnmnnomlkmmnnlnmmolmnnllmlnmnnkmmmnmmn",
    "qqkjmnmpqqqrrqopjlqrrqrollqqsrrrkoklmllnmmppooqnqrqqrrrrrsrrrrrq",
  ].join(""),
  (digit) => parseInt(digit, 36),
);
const CODES = canonicalCodes();

// A step of the decoder has the next state in bits 0 to 7, a byte in bits 8 to 15, and these flags.
const HAS_BYTE = 1 << 16;
const MAY_END = 1 << 17;
const IS_INVALID = 1 << 18;
/** The step for each state and four bits of input. No code is shorter than five bits. */
const STEPS = decoderSteps();

/** Decodes a range of `input` to a Latin-1 string. */
export function decodeHuffman(input: Buffer, start: number, end: number): string {
  const output = Buffer.allocUnsafe(Math.ceil((end - start) * 8 / 5));
  let length = 0;
  let step = MAY_END;
  let allFlags = 0;
  for (let at = start; at < end; at++) {
    const byte = input[at] as number;
    const first = STEPS[(step & 0xff) << 4 | byte >> 4] as number;
    if (first & HAS_BYTE) output[length++] = first >> 8;
    step = STEPS[(first & 0xff) << 4 | byte & 0xf] as number;
    if (step & HAS_BYTE) output[length++] = step >> 8;
    allFlags |= first | step;
  }
  if (allFlags & IS_INVALID || !(step & MAY_END)) {
    throw new ConnectionError("compressionError", "Invalid Huffman code");
  }
  return output.toString("latin1", 0, length);
}

/** The bytes that `writeHuffman` would write. */
export function huffmanLength(text: string): number {
  let bits = 0;
  for (let at = 0; at < text.length; at++) bits += CODE_BITS[text.charCodeAt(at) & 0xff] as number;
  return (bits + 7) >> 3;
}

/** Encodes a Latin-1 string. */
export function writeHuffman(writer: FrameWriter, text: string): void {
  let pending = 0;
  let pendingBits = 0;
  for (let at = 0; at < text.length; at++) {
    const byte = text.charCodeAt(at) & 0xff;
    const code = CODES[byte] as number;
    let bits = CODE_BITS[byte] as number;
    while (pendingBits + bits >= 8) {
      const room = 8 - pendingBits;
      bits -= room;
      writer.byte(pending << room | code >> bits);
      pending = pendingBits = 0;
    }
    pending = pending << bits | code;
    pendingBits += bits;
  }
  if (pendingBits > 0) writer.byte(pending << (8 - pendingBits) | 0xff >> pendingBits);
}

/** Codes count up in the order of their lengths, and then of their bytes. */
function canonicalCodes(): Int32Array {
  const codes = new Int32Array(256);
  for (let bits = 1, next = 0; bits <= 30; bits++, next *= 2) {
    for (let byte = 0; byte < 256; byte++) if (CODE_BITS[byte] === bits) codes[byte] = next++;
  }
  return codes;
}

/** The child of each inner node at `2 * node + bit`: a node, `~byte`, or 0 for the EOS symbol. */
function codeTree(): Int16Array {
  const tree = new Int16Array(512);
  let nodes = 1;
  for (const [byte, code] of CODES.entries()) {
    let node = 0;
    for (let shift = CODE_BITS[byte] as number - 1; shift > 0; shift--) {
      node = tree[2 * node + (code >> shift & 1)] ||= nodes++;
    }
    tree[2 * node + (code & 1)] = ~byte;
  }
  return tree;
}

/** The decoder's states are the 256 inner nodes of the tree. */
function decoderSteps(): Int32Array {
  const tree = codeTree();
  // A string ends with up to seven one-bits of padding.
  const endings = new Set<number>();
  for (let node = 0; endings.size < 8; node = tree[2 * node + 1] as number) endings.add(node);
  return new Int32Array(256 * 16).map((_, index) => {
    let node = index >> 4;
    let output = 0;
    for (let shift = 3; shift >= 0; shift--) {
      const child = tree[2 * node + (index >> shift & 1)] as number;
      if (child === 0) return IS_INVALID;
      if (child < 0) output = HAS_BYTE | ~child << 8;
      node = Math.max(child, 0);
    }
    return node | output | (endings.has(node) ? MAY_END : 0);
  });
}
