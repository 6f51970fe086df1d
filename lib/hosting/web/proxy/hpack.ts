import { Buffer } from "node:buffer";
import { HTTP2_HEADER_FIELDS, REQUEST_HEADER_BYTES } from "../limits.ts";

/** A header field, as Latin-1 strings. */
export type Field = readonly [name: string, value: string];

/** The default of SETTINGS_HEADER_TABLE_SIZE, which we never change. */
const TABLE_BYTES = 4_096;
/** RFC 7541, appendix A. */
const STATIC_TABLE: readonly Field[] = `:authority :method=GET :method=POST :path=/
  :path=/index.html :scheme=http :scheme=https :status=200 :status=204 :status=206 :status=304
  :status=400 :status=404 :status=500 accept-charset accept-encoding=gzip, deflate accept-language
  accept-ranges accept access-control-allow-origin age allow authorization cache-control
  content-disposition content-encoding content-language content-length content-location
  content-range content-type cookie date etag expect expires from host if-match if-modified-since
  if-none-match if-range if-unmodified-since last-modified link location max-forwards
  proxy-authenticate proxy-authorization range referer refresh retry-after server set-cookie
  strict-transport-security transfer-encoding user-agent vary via www-authenticate`
  .split(/(?<!,)\s+/).map((entry) => {
    const [name = "", value = ""] = entry.split("=");
    return [name, value];
  });
/** The bits of each byte's Huffman code, in base 36 (appendix B). The code is canonical. */
const CODE_BITS = [
  "dnsssssssoussussssssssusssssssss6aacd68baa8b8666555666666678f6ca",
  "d67777777777777777777777878djde6f56565666577666567655677777fbeds",
  "kmkkmmmnmnnnnnonoomnonnnnlmnmnnomlkmmnnlnmmolmnnllmlnmnnkmmmnmmn",
  "qqkjmnmpqqqrrqopjlqrrqrollqqsrrrkoklmllnmmppooqnqrqqrrrrrsrrrrrq",
].join("");
/** For each length, the bytes in the order of their codes. */
const BYTES_BY_BITS: readonly number[][] = Array.from(
  { length: 31 },
  (_, bits) => [...CODE_BITS].flatMap((digit, byte) => parseInt(digit, 36) === bits ? [byte] : []),
);

/** Decodes the header blocks of one connection, in order (RFC 7541). */
export class HpackDecoder {
  /** Newest first. */
  readonly #table: Field[] = [];
  #tableBytes = 0;
  #capacity = TABLE_BYTES;

  /**
   * Returns the fields, or `undefined` if they exceed the limits of a request.
   *
   * @throws {RangeError} if the block is invalid. Later blocks cannot be decoded then.
   */
  decode(block: Buffer): Field[] | undefined {
    const reader = new BlockReader(block);
    const fields: Field[] = [];
    let bytes = 0;
    for (let first; (first = reader.peek()) !== undefined;) {
      if (first >> 5 === 1) {
        this.#capacity = reader.integer(5);
        if (this.#capacity > TABLE_BYTES || fields.length > 0) throw new RangeError("Bad resize");
      } else {
        const field = first >= 0x80
          ? this.#lookUp(reader.integer(7))
          : this.#readLiteral(reader, first >= 0x40);
        bytes += field[0].length + field[1].length;
        if (fields.length <= HTTP2_HEADER_FIELDS) fields.push(field);
      }
      while (this.#tableBytes > this.#capacity) {
        this.#tableBytes -= sizeOf(this.#table.pop() as Field);
      }
    }
    return fields.length > HTTP2_HEADER_FIELDS || bytes > REQUEST_HEADER_BYTES ? undefined : fields;
  }

  #readLiteral(reader: BlockReader, isIndexed: boolean): Field {
    const index = reader.integer(isIndexed ? 6 : 4);
    const field: Field = [index === 0 ? reader.string() : this.#lookUp(index)[0], reader.string()];
    if (isIndexed) {
      this.#table.unshift(field);
      this.#tableBytes += sizeOf(field);
    }
    return field;
  }

  #lookUp(index: number): Field {
    const field = STATIC_TABLE[index - 1] ?? this.#table[index - 1 - STATIC_TABLE.length];
    if (field === undefined) throw new RangeError("Unknown index");
    return field;
  }
}

/** Reads the primitive types of section 5. Throws a `RangeError` at the end of the block. */
class BlockReader {
  readonly #block: Buffer;
  #at = 0;

  constructor(block: Buffer) {
    this.#block = block;
  }

  peek(): number | undefined {
    return this.#block[this.#at];
  }

  integer(prefixBits: number): number {
    const mask = (1 << prefixBits) - 1;
    let value = this.#block.readUInt8(this.#at++) & mask;
    if (value < mask) return value;
    for (let shift = 0; shift <= 28; shift += 7) {
      const byte = this.#block.readUInt8(this.#at++);
      value += (byte & 0x7f) * 2 ** shift;
      if (byte < 0x80) return value;
    }
    throw new RangeError("Integer too long");
  }

  string(): string {
    const isHuffman = (this.peek() ?? 0) >= 0x80;
    const length = this.integer(7);
    const bytes = this.#block.subarray(this.#at, this.#at += length);
    if (bytes.length < length) throw new RangeError("String cut short");
    return isHuffman ? decodeHuffman(bytes) : bytes.toString("latin1");
  }
}

function sizeOf([name, value]: Field): number {
  return name.length + value.length + 32;
}

function decodeHuffman(input: Buffer): string {
  const output = Buffer.allocUnsafe(Math.ceil(input.length * 8 / 5));
  let length = 0;
  // The bits read of the current code, and its position among the codes of that length.
  let bits = 0;
  let rank = 0;
  for (let at = 0; at < 8 * input.length; at++) {
    rank = rank << 1 | (input[at >> 3] as number) >> (7 - (at & 7)) & 1;
    const bytes = BYTES_BY_BITS[++bits];
    if (bytes === undefined) break;
    if (rank >= bytes.length) rank -= bytes.length;
    else {
      output[length++] = bytes[rank] as number;
      bits = rank = 0;
    }
  }
  const padding = (1 << bits) - 1;
  if (bits > 7 || ((input.at(-1) ?? 0) & padding) !== padding) throw new RangeError("Bad padding");
  return output.toString("latin1", 0, length);
}
