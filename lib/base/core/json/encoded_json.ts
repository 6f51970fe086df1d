import { utf8Bytes } from "../text/text.ts";
import { decodedLength } from "../text/utf8.ts";

/** Stands in for an {@linkcode EncodedJson} while the value around it is encoded. */
const MARKER = "\u0000carried";
const MARKER_JSON = JSON.stringify(MARKER);
const ENCODER = new TextEncoder();
const DECODER = new TextDecoder();

/** JSON in pieces, to be joined or written in order. */
export type JsonPieces = readonly (string | EncodedJson)[];

/**
 * A value that is carried as its JSON, so that it is not parsed and encoded again at each step.
 * It is immutable, and can be shared.
 *
 * It holds either text or UTF-8, never both. Reading `text` turns it into text for good, so code
 * that only measures or writes it uses `length`, `bytes` and `writeTo`.
 */
export class EncodedJson {
  /** What `toJSON` has met. It is set only during the `JSON.stringify` of `split`. */
  static #met: EncodedJson[] | undefined;
  /** The levels of arrays and objects in it; 0 also if its maker answers for the nesting. */
  readonly depth: number;
  #json: string | Uint8Array;
  #length: number;
  #bytes: number | undefined;

  /** Trusts its arguments. For text from outside, use `carriedJson`. */
  constructor(text: string, bytes?: number, depth = 0) {
    this.depth = depth;
    this.#json = text;
    this.#length = text.length;
    this.#bytes = bytes;
  }

  /** Keeps a copy of canonical JSON's bytes. Returns `undefined` if they are not UTF-8. */
  static fromUtf8(bytes: Uint8Array, depth: number): EncodedJson | undefined {
    const length = decodedLength(bytes);
    if (length === undefined) return undefined;
    // The `slice` of a Node.js `Buffer` would not copy.
    return EncodedJson.#ofUtf8(new Uint8Array(bytes), length, depth);
  }

  /** Encodes a value as UTF-8, without decoding the `EncodedJson`s in it. Trusts `depth`. */
  static around(value: unknown, depth: number): EncodedJson {
    const pieces = [EncodedJson.split(value)].flat();
    const bytes = new Uint8Array(piecesBytes(pieces));
    writePieces(pieces, bytes);
    return EncodedJson.#ofUtf8(bytes, piecesLength(pieces), depth);
  }

  static #ofUtf8(bytes: Uint8Array, length: number, depth: number): EncodedJson {
    const encoded = new EncodedJson("", bytes.length, depth);
    encoded.#json = bytes;
    encoded.#length = length;
    return encoded;
  }

  /**
   * Encodes a value around the `EncodedJson`s in it. Returns a plain string if there are none, at
   * the cost of `JSON.stringify` alone.
   */
  static split(value: unknown): string | JsonPieces {
    const met: EncodedJson[] = [];
    const text = EncodedJson.#stringify(value, met);
    if (met.length === 0) return text;
    const around = text.split(MARKER_JSON);
    // One of the value's own strings looks like the marker.
    if (around.length !== met.length + 1) return EncodedJson.#stringify(value, undefined);
    const pieces: (string | EncodedJson)[] = [around[0] as string];
    met.forEach((each, index) => pieces.push(each, around[index + 1] as string));
    return pieces;
  }

  static #stringify(value: unknown, met: EncodedJson[] | undefined): string {
    const outer = EncodedJson.#met;
    EncodedJson.#met = met;
    try {
      return JSON.stringify(value) ?? "null";
    } finally {
      EncodedJson.#met = outer;
    }
  }

  /** Exactly what `JSON.stringify` writes for the value. */
  get text(): string {
    return this.#json = this.decoded();
  }

  /** The length of the text. */
  get length(): number {
    return this.#length;
  }

  /** The size of the text in UTF-8. */
  get bytes(): number {
    return this.#bytes ??= utf8Bytes(this.text);
  }

  /** The text or its UTF-8, whichever it holds. The bytes must not be changed. */
  get content(): string | Uint8Array {
    return this.#json;
  }

  /** Parses the text. Each call returns a new copy. */
  parse<Value = unknown>(): Value {
    return JSON.parse(this.decoded());
  }

  /** Writes its UTF-8 to the start of `room`, which must hold it. Returns the size. */
  writeTo(room: Uint8Array): number {
    if (typeof this.#json === "string") return writeText(this.#json, room);
    room.set(this.#json);
    return this.#json.length;
  }

  /** The text, without keeping it: a long string that is kept burdens the garbage collector. */
  decoded(): string {
    return typeof this.#json === "string" ? this.#json : DECODER.decode(this.#json);
  }

  /** Lets a plain `JSON.stringify` write the right text, slowly. */
  toJSON(): unknown {
    if (EncodedJson.#met === undefined) return this.parse();
    EncodedJson.#met.push(this);
    return MARKER;
  }
}

/** Joins the result of {@linkcode EncodedJson.split}. */
export function joinJson(pieces: string | JsonPieces): string {
  if (typeof pieces === "string") return pieces;
  let text = "";
  for (const piece of pieces) text += typeof piece === "string" ? piece : piece.text;
  return text;
}

/** The size in UTF-8 of the result of {@linkcode EncodedJson.split}. */
export function piecesBytes(pieces: string | JsonPieces): number {
  if (typeof pieces === "string") return utf8Bytes(pieces);
  let bytes = 0;
  for (const piece of pieces) bytes += typeof piece === "string" ? utf8Bytes(piece) : piece.bytes;
  return bytes;
}

/** The length that {@linkcode joinJson}'s result would have. */
export function piecesLength(pieces: string | JsonPieces): number {
  if (typeof pieces === "string") return pieces.length;
  let length = 0;
  for (const piece of pieces) length += piece.length;
  return length;
}

/** Writes pieces as UTF-8 to the start of `room`, which must hold them. Returns their size. */
export function writePieces(pieces: JsonPieces, room: Uint8Array): number {
  let at = 0;
  for (const piece of pieces) {
    const rest = room.subarray(at);
    at += typeof piece === "string" ? writeText(piece, rest) : piece.writeTo(rest);
  }
  return at;
}

function writeText(text: string, room: Uint8Array): number {
  const { read, written } = ENCODER.encodeInto(text, room);
  if (read < text.length) throw new RangeError("The JSON is larger than its measured size");
  return written;
}

/** `JSON.stringify` that parses no `EncodedJson`, and writes `undefined` as `null`. */
export function encodeJson(value: unknown): string {
  return value instanceof EncodedJson ? value.text : joinJson(EncodedJson.split(value));
}

/** The size of {@linkcode encodeJson}'s result in UTF-8, without reading any `EncodedJson`. */
export function encodedSize(value: unknown): number {
  return value instanceof EncodedJson ? value.bytes : piecesBytes(EncodedJson.split(value));
}

/** The length of {@linkcode encodeJson}'s result, without reading any `EncodedJson`. */
export function encodedLength(value: unknown): number {
  return piecesLength(EncodedJson.split(value));
}

/** A copy of a value as JSON would carry it, which shares the `EncodedJson`s in it. */
export function copyJson<T>(value: T): T {
  if (value instanceof EncodedJson) return value;
  const pieces = EncodedJson.split(value);
  if (typeof pieces === "string") return JSON.parse(pieces);
  const carried = pieces.filter((piece) => piece instanceof EncodedJson);
  const text = pieces.filter((piece) => typeof piece === "string").join(MARKER_JSON);
  let next = 0;
  return JSON.parse(text, (_key, each) => each === MARKER ? carried[next++] : each);
}

/** Like {@linkcode plainJson}, for a value that is carried as a whole or not at all. */
export function parsedJson<T>(value: T | EncodedJson): T {
  return value instanceof EncodedJson ? value.parse<T>() : value;
}

/**
 * A JSON value with each `EncodedJson` in it parsed, for code that looks inside. Its argument is
 * not changed, and is returned if it has none.
 */
export function plainJson<T>(value: T | EncodedJson): T {
  if (typeof value !== "object" || value === null) return value;
  if (value instanceof EncodedJson) return value.parse<T>();
  const fields = value as Record<string | number, unknown>;
  let copy: typeof fields | undefined;
  for (const key of Array.isArray(value) ? value.keys() : Object.keys(value)) {
    const plain = plainJson(fields[key]);
    if (Object.is(plain, fields[key])) continue;
    copy ??= (Array.isArray(value) ? [...value] : { ...value }) as typeof fields;
    copy[key] = plain;
  }
  return (copy ?? value) as T;
}
