/**
 * Reads values from Docker's output. Its versions differ in what they omit and in which numbers are
 * strings, so these functions accept any value.
 */
import { createHash } from "node:crypto";
import { isInteger, isJsonObject, type JsonObject } from "../../../base/core/mod.ts";
import { itemsOf, objectOf } from "../read/mod.ts";
import { SAFE_NAME_CHARACTERS } from "./limits.ts";

export { itemsOf, objectOf };

const UNIT_MS = { ns: 1e-6, us: 1e-3, µs: 1e-3, ms: 1, s: 1_000, m: 60_000, h: 3_600_000 };

/** A field that the user has named, which may be `constructor`. */
export function fieldOf<T>(record: Readonly<Record<string, T>>, name: string): T | undefined {
  return Object.hasOwn(record, name) ? record[name] : undefined;
}

/** The value at a dotted path, like `deploy.replicas`. */
export function valueAt(value: unknown, path: string): unknown {
  return path.split(".").reduce((parent, key) => objectOf(parent)[key], value) ?? undefined;
}

/** An object's entries, sorted so that reordering a file changes no release. */
export function entriesOf(value: unknown): [string, unknown][] {
  return Object.entries(objectOf(value)).sort(([one], [other]) => one < other ? -1 : 1);
}

/** A scalar as a string; empty for anything else. */
export function stringOf(value: unknown): string {
  return typeof value === "object" || value === undefined ? "" : String(value);
}

/** The items of an array, or a single value, as strings. */
export function stringsOf(value: unknown): string[] {
  return itemsOf(value).map(stringOf);
}

/** Whether a setting is more than a default that Docker has filled in, like `"ipam": {}`. */
export function isSet(value: unknown): boolean {
  if (isJsonObject(value)) return Object.keys(value).length > 0;
  return Array.isArray(value) ? value.length > 0 : Boolean(value);
}

/** The object without its absent fields, empty arrays and empty objects. */
export function withoutEmpty(fields: JsonObject): JsonObject {
  const entries = Object.entries(fields)
    .filter(([, value]) => typeof value === "object" ? isSet(value) : value !== undefined);
  return Object.fromEntries(entries);
}

/** A duration like `1m30s`, or a number of nanoseconds, in milliseconds; 0 if it is absent. */
export function durationMs(value: unknown): number {
  const text = typeof value === "number" ? `${value}ns` : stringOf(value);
  const parts = [...text.matchAll(/(\d+(?:\.\d+)?)([nuµm]?s|m|h)/g)]
    .map(([, count, unit]) => Number(count) * UNIT_MS[unit as keyof typeof UNIT_MS]);
  return Math.ceil(parts.reduce((sum, part) => sum + part, 0));
}

/** The valid ports among the values, in ascending order and without duplicates. */
export function portsAmong(values: readonly unknown[]): number[] {
  const numbers = new Set(values.map((value) => Number(stringOf(value))));
  return [...numbers].filter((port) => isInteger(port, 1, 65_535)).sort((a, b) => a - b);
}

/** Eight hex digits that tell names apart. The value must not contain a secret. */
export function digestOf(value: unknown): string {
  return createHash("sha256").update(JSON.stringify(value)).digest("hex").slice(0, 8);
}

/** A valid name for an application or volume. Stored data depends on it, so it must not change. */
export function safeName(text: string): string {
  const name = text.toLowerCase().replaceAll(/[^a-z\d_-]+/g, "-").replace(/^[_-]+/, "");
  if (name !== "" && name.length <= SAFE_NAME_CHARACTERS) return name;
  const digest = digestOf(text);
  return name.slice(0, SAFE_NAME_CHARACTERS - digest.length) + digest;
}
