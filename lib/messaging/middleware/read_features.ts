import {
  isInteger,
  isJsonObject,
  type JsonObject,
  messageOf,
  type Millis,
  parsePointer,
} from "../../base/core/mod.ts";
import { checkName } from "../pubsub/fanout/mod.ts";
import type { ServiceFeatures } from "../../base/rpc/mod.ts";
import { checkSchema } from "./schema/mod.ts";

/** A service's features, checked and with their defaults. */
export interface Features {
  /** For the validator. */
  readonly schema: JsonObject | boolean | undefined;
  /** Its key is a list of parsed pointers. */
  readonly cache: { ttlMs: Millis; key: string[][]; on: string[]; shared: boolean } | undefined;
  /** The subscriptions that feed it. */
  readonly subscribe: { pattern: string; group: string | undefined }[];
}

/** Checks a service's features, or throws a `TypeError` that names the field. */
export function readFeatures(
  { schema, cache, subscribe = [] }: ServiceFeatures,
  placeOf: (field: string) => string = (field) => field,
): Features {
  const features: Features = {
    schema: schema === undefined ? undefined : checkSchema(schema, placeOf("schema")),
    cache: cache === undefined ? undefined : readCache(cache, placeOf("cache")),
    subscribe: listOf(subscribe, placeOf("subscribe"), (item) => {
      const given = typeof item === "string" ? { pattern: item } : item;
      const { pattern, group } = fieldsOf(given, "each item", ["pattern", "group"]);
      checkName("pattern", pattern);
      if (group !== undefined) checkName("group", group);
      return { pattern, group };
    }),
  };
  if (cache === undefined || features.subscribe.length === 0) return features;
  throw new TypeError(
    `${placeOf("cache")} cannot be combined with "subscribe": it would drop repeated events. ` +
      'To empty the cache on events, use its field "on"',
  );
}

function readCache(given: unknown, place: string): Features["cache"] {
  const fields = fieldsOf(given, place, ["ttlMs", "key", "on", "shared"]);
  const { ttlMs, key = [""], on = [], shared = false } = fields;
  if (!isInteger(ttlMs, 1)) throw new TypeError(`${place}.ttlMs must be a positive integer`);
  if (typeof shared !== "boolean") throw new TypeError(`${place}.shared must be true or false`);
  return {
    ttlMs,
    shared,
    key: listOf(key, `${place}.key`, (pointer) => {
      const tokens = parsePointer(pointer);
      if (tokens !== undefined) return tokens;
      throw new TypeError(`expected a JSON pointer, like "/id", not ${JSON.stringify(pointer)}`);
    }),
    on: listOf(on, `${place}.on`, (pattern) => {
      checkName("pattern", pattern);
      return pattern;
    }),
  };
}

function fieldsOf(value: unknown, place: string, known: readonly string[]): JsonObject {
  const unknown = Object.keys(Object(value)).find((field) => !known.includes(field));
  if (isJsonObject(value) && unknown === undefined) return value;
  const extra = isJsonObject(value) ? `, not "${unknown}"` : "";
  throw new TypeError(`${place} must be an object with the fields ${known.join(", ")}${extra}`);
}

function listOf<Item>(value: unknown, place: string, read: (item: unknown) => Item): Item[] {
  if (!Array.isArray(value)) throw new TypeError(`${place} must be an array`);
  try {
    return value.map(read);
  } catch (cause) {
    throw new TypeError(`${place}: ${messageOf(cause)}`, { cause });
  }
}
