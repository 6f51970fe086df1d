import type { EtcdEvent, EtcdKeyValue, EtcdLeaseId } from "../../../base/etcd_protocol/mod.ts";
import {
  EncodedJson,
  inexactNumberIn,
  isJsonObject,
  type Json,
  type Sendable,
} from "../../../base/core/mod.ts";
import {
  entryOf,
  jsonBytes,
  type KeyEvent,
  type KeyValue,
  type PutEvent,
} from "../../../cluster/state/store/mod.ts";
import type { KeyNames } from "./key_names.ts";

const DECODER = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Encodes a value as JSON with sorted members: equal values are equal bytes, and readable. */
export function encodeValue(value: Sendable): string {
  return canonicalText(value);
}

/** Decodes a value. Data that is not a valid value, from other applications, becomes `$bytes`. */
export function decodeValue(value: Uint8Array): Json {
  try {
    const text = DECODER.decode(value);
    const found = JSON.parse(text) as Json;
    // Other applications may exceed our nesting limit, or write inexact numbers.
    if (typeof found === "string") return found;
    if (jsonBytes(found) !== undefined && inexactNumberIn(text) === undefined) return found;
  } catch {
    // Not JSON.
  }
  const characters = Array.from(value, (byte) => String.fromCharCode(byte));
  return { $bytes: btoa(characters.join("")) };
}

/** Converts an etcd key to a put event. */
export function putOf(names: KeyNames, kv: EtcdKeyValue): PutEvent {
  return {
    type: "put",
    key: names.nameOf(kv.key),
    revision: kv.modRevision,
    value: decodeValue(kv.value),
    createRevision: kv.createRevision,
    version: kv.version,
    ...leaseOf(kv.lease),
  };
}

/** Converts an etcd key to an entry. */
export function keyValueOf(names: KeyNames, kv: EtcdKeyValue): KeyValue {
  return entryOf(putOf(names, kv));
}

/** Converts an etcd event to a watch event. */
export function keyEventOf(names: KeyNames, { type, kv }: EtcdEvent): KeyEvent {
  return type === "PUT"
    ? putOf(names, kv)
    : { type: "delete", key: names.nameOf(kv.key), revision: kv.modRevision };
}

/** Omits another application's lease id if it does not fit a JSON number. */
function leaseOf(lease: EtcdLeaseId): { lease?: number } {
  return typeof lease === "number" && lease !== 0 ? { lease } : {};
}

function canonicalText(value: Json): string {
  if (value instanceof EncodedJson) return canonicalText(value.parse<Json>());
  if (Array.isArray(value)) return `[${value.map(canonicalText).join()}]`;
  // In JSON -0 is 0, as `JSON.stringify` writes it.
  if (!isJsonObject(value)) return JSON.stringify(value);
  const members = Object.keys(value).sort()
    .map((name) => `${JSON.stringify(name)}:${canonicalText(value[name] as Json)}`);
  return `{${members.join()}}`;
}
