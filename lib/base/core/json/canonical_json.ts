import { CARRIED_BYTES, MESSAGE_DEPTH } from "../limits.ts";
import { EncodedJson } from "./encoded_json.ts";
import { tryParseJson } from "./json.ts";

const SPACE = 0x20;
const QUOTE = 0x22;
const PLUS = 0x2b;
const COMMA = 0x2c;
const MINUS = 0x2d;
const POINT = 0x2e;
const ZERO = 0x30;
const NINE = 0x39;
const COLON = 0x3a;
const OPENING_BRACKET = 0x5b;
const BACKSLASH = 0x5c;
const CLOSING_BRACKET = 0x5d;
const LOWER_E = 0x65;
const OPENING_BRACE = 0x7b;
const CLOSING_BRACE = 0x7d;
/** Returned in place of an offset. */
const REFUSED = -1;
/** The letters that follow a backslash in a two-character escape. */
const SHORT_ESCAPES = [...'"\\bfnrt'].map((letter) => letter.charCodeAt(0));
/** The control characters that have no short escape. */
const LONG_ESCAPE = /^u00(?:0[0-7bef]|1[\da-f])$/;
/** A double keeps this many digits, so they are also its shortest spelling. */
const SAFE_DIGITS = 15;
/** The longest spelling of a double, such as `-0.0000012345678901234567`. */
const NUMBER_BYTES = 25;
/** Bytes of long numbers that are checked in one step: a few milliseconds at worst. */
const STEP_BYTES = 262_144;
/** Objects list integer keys up to this one first, in ascending order. */
const LAST_INDEX = 2 ** 32 - 2;
/** Up to this many keys, comparing all pairs is faster than sorting. */
const FEW_KEYS = 32;
/** With more keys in one object, sorting would block the event loop, and hashes would collide. */
const MOST_KEYS = 16_384;
const ENCODER = new TextEncoder();
const DECODER = new TextDecoder();

/** Where a value of at least `CARRIED_BYTES` lies in the scanned bytes. */
export interface LargeValue {
  /** Its index in an array, or the offset of its key in an object. */
  readonly place: number;
  /** The offset of its first byte. */
  readonly start: number;
  /** The offset after its last byte. */
  readonly end: number;
  /** The levels of arrays and objects in it. */
  readonly depth: number;
  /** Its large elements or fields, in order. */
  readonly children: readonly LargeValue[];
}

/**
 * Checks in one pass, without building the value, that JSON is canonical: equal to
 * `JSON.stringify(JSON.parse(text))`. Such text is valid, and has only exact numbers. Text that is
 * too deep or has a `__proto__` key is refused too.
 *
 * A refusal gives no reason, and means only that the text must be parsed as usual. Rare canonical
 * text is also refused: lone surrogates, and keys that are too many or have the same hash.
 *
 * It reads bytes, which is over twice as fast as reading a string. Decoding must check the UTF-8.
 */
export class CanonicalScan {
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
  /** The hashes of the keys of all open objects, up to `#keyCount`. */
  readonly #keys: number[] = [];
  #keyCount = 0;
  /** The large values whose parent is still open. */
  readonly #large: LargeValue[] = [];
  /** The start and end of each number that only a conversion can judge. */
  readonly #longNumbers: number[] = [];
  /** The depth of the value that was read last. */
  #depth = 0;

  /** The bytes must not change while it is in use. */
  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  }

  /**
   * Checks the syntax, and every spelling except those of long numbers: see `checkNumbers`.
   *
   * @param levels how deep arrays and objects may nest.
   * @returns the whole value, of any size; `undefined` if it is refused.
   */
  scan(levels: number): LargeValue | undefined {
    const end = this.#value(0, levels);
    if (end !== this.#bytes.length) return undefined;
    return { place: 0, start: 0, end, depth: this.#depth, children: this.#large };
  }

  /** Whether the long numbers are canonical too. It yields between steps if there are many. */
  *checkNumbers(): Generator<void, boolean> {
    const bytes = this.#bytes;
    const offsets = this.#longNumbers;
    if (offsets.length === 0) return true;
    const list = new Uint8Array(Math.min(bytes.length, STEP_BYTES) + NUMBER_BYTES + 2);
    for (let next = 0; next < offsets.length;) {
      if (next > 0) yield;
      const [after, length] = listNumbers(bytes, offsets, next, list);
      // One conversion of the whole list is faster than one for each number.
      const text = DECODER.decode(list.subarray(0, length));
      if (JSON.stringify(tryParseJson(text)) !== text) return false;
      next = after;
    }
    return true;
  }

  /** This and the following methods take the offset of a token, and return the offset after it. */
  #value(at: number, levels: number): number {
    const first = this.#bytes[at];
    this.#depth = 0;
    if (first === QUOTE) return this.#string(at);
    if (first === OPENING_BRACE) return levels === 0 ? REFUSED : this.#object(at, levels - 1);
    if (first === OPENING_BRACKET) return levels === 0 ? REFUSED : this.#array(at, levels - 1);
    if (first === MINUS || isDigit(first as number)) return this.#number(at);
    const word = first === 0x74 ? "true" : first === 0x66 ? "false" : "null";
    return hasWord(this.#bytes, at, word) ? at + word.length : REFUSED;
  }

  /** Records the value just read. The entries of `#large` that lie within it are its children. */
  #noteLarge(place: number, start: number, end: number): void {
    const large = this.#large;
    const children = large.splice(large.findLastIndex((each) => each.start < start) + 1);
    large.push({ place, start, end, depth: this.#depth, children });
  }

  #array(at: number, levels: number): number {
    const bytes = this.#bytes;
    let depth = 0;
    if (bytes[at + 1] === CLOSING_BRACKET) at++;
    else {
      let index = 0;
      do {
        const start = at + 1;
        at = this.#value(start, levels);
        if (at === REFUSED) return REFUSED;
        if (at - start >= CARRIED_BYTES) this.#noteLarge(index, start, at);
        if (this.#depth > depth) depth = this.#depth;
        index++;
      } while (bytes[at] === COMMA);
    }
    this.#depth = depth + 1;
    return bytes[at] === CLOSING_BRACKET ? at + 1 : REFUSED;
  }

  #object(at: number, levels: number): number {
    const bytes = this.#bytes;
    const firstKey = this.#keyCount;
    let depth = 0;
    let lastIndex = -1;
    let hasName = false;
    if (bytes[at + 1] === CLOSING_BRACE) at++;
    else {
      do {
        const key = at + 1;
        const colon = this.#key(key);
        if (colon === REFUSED || bytes[colon] !== COLON) return REFUSED;
        const index = isDigit(bytes[key + 1] as number) ? indexIn(bytes, key + 1, colon - 1) : -1;
        if (index < 0) hasName = true;
        else if (hasName || index <= lastIndex) return REFUSED;
        else lastIndex = index;
        at = this.#value(colon + 1, levels);
        if (at === REFUSED) return REFUSED;
        if (at - colon > CARRIED_BYTES) this.#noteLarge(key, colon + 1, at);
        if (this.#depth > depth) depth = this.#depth;
      } while (bytes[at] === COMMA);
    }
    if (mayRepeat(this.#keys, firstKey, this.#keyCount)) return REFUSED;
    this.#keyCount = firstKey;
    this.#depth = depth + 1;
    return bytes[at] === CLOSING_BRACE ? at + 1 : REFUSED;
  }

  /** A key has one canonical spelling, so equal keys have equal hashes (FNV-1a). */
  #key(start: number): number {
    const bytes = this.#bytes;
    if (bytes[start] !== QUOTE) return REFUSED;
    let hash = 0x811c9dc5 | 0;
    for (let at = start + 1; at < bytes.length;) {
      const byte = bytes[at] as number;
      if (byte === QUOTE) {
        if (at - start === 10 && hasWord(bytes, start + 1, "__proto__")) return REFUSED;
        this.#keys[this.#keyCount++] = hash;
        return at + 1;
      }
      if (byte < SPACE) return REFUSED;
      const end = byte === BACKSLASH ? endOfEscape(bytes, at) : at + 1;
      if (end === REFUSED) return REFUSED;
      do hash = Math.imul(hash ^ (bytes[at] as number), 0x01000193); while (++at < end);
    }
    return REFUSED;
  }

  #string(start: number): number {
    const bytes = this.#bytes;
    const view = this.#view;
    const { length } = bytes;
    for (let at = start + 1; at < length;) {
      if (at + 4 <= length) {
        const plain = plainBytes(view.getInt32(at, true));
        at += plain;
        if (plain === 4) continue;
      }
      const byte = bytes[at] as number;
      if (byte === QUOTE) return at + 1;
      if (byte < SPACE) return REFUSED;
      at = byte === BACKSLASH ? endOfEscape(bytes, at) : at + 1;
      if (at === REFUSED) return REFUSED;
    }
    return REFUSED;
  }

  #number(start: number): number {
    const bytes = this.#bytes;
    const first = bytes[start] === MINUS ? start + 1 : start;
    const point = endOfDigits(bytes, first);
    const isBelowOne = bytes[first] === ZERO;
    if (point === first || (isBelowOne && point > first + 1)) return REFUSED;
    let at = point;
    if (bytes[point] === POINT) {
      at = endOfDigits(bytes, point + 1);
      if (at === point + 1 || bytes[at - 1] === ZERO) return REFUSED;
      // Numbers below 0.000001 are written with an exponent.
      if (isBelowOne && hasWord(bytes, point + 1, "000000")) return REFUSED;
    } else if (isBelowOne && first > start) return REFUSED;
    if (bytes[at] === LOWER_E) {
      if (bytes[at + 1] !== PLUS && bytes[at + 1] !== MINUS) return REFUSED;
      if (!isDigit(bytes[at + 2] as number)) return REFUSED;
      at = endOfDigits(bytes, at + 2);
    } else if (at - first <= SAFE_DIGITS) return at;
    this.#longNumbers.push(start, at);
    return at - start > NUMBER_BYTES ? REFUSED : at;
  }
}

/**
 * Checks JSON from outside, in one step, so that it can be carried.
 *
 * @param levels how deep arrays and objects may nest.
 * @returns `undefined` if it is small or not canonical. Then parse and check it as usual.
 */
export function carriedJson(
  json: string | Uint8Array,
  levels: number = MESSAGE_DEPTH,
): EncodedJson | undefined {
  if (json.length < CARRIED_BYTES) return undefined;
  const isText = typeof json === "string";
  if (isText && !json.isWellFormed()) return undefined;
  const bytes = isText ? ENCODER.encode(json) : json;
  const scan = new CanonicalScan(bytes);
  const whole = scan.scan(levels);
  if (whole === undefined) return undefined;
  const steps = scan.checkNumbers();
  let step = steps.next();
  while (!step.done) step = steps.next();
  if (!step.value) return undefined;
  const text = isText ? json : decodeUtf8(json);
  return text === undefined ? undefined : new EncodedJson(text, bytes.length, whole.depth);
}

/** Decodes UTF-8, keeping a byte order mark; `undefined` if it is invalid. */
export function decodeUtf8(bytes: Uint8Array): string | undefined {
  // The default decoder is several times faster than the strict one. But it replaces invalid UTF-8
  // with U+FFFD, and strips a byte order mark, which begins with 0xef.
  const text = DECODER.decode(bytes);
  if (!text.includes("\ufffd") && bytes[0] !== 0xef) return text;
  try {
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch {
    return undefined;
  }
}

/**
 * How many of four bytes, lowest first, precede a quote, a backslash or a control character. See
 * `hasless` and `haszero` in Sean Anderson's "Bit Twiddling Hacks".
 */
function plainBytes(word: number): number {
  const controls = word - 0x20202020;
  const quotes = (word ^ 0x22222222) - 0x01010101;
  const backslashes = (word ^ 0x5c5c5c5c) - 0x01010101;
  const found = (controls | quotes | backslashes) & ~word & 0x80808080;
  return found === 0 ? 4 : (31 - Math.clz32(found & -found)) >> 3;
}

function endOfEscape(bytes: Uint8Array, at: number): number {
  if (SHORT_ESCAPES.includes(bytes[at + 1] as number)) return at + 2;
  let escape = "";
  for (let next = at + 1; next < at + 6; next++) escape += String.fromCharCode(bytes[next] ?? 0);
  return LONG_ESCAPE.test(escape) ? at + 6 : REFUSED;
}

function isDigit(byte: number): boolean {
  return byte >= ZERO && byte <= NINE;
}

function endOfDigits(bytes: Uint8Array, at: number): number {
  while (at < bytes.length && isDigit(bytes[at] as number)) at++;
  return at;
}

function hasWord(bytes: Uint8Array, at: number, word: string): boolean {
  for (let index = 0; index < word.length; index++) {
    if (bytes[at + index] !== word.charCodeAt(index)) return false;
  }
  return true;
}

/** The array index that a key spells, or -1. */
function indexIn(bytes: Uint8Array, start: number, end: number): number {
  if (endOfDigits(bytes, start) < end || (bytes[start] === ZERO && end > start + 1)) return -1;
  let index = 0;
  for (let at = start; at < end; at++) index = index * 10 + (bytes[at] as number) - ZERO;
  return index <= LAST_INDEX ? index : -1;
}

function mayRepeat(hashes: readonly number[], from: number, to: number): boolean {
  if (to - from > MOST_KEYS) return true;
  if (to - from > FEW_KEYS) {
    const sorted = new Int32Array(hashes.slice(from, to)).sort();
    for (let at = 1; at < sorted.length; at++) if (sorted[at] === sorted[at - 1]) return true;
    return false;
  }
  for (let one = from + 1; one < to; one++) {
    for (let other = from; other < one; other++) if (hashes[one] === hashes[other]) return true;
  }
  return false;
}

/**
 * Writes one step's numbers to `list` as a JSON array. Returns the next index in `offsets`, and the
 * array's length in bytes.
 */
function listNumbers(
  bytes: Uint8Array,
  offsets: readonly number[],
  next: number,
  list: Uint8Array,
): [next: number, length: number] {
  let length = 0;
  for (; next < offsets.length && length < STEP_BYTES; next += 2) {
    const end = offsets[next + 1] as number;
    list[length++] = COMMA;
    for (let at = offsets[next] as number; at < end; at++) list[length++] = bytes[at] as number;
  }
  list[0] = OPENING_BRACKET;
  list[length] = CLOSING_BRACKET;
  return [next, length + 1];
}
