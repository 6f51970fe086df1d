import type { Buffer } from "node:buffer";
import { ConnectionError } from "./frames.ts";
import { type Field, HpackTable, TABLE_BYTES } from "./hpack_table.ts";
import { decodeHuffman } from "./huffman.ts";
import { HTTP2_BLOCK_LITERALS, HTTP2_FIELD_WORK } from "./limits.ts";

/** Decodes the header blocks of one connection, in order (RFC 7541). */
export class HpackDecoder {
  /** The CPU cost of the last block, in units of one parsed byte. `Receiver` limits the sum. */
  work = 0;
  readonly #table = new HpackTable();
  readonly #maxFields: number;
  readonly #maxBytes: number;

  constructor(maxFields: number, maxBytes: number) {
    this.#maxFields = maxFields;
    this.#maxBytes = maxBytes;
  }

  /** Returns names and values, or `undefined` beyond the limits. Updates the table either way. */
  decode(input: Buffer, start: number, end: number): string[] | undefined {
    const reader = new BlockReader(input, start, end);
    while (reader.hasMore && reader.peek() >> 5 === 1) this.#resize(reader.integer(5));
    let fields: string[] | undefined = [];
    let count = 0;
    let literals = 0;
    let bytes = 0;
    while (reader.hasMore) {
      const isLiteral = reader.peek() < 0x80;
      if (isLiteral) literals++;
      if (literals > HTTP2_BLOCK_LITERALS) {
        throw new ConnectionError("enhanceYourCalm", "Too many header fields");
      }
      const { name, value } = isLiteral ? this.#literal(reader) : this.#lookUp(reader.integer(7));
      count++;
      bytes += name.length + value.length;
      if (count > this.#maxFields || bytes > this.#maxBytes) fields = undefined;
      fields?.push(name, value);
    }
    // The caller validates each returned byte, which costs about a quarter of parsing one.
    this.work = count * HTTP2_FIELD_WORK + (fields === undefined ? 0 : bytes >> 2);
    return fields;
  }

  #resize(capacity: number): void {
    if (capacity > TABLE_BYTES) throw invalid("Table size too large");
    this.#table.resize(capacity);
  }

  #literal(reader: BlockReader): Field {
    if (reader.peek() >> 5 === 1) throw invalid("Table size after a field");
    const isIndexed = reader.peek() >= 0x40;
    const index = reader.integer(isIndexed ? 6 : 4);
    const name = index === 0 ? reader.string() : this.#lookUp(index).name;
    const field = { name, value: reader.string() };
    if (isIndexed) this.#table.add(field);
    return field;
  }

  #lookUp(index: number): Field {
    const field = this.#table.get(index);
    if (field === undefined) throw invalid("Unknown index");
    return field;
  }
}

/** Reads the primitive types of section 5. */
class BlockReader {
  readonly #input: Buffer;
  readonly #end: number;
  #at: number;

  constructor(input: Buffer, start: number, end: number) {
    this.#input = input;
    this.#at = start;
    this.#end = end;
  }

  get hasMore(): boolean {
    return this.#at < this.#end;
  }

  peek(): number {
    if (!this.hasMore) throw invalid("Truncated field");
    return this.#input[this.#at] as number;
  }

  integer(prefixBits: number): number {
    const mask = (1 << prefixBits) - 1;
    let value = this.#byte() & mask;
    if (value < mask) return value;
    for (let shift = 0; shift <= 28; shift += 7) {
      const byte = this.#byte();
      value += (byte & 0x7f) * (1 << shift);
      if (byte < 0x80) return value;
    }
    throw invalid("Integer too long");
  }

  string(): string {
    const isHuffman = this.peek() >= 0x80;
    const length = this.integer(7);
    const start = this.#at;
    if (start + length > this.#end) throw invalid("Truncated string");
    this.#at += length;
    return isHuffman
      ? decodeHuffman(this.#input, start, this.#at)
      : this.#input.toString("latin1", start, this.#at);
  }

  #byte(): number {
    const byte = this.peek();
    this.#at++;
    return byte;
  }
}

function invalid(message: string): ConnectionError {
  return new ConnectionError("compressionError", message);
}
