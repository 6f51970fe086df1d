import {
  CLOSING_BRACE,
  CLOSING_BRACKET,
  COLON,
  COMMA,
  OPENING_BRACKET,
  QUOTE,
} from "./json_text.ts";

const SPACE = 0x20;
const MINUS = 0x2d;
const POINT = 0x2e;
const ZERO = 0x30;
const NINE = 0x39;
const BACKSLASH = 0x5c;
const LOWER_U = 0x75;
/** A double keeps an integer of this many digits. */
const SAFE_DIGITS = 15;
/** Bytes of `\uXXXX`. */
const ESCAPE_BYTES = 6;

/**
 * Rewrites the spellings in which the encoders of Python and Go usually differ from JavaScript's:
 * `1.0`, a space after a comma or colon, and needless `\u` escapes.
 *
 * The result has the same value, and is valid only if the input is. It need not be canonical.
 *
 * @returns `undefined` if there is nothing to rewrite.
 */
export function respelledJson(bytes: Uint8Array): Uint8Array | undefined {
  const result = new Uint8Array(bytes.length);
  let length = 0;
  let isInString = false;
  for (let at = 0; at < bytes.length; at++) {
    const byte = bytes[at] as number;
    if (byte === QUOTE) isInString = !isInString;
    else if (isInString) {
      if (byte === BACKSLASH) {
        // The next escape could otherwise supply the digits that this one lacks.
        if (bytes[at + 1] === LOWER_U && escapedUnit(bytes, at) < 0) return undefined;
        const code = escapedCode(bytes, at);
        if (code >= 0) {
          length = writeUtf8(code, result, length);
          at += (code > 0xffff ? 2 : 1) * ESCAPE_BYTES - 1;
        } else {
          result[length++] = byte;
          result[length++] = bytes[++at] as number;
        }
        continue;
      }
    } else if (byte === COMMA || byte === COLON) {
      if (bytes[at + 1] === SPACE) at++;
    } else if (byte === POINT && isWholeNumber(bytes, at)) {
      at++;
      continue;
    }
    result[length++] = byte;
  }
  return length < bytes.length ? result.subarray(0, length) : undefined;
}

/** Whether a point is that of a number like `-12.0`, with few digits. */
function isWholeNumber(bytes: Uint8Array, point: number): boolean {
  const next = bytes[point + 2];
  const isLast = next === COMMA || next === CLOSING_BRACE || next === CLOSING_BRACKET;
  if (bytes[point + 1] !== ZERO || !isLast) return false;
  let before = point - 1;
  while (isDigit(bytes[before] ?? 0)) before--;
  const digits = point - 1 - before;
  const sign = bytes[before] === MINUS ? bytes[before - 1] : bytes[before];
  const isFirst = sign === COMMA || sign === COLON || sign === SPACE || sign === OPENING_BRACKET;
  return isFirst && digits > 0 && digits <= SAFE_DIGITS;
}

/** The code point of an escape, or a pair of them, that JavaScript would not write; else -1. */
function escapedCode(bytes: Uint8Array, at: number): number {
  const unit = escapedUnit(bytes, at);
  if (unit < SPACE || unit === QUOTE || unit === BACKSLASH) return -1;
  if (unit < 0xd800 || unit >= 0xe000) return unit;
  const low = escapedUnit(bytes, at + ESCAPE_BYTES);
  const isPair = unit < 0xdc00 && low >= 0xdc00 && low < 0xe000;
  return isPair ? 0x10000 + ((unit - 0xd800) << 10) + (low - 0xdc00) : -1;
}

function escapedUnit(bytes: Uint8Array, at: number): number {
  if (bytes[at] !== BACKSLASH || bytes[at + 1] !== LOWER_U) return -1;
  let unit = 0;
  for (let next = at + 2; next < at + ESCAPE_BYTES; next++) {
    const byte = bytes[next] ?? 0;
    const letter = (byte | 0x20) - 0x61;
    if (!isDigit(byte) && (letter < 0 || letter > 5)) return -1;
    unit = unit * 16 + (isDigit(byte) ? byte - ZERO : letter + 10);
  }
  return unit;
}

/** Returns the offset after the character. */
function writeUtf8(code: number, into: Uint8Array, at: number): number {
  const following = code < 0x80 ? 0 : code < 0x800 ? 1 : code < 0x10000 ? 2 : 3;
  into[at++] = following === 0 ? code : (0xff80 >> following) | (code >> 6 * following);
  for (let left = following - 1; left >= 0; left--) into[at++] = 0x80 | (code >> 6 * left) & 0x3f;
  return at;
}

function isDigit(byte: number): boolean {
  return byte >= ZERO && byte <= NINE;
}
