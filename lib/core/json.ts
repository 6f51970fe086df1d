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

/** Whether a value without cycles has NaN or ±Infinity, which `JSON.stringify` turns into null. */
export function hasNonFiniteNumber(value: unknown): boolean {
  if (typeof value === "number") return !Number.isFinite(value);
  if (typeof value !== "object" || value === null) return false;
  if (Array.isArray(value)) return value.some(hasNonFiniteNumber);
  const object = value as JsonObject;
  if (typeof object["toJSON"] === "function") return false;
  for (const key in object) if (hasNonFiniteNumber(object[key])) return true;
  return false;
}

/**
 * Every string of a JSON text, in which numbers do not count, and every number that 64 bits may not
 * keep: they always keep 15 digits (`DBL_DIG` of C).
 */
const STRINGS_AND_LONG_NUMBERS =
  /"[^"\\]*(?:\\.[^"\\]*)*"|(?<![\d.])-?(?:\d[\d.]{15,}(?:[eE][+-]?\d+)?|\d[\d.]*[eE][+-]?\d+)/gs;
/** Characters of a number that an error shows: enough to find it. */
const SHOWN = 60;
/** The parts of a number: its digits before and behind the point, and its exponent. */
const PARTS = /^(-?)(\d+)(?:\.(\d+))?(?:[eE]([+-]?\d+))?$/;

/**
 * Finds a number that would become another: JSON has numbers of any length, and what reads it here,
 * as in most programs, has 64 bits for each. Another way of writing the same number (`1.0`, `1e3`)
 * does not count.
 *
 * @param json what `JSON.parse` takes.
 * @returns the first of them, with what it would become, as a sentence; `undefined` without any.
 */
export function inexactNumberIn(json: string): string | undefined {
  for (const [token] of json.matchAll(STRINGS_AND_LONG_NUMBERS)) {
    if (token.startsWith('"')) continue;
    const kept = Number(token);
    // An exponent may have a million digits: what is not zero and becomes one is not reckoned with.
    const isKept = kept === 0
      ? !/^[^eE]*[1-9]/.test(token)
      : Number.isFinite(kept) && normalForm(token) === normalForm(String(kept));
    if (isKept) continue;
    const fate = Number.isFinite(kept)
      ? `would become ${kept}`
      : "is larger than any number that is kept";
    const shown = token.length > SHOWN ? `${token.slice(0, SHOWN)}…` : token;
    return `The number ${shown} ${fate}: numbers have 64 bits here\n` +
      `In quotes it is a text, and kept as it stands: "${shown}"`;
  }
  return undefined;
}

/** The same text for the same number, however it is written: significant digits and exponent. */
function normalForm(text: string): string {
  const [, sign = "", whole = "", fraction = "", exponent = "0"] = PARTS.exec(text) ?? [];
  const digits = (whole + fraction).replace(/^0+/, "");
  if (digits === "") return "0";
  const significant = digits.replace(/0+$/, "");
  const zeros = digits.length - significant.length;
  return `${sign}${significant}e${BigInt(exponent) - BigInt(fraction.length) + BigInt(zeros)}`;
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
        return `The key ${shown} stands twice in one object: only the last value would be kept`;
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
