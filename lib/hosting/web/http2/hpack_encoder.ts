import type { FrameWriter } from "./frame_writer.ts";
import { entryBytes, HpackTable, TABLE_BYTES } from "./hpack_table.ts";
import { huffmanLength, writeHuffman } from "./huffman.ts";

/** Never indexed, or an attacker could guess them from the size of later blocks (RFC 7541, 7.1). */
const SECRET_NAMES: ReadonlySet<string> = new Set([
  "authorization",
  "proxy-authorization",
  "cookie",
  "set-cookie",
]);
/** Their values seldom repeat, and would evict those that do. */
const VARYING_NAMES: ReadonlySet<string> = new Set([
  ":path",
  "age",
  "content-length",
  "content-range",
  "etag",
  "if-modified-since",
  "if-none-match",
  "location",
]);

// The first bits of each representation (section 6).
const INDEXED = 0x80;
const WITH_INDEXING = 0x40;
const SIZE_UPDATE = 0x20;
const NEVER_INDEXED = 0x10;
const WITHOUT_INDEXING = 0;

/** Encodes the header blocks of one connection. Each must reach the peer, in order. */
export class HpackEncoder {
  readonly #writer: FrameWriter;
  readonly #table = new HpackTable();
  /** The table's smallest capacity since the last block, if it has changed (section 4.2). */
  #leastCapacity: number | undefined;

  constructor(writer: FrameWriter) {
    this.#writer = writer;
  }

  /** Applies the peer's SETTINGS_HEADER_TABLE_SIZE. */
  resize(allowedBytes: number): void {
    const capacity = Math.min(allowedBytes, TABLE_BYTES);
    if (capacity === this.#table.capacity) return;
    this.#leastCapacity = Math.min(this.#leastCapacity ?? capacity, capacity);
    this.#table.resize(capacity);
  }

  encode(fields: readonly string[]): void {
    if (this.#leastCapacity !== undefined) {
      const { capacity } = this.#table;
      if (this.#leastCapacity < capacity) this.#integer(SIZE_UPDATE, 5, this.#leastCapacity);
      this.#integer(SIZE_UPDATE, 5, capacity);
      this.#leastCapacity = undefined;
    }
    for (let at = 0; at < fields.length; at += 2) {
      this.#field(fields[at] as string, fields[at + 1] as string);
    }
  }

  #field(name: string, value: string): void {
    const found = this.#table.find(name, value);
    if (found > 0) return this.#integer(INDEXED, 7, found);
    const kind = this.#literalKind(name, value);
    this.#integer(kind, kind === WITH_INDEXING ? 6 : 4, Math.abs(found));
    if (found === 0) this.#string(name);
    this.#string(value);
    if (kind === WITH_INDEXING) this.#table.add({ name: copyOf(name), value: copyOf(value) });
  }

  #literalKind(name: string, value: string): number {
    if (SECRET_NAMES.has(name)) return NEVER_INDEXED;
    const wouldFillTable = entryBytes(name, value) > this.#table.capacity * 3 / 4;
    return wouldFillTable || VARYING_NAMES.has(name) ? WITHOUT_INDEXING : WITH_INDEXING;
  }

  #string(text: string): void {
    const length = huffmanLength(text);
    if (length < text.length) {
      this.#integer(0x80, 7, length);
      writeHuffman(this.#writer, text);
    } else {
      this.#integer(0, 7, text.length);
      this.#writer.latin1(text);
    }
  }

  #integer(firstBits: number, prefixBits: number, value: number): void {
    const mask = (1 << prefixBits) - 1;
    this.#writer.byte(firstBits | Math.min(value, mask));
    if (value < mask) return;
    for (value -= mask; value >= 0x80; value >>= 7) this.#writer.byte(value | 0x80);
    this.#writer.byte(value);
  }
}

/** Copies a string. In V8, a slice of an HTTP/1 head would keep the whole head in memory. */
function copyOf(text: string): string {
  return ` ${text}`.slice(1);
}
