import {
  EncodedJson,
  isJsonObject,
  type Json,
  type JsonObject,
  plainJson,
} from "../../../base/core/mod.ts";
import type { Command, Operation, Transaction } from "./command.ts";
import { VALUE_DEPTH } from "./limits.ts";

/** The UTF-8 length of `JSON.stringify(value)`; `undefined` if not JSON or nested too deeply. */
export function jsonBytes(value: unknown, depth = VALUE_DEPTH): number | undefined {
  switch (typeof value) {
    case "string":
      return textBytes(value);
    case "number":
      return Number.isFinite(value) ? String(value).length : undefined;
    case "boolean":
      return value ? 4 : 5;
    case "object":
      break;
    default:
      return undefined;
  }
  if (value === null) return 4;
  if (value instanceof EncodedJson) return value.depth > depth ? undefined : value.bytes;
  if (depth === 0) return undefined;
  return Array.isArray(value) ? arrayBytes(value, depth) : objectBytes(value, depth);
}

function arrayBytes(items: readonly unknown[], depth: number): number | undefined {
  let sum = 2 + Math.max(0, items.length - 1);
  for (const item of items) {
    const bytes = jsonBytes(item, depth - 1);
    if (bytes === undefined) return undefined;
    sum += bytes;
  }
  return sum;
}

function objectBytes(value: object, depth: number): number | undefined {
  const names = Object.keys(value);
  let sum = 2 + Math.max(0, names.length - 1);
  for (const name of names) {
    const bytes = jsonBytes((value as JsonObject)[name], depth - 1);
    if (bytes === undefined) return undefined;
    sum += textBytes(name) + 1 + bytes;
  }
  return sum;
}

/** Matches strings that JSON writes unescaped, at one byte per character. */
const PLAIN = /^[ !#-[\]-~]*$/;
/** The length from which the regular expression beats a loop, by up to four times. */
const LONG_CHARACTERS = 32;

/** The UTF-8 length of a JSON string, with its quotes and escapes. */
function textBytes(text: string): number {
  let sum = 2;
  if (text.length >= LONG_CHARACTERS && PLAIN.test(text)) return sum + text.length;
  for (let i = 0; i < text.length; i++) {
    const unit = text.charCodeAt(i);
    if (unit < 0x80) sum += asciiBytes(unit);
    else if (unit < 0x800) sum += 2;
    else if (unit < 0xd800 || unit > 0xdfff) sum += 3;
    else if (unit < 0xdc00 && isLowSurrogate(text.charCodeAt(i + 1))) {
      sum += 4;
      i++;
    } else sum += 6; // a lone surrogate is written as an escape
  }
  return sum;
}

function asciiBytes(unit: number): number {
  if (unit >= 0x20) return unit === 0x22 || unit === 0x5c ? 2 : 1;
  // \b \t \n \f \r have short escapes
  return unit >= 8 && unit <= 13 && unit !== 11 ? 2 : 6;
}

function isLowSurrogate(unit: number): boolean {
  return unit >= 0xdc00 && unit <= 0xdfff;
}

/** Deep equality of JSON values, ignoring the order of fields. */
export function jsonEquals(left: Json | EncodedJson, right: Json | EncodedJson): boolean {
  if (left === right) return true;
  if (left instanceof EncodedJson && right instanceof EncodedJson && left.text === right.text) {
    return true;
  }
  if (left instanceof EncodedJson || right instanceof EncodedJson) {
    // The order of fields does not change the size.
    return jsonBytes(left, Infinity) === jsonBytes(right, Infinity) &&
      jsonEquals(plainJson<Json>(left), plainJson<Json>(right));
  }
  if (Array.isArray(left)) {
    return Array.isArray(right) && left.length === right.length &&
      left.every((item, i) => jsonEquals(item, right[i] as Json));
  }
  if (!isJsonObject(left) || !isJsonObject(right)) return false;
  const names = Object.keys(left);
  return names.length === Object.keys(right).length &&
    names.every((name) =>
      Object.hasOwn(right, name) && jsonEquals(left[name] as Json, right[name] as Json)
    );
}

/** Replaces the values that a command puts. The command need not be valid, and is not changed. */
export function withValues<C extends Command | Operation>(
  command: C,
  replace: (value: Json) => Json,
): C {
  if (command?.type === "put" || command?.type === "cas") {
    const value = replace(command.value);
    return value === command.value ? command : { ...command, value };
  }
  if (command?.type !== "transaction") return command;
  const copy: Transaction = { ...command };
  for (const name of ["then", "else"] as const) {
    const branch = copy[name];
    if (!Array.isArray(branch)) continue;
    copy[name] = branch.map((each) => each?.type === "put" ? withValues(each, replace) : each);
  }
  return copy as C;
}
