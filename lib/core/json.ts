import { MESSAGE_DEPTH } from "./limits.ts";

/** A value that JSON can carry. */
export type Json = null | boolean | number | string | Json[] | { [key: string]: Json };

/** A JSON object of which nothing else is known yet. */
export type JsonObject = { [key: string]: unknown };

/** Whether a value is a JSON object: not null, not an array. */
export function isJsonObject(value: unknown): value is JsonObject {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** Whether a value is a string of at most `maxLength` UTF-16 units, and not empty. */
export function isNonEmptyString(value: unknown, maxLength: number): value is string {
  return typeof value === "string" && value.length > 0 && value.length <= maxLength;
}

/** Whether a value is a whole number in [low, high]. */
export function isInteger(
  value: unknown,
  low = 0,
  high: number = Number.MAX_SAFE_INTEGER,
): value is number {
  return typeof value === "number" && Number.isSafeInteger(value) && value >= low && value <= high;
}

/** What keeps a value from travelling. */
export type NestingFault = "too-deep" | "prototype-key";

/**
 * Whether a value is nested too deep to walk it, or has a key that becomes a prototype when it is
 * assigned.
 *
 * @param levels how deep objects and arrays may nest, the value itself counted.
 */
export function nestingFault(value: unknown, levels: number): NestingFault | undefined {
  if (typeof value !== "object" || value === null) return undefined;
  if (levels === 0) return "too-deep";
  if (Array.isArray(value)) {
    for (const each of value) {
      const fault = nestingFault(each, levels - 1);
      if (fault !== undefined) return fault;
    }
    return undefined;
  }
  const object = value as JsonObject;
  for (const key in object) {
    // An own `__proto__` is harmless until some code assigns it on: it is never let in.
    if (key === "__proto__") return "prototype-key";
    const fault = nestingFault(object[key], levels - 1);
    if (fault !== undefined) return fault;
  }
  return undefined;
}

/**
 * Every string of a JSON text, in which numbers do not count, and every number that 64 bits may not
 * keep: they always keep 15 digits (`DBL_DIG` of C).
 */
const STRINGS_AND_LONG_NUMBERS =
  /"[^"\\]*(?:\\.[^"\\]*)*"|(?<![\d.])-?(?:\d[\d.]{15,}(?:[eE][+-]?\d+)?|\d[\d.]*[eE][+-]?\d+)/gs;
/** Characters of a number that an error shows: enough to find it. */
const SHOWN = 60;
const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const POINT = 0x2e;
const ZERO = 0x30;
const NINE = 0x39;
const LOWER_E = 0x65;
const UPPER_E = 0x45;
/** A double keeps every number with at most this many digits, and no long exponent. */
const SAFE_DIGITS = 15;
const LONG_EXPONENT = /^[+-]?\d{3}/;
/** Significant digits that identify any double (`DBL_DECIMAL_DIG` of C). */
const DOUBLE_DIGITS = 17;
/** The most digits that `toPrecision` gives. */
const PRECISION_DIGITS = 100;

/** A quick test for hot paths: `false` means that every number in the JSON text is exact. */
export function mayHaveInexactNumber(json: string): boolean {
  // By hand: a regular expression takes ten times as long as parsing to cross a long string.
  let digits = 0;
  for (let at = 0; at < json.length; at++) {
    const sign = json.charCodeAt(at);
    if (sign >= ZERO && sign <= NINE) {
      if (++digits > SAFE_DIGITS) return true;
    } else if (sign === QUOTE) at = endOfString(json, at);
    else if (digits > 0 && sign !== POINT) {
      const isExponent = sign === LOWER_E || sign === UPPER_E;
      if (isExponent && LONG_EXPONENT.test(json.slice(at + 1, at + 5))) return true;
      digits = 0;
    }
  }
  return false;
}

/**
 * Where the string that begins at `from` ends: the next quote before which backslashes come in
 * pairs.
 */
export function endOfString(text: string, from: number): number {
  for (let at = text.indexOf('"', from + 1); at >= 0; at = text.indexOf('"', at + 1)) {
    let slashes = 0;
    while (text.charCodeAt(at - 1 - slashes) === BACKSLASH) slashes++;
    if (slashes % 2 === 0) return at;
  }
  return text.length;
}

/**
 * Finds a number in a JSON text that would change: see {@linkcode numberFault}.
 *
 * @returns an error message for the first one; `undefined` without any.
 */
export function inexactNumberIn(json: string): string | undefined {
  if (!mayHaveInexactNumber(json)) return undefined;
  for (const [token] of json.matchAll(STRINGS_AND_LONG_NUMBERS)) {
    const fault = token.startsWith('"') ? undefined : numberFault(token);
    if (fault !== undefined) return fault;
  }
  return undefined;
}

/**
 * Says how a JSON number would change as a double, if it would. An integer must be written back
 * with the same value, because other languages read it as an integer. With a fraction or an
 * exponent it may be any spelling of a double, such as `0.10000000000000001` from `%.17g`.
 */
export function numberFault(token: string): string | undefined {
  const kept = Number(token);
  if (Number.isFinite(kept) && isSpellingOf(kept, token)) return undefined;
  const fate = Number.isFinite(kept) ? `would become ${kept}` : "is out of range";
  const shown = token.length > SHOWN ? `${token.slice(0, SHOWN)}…` : token;
  return `The number ${shown} ${fate}: numbers are 64-bit floats; ` +
    `quote it to keep it exactly, as a string: "${shown}"`;
}

/** `kept` is the double nearest to `token`, so comparing significant digits is enough. */
function isSpellingOf(kept: number, token: string): boolean {
  const printed = String(kept);
  if (printed === token) return true;
  const digits = significantDigits(token);
  const shortest = significantDigits(printed);
  if (digits === shortest) return true;
  if (kept === 0 || !/[.eE]/.test(token)) return false;
  // Grisu2 printers (RapidJSON, nlohmann/json) do not always pick the nearest 17th digit.
  const isFullLength = digits.length === DOUBLE_DIGITS && shortest.length >= DOUBLE_DIGITS - 1;
  if (isFullLength && !token.endsWith(".0")) return true;
  if (digits.length >= PRECISION_DIGITS) return false;
  // `toPrecision` rounds a tie up, and C rounds it to even.
  return digits === significantDigits(kept.toPrecision(digits.length)) ||
    `${digits}5` === significantDigits(kept.toPrecision(PRECISION_DIGITS));
}

function significantDigits(number: string): string {
  return /^[-0.]*([\d.]*[1-9])?/.exec(number)?.[1]?.replace(".", "") ?? "";
}

/** Every string of a JSON text, and what shows of which object it is a key. */
const STRINGS_AND_MARKS = /"(?:[^"\\]|\\.)*"|[{}[\]:]/gs;

/**
 * Finds a key that an object has twice: what reads JSON here, as in most programs, keeps the last
 * value alone.
 *
 * @param json what `JSON.parse` takes.
 * @returns the first of them as a sentence; `undefined` without any.
 */
export function repeatedKeyIn(json: string): string | undefined {
  const objects: (Set<string> | undefined)[] = [];
  let last = "";
  for (const [token] of json.matchAll(STRINGS_AND_MARKS)) {
    if (token === "{" || token === "[") {
      // It is refused for that: a mebibyte of brackets would take a quarter of a second.
      if (objects.push(undefined) > MESSAGE_DEPTH) return undefined;
    } else if (token === "}" || token === "]") objects.pop();
    else if (token !== ":") last = token;
    else {
      const keys = objects[objects.length - 1] ??= new Set();
      // One key is written in several ways: "a" and "\u0061".
      const key = last.includes("\\") ? JSON.stringify(JSON.parse(last)) : last;
      if (keys.has(key)) {
        const shown = key.length > SHOWN ? `${key.slice(0, SHOWN)}…` : key;
        return `The key ${shown} appears twice in one object: only the last value would be kept`;
      }
      keys.add(key);
    }
  }
  return undefined;
}

/**
 * What of a JSON text would be lost or become something else without a word: see
 * {@linkcode inexactNumberIn} and {@linkcode repeatedKeyIn}.
 */
export function lossIn(json: string): string | undefined {
  return inexactNumberIn(json) ?? repeatedKeyIn(json);
}
