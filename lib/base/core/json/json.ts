import { MESSAGE_DEPTH } from "../limits.ts";
import { EncodedJson } from "./encoded_json.ts";

/** A value that JSON can carry. */
export type Json = null | boolean | number | string | Json[] | { [key: string]: Json };

/**
 * `Shape` as a parameter: wherever it has `Json`, it also takes objects that TypeScript does not
 * count as JSON, such as interfaces and readonly arrays. Values are checked when they are sent.
 */
export type Sendable<Shape = Json> = Json extends Shape
  // Unlike `object`, this is also assignable to `Json`, as existing test doubles need.
  // deno-lint-ignore no-explicit-any
  ? Shape | { [key: string]: any }
  : { [Key in keyof Shape]: Sendable<Shape[Key]> };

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

/** Whether a value is a safe integer in [low, high]. */
export function isInteger(
  value: unknown,
  low = 0,
  high: number = Number.MAX_SAFE_INTEGER,
): value is number {
  return typeof value === "number" && Number.isSafeInteger(value) && value >= low && value <= high;
}

/** Why a value's structure is refused. */
export type NestingFault = "too-deep" | "prototype-key";

/** Checks for a `__proto__` key, or nesting deeper than `levels` (counting the value itself). */
export function nestingFault(value: unknown, levels: number): NestingFault | undefined {
  if (typeof value !== "object" || value === null) return undefined;
  if (value instanceof EncodedJson) return value.depth > levels ? "too-deep" : undefined;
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
    // An own `__proto__` key pollutes a prototype as soon as some code copies it by assignment.
    if (key === "__proto__") return "prototype-key";
    const fault = nestingFault(object[key], levels - 1);
    if (fault !== undefined) return fault;
  }
  return undefined;
}

/**
 * Matches strings (to skip them), and numbers that a double may not keep exactly. A double always
 * keeps 15 digits (`DBL_DIG` in C).
 */
const STRINGS_AND_LONG_NUMBERS =
  /"|(?<![\d.])-?(?:\d[\d.]{15,}(?:[eE][+-]?\d+)?|\d[\d.]*[eE][+-]?\d+)/gs;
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
/** A 16-digit integer under 9.007e15, and so exact. Most writes have one: a session id. */
const SAFE_LONG_INTEGER = /(?:[1-8]\d{3}|900[0-6])\d{12}(?![\d.eE])/y;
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
      if (++digits <= SAFE_DIGITS) continue;
      SAFE_LONG_INTEGER.lastIndex = at - SAFE_DIGITS;
      if (!SAFE_LONG_INTEGER.test(json)) return true;
    } else if (sign === QUOTE) at = endOfString(json, at);
    else if (digits > 0 && sign !== POINT) {
      const isExponent = sign === LOWER_E || sign === UPPER_E;
      if (isExponent && LONG_EXPONENT.test(json.slice(at + 1, at + 5))) return true;
      digits = 0;
    }
  }
  return false;
}

/** The index of the unescaped quote that closes the string starting at `from`. */
export function endOfString(text: string, from: number): number {
  for (let at = text.indexOf('"', from + 1); at >= 0; at = text.indexOf('"', at + 1)) {
    let slashes = 0;
    while (text.charCodeAt(at - 1 - slashes) === BACKSLASH) slashes++;
    if (slashes % 2 === 0) return at;
  }
  return text.length;
}

/**
 * The matches of a global pattern, where a quote stands for its whole string. A pattern for the
 * string itself would need stack for each character, and overflow on a few megabytes.
 */
function* tokensIn(json: string, pattern: RegExp): Generator<string> {
  const search = new RegExp(pattern);
  for (let found; (found = search.exec(json)) !== null;) {
    if (found[0] === '"') search.lastIndex = endOfString(json, found.index) + 1;
    yield json.slice(found.index, search.lastIndex);
  }
}

/**
 * Finds a number in a JSON text that would change: see {@linkcode numberFault}.
 *
 * @returns an error message for the first one; `undefined` without any.
 */
export function inexactNumberIn(json: string): string | undefined {
  if (!mayHaveInexactNumber(json)) return undefined;
  for (const token of tokensIn(json, STRINGS_AND_LONG_NUMBERS)) {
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

/** Matches strings, and the punctuation that shows which object a key belongs to. */
const STRINGS_AND_MARKS = /["{}[\]:]/g;

/**
 * Returns an error message for the first duplicate key in valid JSON, if there is one. `JSON.parse`
 * would silently keep only the last value.
 */
export function repeatedKeyIn(json: string): string | undefined {
  const objects: (Set<string> | undefined)[] = [];
  let last = "";
  for (const token of tokensIn(json, STRINGS_AND_MARKS)) {
    if (token === "{" || token === "[") {
      // Too deep, so it is refused elsewhere. A MiB of brackets would take 250 ms here.
      if (objects.push(undefined) > MESSAGE_DEPTH) return undefined;
    } else if (token === "}" || token === "]") objects.pop();
    else if (token !== ":") last = token;
    else {
      const keys = objects[objects.length - 1] ??= new Set();
      // Normalize escapes: "a" and "\u0061" are the same key.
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

/** Describes what parsing would silently lose: an inexact number or a duplicate key. */
export function lossIn(json: string): string | undefined {
  return inexactNumberIn(json) ?? repeatedKeyIn(json);
}

/** Parses JSON that may be malformed, in which case the result is `undefined`. */
export function tryParseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/** Like {@linkcode tryParseJson}, but anything other than an object is `undefined` too. */
export function tryParseObject(text: string): JsonObject | undefined {
  const value = tryParseJson(text);
  return isJsonObject(value) ? value : undefined;
}
