import type { IdSet } from "../collections/id_set.ts";
import type { EncodedJson } from "../json/encoded_json.ts";

/** An immutable string of the replicated state. An `EncodedJson` stands for its text. */
export type BlobText = string | EncodedJson;

/** A blob, such as a job's body, and its id. */
export type StoredBlob = readonly [id: number, text: BlobText];

/** The blobs that a state refers to at one moment. */
export interface BlobSet {
  /** The id of the next blob. A lower id that is not in the set never will be again. */
  readonly nextId: number;
  /** Their ids. */
  readonly ids: IdSet;
}

/** The part of a `Store` that holds blobs. Its changes are like the store's others. */
export interface BlobStore {
  /** All ids, in any order. The store must not change meanwhile. */
  ids(): Iterable<number>;
  /** One blob; throws `STORE_FAILED` if it is damaged. */
  get(id: number): string | undefined;
  /** A blob's checksum, which is comparable between stores of the same kind. */
  checksum(id: number): number | undefined;
  /** Adds or replaces blobs. */
  put(blobs: readonly StoredBlob[]): void;
  /** Deletes as many of the first ids as it can do quickly, at least one. Returns how many. */
  delete(ids: readonly number[]): number;
  /** Bytes that may still be added, less a safety reserve; `undefined` if it cannot tell. */
  room(): number | undefined;
}

/** The 32-bit FNV-1a hash of a string's UTF-16 units. It detects accidents only. */
export function textChecksum(text: string): number {
  let sum = 0x811c9dc5;
  for (let at = 0; at < text.length; at++) sum = Math.imul(sum ^ text.charCodeAt(at), 16_777_619);
  return sum >>> 0;
}

/** A blob as a string. */
export function blobString(text: BlobText): string {
  return typeof text === "string" ? text : text.decoded();
}

/** The approximate memory that a blob takes in a map. */
export function blobBytes(text: BlobText | undefined): number {
  return text === undefined ? 0 : text.length + 64;
}
