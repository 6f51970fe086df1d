import type { EtcdBytes, EtcdKeys } from "../../../../lib/base/etcd_protocol/mod.ts";

const ENCODER = new TextEncoder();

/** What a request has, as etcd gets it. */
export function sentBytes(bytes: EtcdBytes): Uint8Array {
  return typeof bytes === "string" ? ENCODER.encode(bytes) : bytes;
}

/** A key as text that sorts as its bytes do: a character a byte. */
export function textOf(bytes: EtcdBytes): string {
  return Array.from(sentBytes(bytes), (byte) => String.fromCharCode(byte)).join("");
}

/** The bytes of such a text. */
export function bytesOf(text: string): Uint8Array {
  return Uint8Array.from(text, (character) => character.charCodeAt(0));
}

/** Whether a key is one of those that are meant. */
export function isWithin({ key, rangeEnd }: EtcdKeys, candidate: string): boolean {
  const first = textOf(key);
  if (rangeEnd === undefined || rangeEnd.length === 0) return candidate === first;
  const end = textOf(rangeEnd);
  return candidate >= first && (end === "\0" || candidate < end);
}
