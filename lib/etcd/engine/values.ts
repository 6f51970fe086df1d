import type { EtcdEvent, EtcdKeyValue, EtcdLeaseId } from "../protocol/mod.ts";
import { inexactNumberIn, isJsonObject, type Json } from "../../core/mod.ts";
import {
  entryOf,
  jsonBytes,
  type KeyEvent,
  type KeyValue,
  type PutEvent,
} from "../../state/store/mod.ts";
import type { KeyNames } from "./key_names.ts";

const DECODER = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/**
 * A value as etcd keeps it: JSON whose members are sorted, so that equal values are equal bytes,
 * and `etcdctl` shows what a person can read.
 */
export function encodeValue(value: Json): string {
  return canonicalText(value);
}

/**
 * A value that etcd kept. What another program put there, and is not JSON as programs may put it,
 * shows as `$bytes`.
 */
export function decodeValue(value: Uint8Array): Json {
  try {
    const text = DECODER.decode(value);
    const found = JSON.parse(text) as Json;
    // Others may nest as deep as they like, and write numbers that there are not.
    if (typeof found === "string") return found;
    if (jsonBytes(found) !== undefined && inexactNumberIn(text) === undefined) return found;
  } catch {
    // It is none.
  }
  const characters = Array.from(value, (byte) => String.fromCharCode(byte));
  return { $bytes: btoa(characters.join("")) };
}

/** A key that was read, as the state has it. */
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

/** A key that was read, as programs see it. */
export function keyValueOf(names: KeyNames, kv: EtcdKeyValue): KeyValue {
  return entryOf(putOf(names, kv));
}

/** A change, as watches tell it. */
export function keyEventOf(names: KeyNames, { type, kv }: EtcdEvent): KeyEvent {
  return type === "PUT"
    ? putOf(names, kv)
    : { type: "delete", key: names.nameOf(kv.key), revision: kv.modRevision };
}

/** A lease of another program may have a number that JSON cannot hold: it is not shown. */
function leaseOf(lease: EtcdLeaseId): { lease?: number } {
  return typeof lease === "number" && lease !== 0 ? { lease } : {};
}

function canonicalText(value: Json): string {
  if (Array.isArray(value)) return `[${value.map(canonicalText).join()}]`;
  // In JSON -0 is 0, as `JSON.stringify` writes it.
  if (!isJsonObject(value)) return JSON.stringify(value);
  const members = Object.keys(value).sort()
    .map((name) => `${JSON.stringify(name)}:${canonicalText(value[name] as Json)}`);
  return `{${members.join()}}`;
}
