import type { Json } from "../../../base/core/mod.ts";
import { jsonBytes } from "./json_value.ts";
import type { PutEvent, PutVersion, Selector, Version } from "./key_value.ts";
import { VERSION_BYTES } from "./limits.ts";
import { bisect, compareKeys, type Keyed } from "./ordered_keys.ts";
import { storedValue } from "./stored_value.ts";

/**
 * A put, as the key space stores it. The puts of a key form a list, newest first, and a deletion
 * only marks the put that it ends. So besides its name and value, most keys take this one object.
 */
export class StoredPut implements Keyed, PutVersion {
  /** The key. */
  readonly key: string;
  /** The revision of the put. */
  readonly revision: number;
  /** The lease whose end deletes the key. */
  readonly lease: number | undefined;
  /** Its size, counted against the limits. */
  readonly bytes: number;
  /** The size of a version that deletes the key, so that a prefix delete reads no strings. */
  readonly tombstoneBytes: number;
  /** The revision that deleted the key while this was its latest put. */
  deletedAt: number | undefined = undefined;
  /** The key's previous put, until a compaction reaches this one. */
  previous: StoredPut | undefined = undefined;
  readonly #value: Json;
  readonly #createRevision: number;
  readonly #version: number;

  /** Copies the fields of a version. With `isEncoding`, a large value is kept as text. */
  constructor({ event, bytes }: PutVersion, isEncoding: boolean) {
    this.key = event.key;
    this.revision = event.revision;
    this.lease = event.lease;
    this.bytes = bytes;
    this.tombstoneBytes = tombstoneBytes(event.key);
    this.#value = isEncoding ? storedValue(event.value, bytes - this.tombstoneBytes) : event.value;
    this.#createRevision = event.createRevision;
    this.#version = event.version;
  }

  /** Builds its event. The order of the fields is part of the state's digest. */
  get event(): PutEvent {
    const { key, revision, lease } = this;
    const value = this.#value;
    const createRevision = this.#createRevision;
    const version = this.#version;
    return lease === undefined
      ? { type: "put", key, revision, value, createRevision, version }
      : { type: "put", key, revision, value, createRevision, version, lease };
  }

  /** The size of the put that this one overwrote; 0 if it created the key. */
  get supersededBytes(): number {
    const { previous } = this;
    return previous === undefined || previous.deletedAt !== undefined ? 0 : previous.bytes;
  }

  /** Whether it had been deleted by a revision. */
  isDeletedAt(revision: number): boolean {
    return this.deletedAt !== undefined && this.deletedAt <= revision;
  }
}

/** The put in effect at a revision; `undefined` if the key did not exist then. */
export function putAt(latest: StoredPut | undefined, revision: number): StoredPut | undefined {
  let put = latest;
  while (put !== undefined && put.revision > revision) put = put.previous;
  return put?.isDeletedAt(revision) ? undefined : put;
}

/** The versions of a key after a revision, oldest first. */
export function* versionsAfter(
  latest: StoredPut | undefined,
  revision: number,
): Generator<Version> {
  const puts: StoredPut[] = [];
  for (let put = latest; put !== undefined; put = put.previous) {
    puts.push(put);
    if (put.revision <= revision) break;
  }
  for (const put of puts.reverse()) {
    if (put.revision > revision) yield put;
    const { key, deletedAt = revision } = put;
    if (deletedAt > revision) yield tombstone(key, deletedAt);
  }
}

/**
 * The deletion of one key, or of many by prefix. It counts and reads as one version per key, but
 * those are only created when a watch or a snapshot asks for them.
 */
export class Deletion {
  /** The revision that deletes them. */
  readonly revision: number;
  /** The keys, in order. */
  readonly keys: readonly string[];
  /** The size of all its versions. */
  readonly bytes: number;
  /** The size of the puts that it ends. Set when it is committed. */
  supersededBytes = 0;

  /** Changes nothing before it is committed. */
  constructor(revision: number, keys: readonly string[], bytes: number) {
    this.revision = revision;
    this.keys = keys;
    this.bytes = bytes;
  }

  /** The versions of its keys between two positions. */
  *versions(start = 0, end: number = this.keys.length): Generator<Version> {
    for (let at = start; at < end; at++) yield tombstone(this.keys[at] as string, this.revision);
  }

  /** Where the selected keys start and end in `keys`. */
  rangeOf({ key, prefix }: Selector): [start: number, end: number] {
    const { keys } = this;
    const start = bisect(keys.length, (at) => compareKeys(keys[at] as string, key ?? prefix) < 0);
    if (key !== undefined) return [start, start + Number(keys[start] === key)];
    const hasPrefix = (at: number): boolean => (keys[start + at] as string).startsWith(prefix);
    return [start, start + bisect(keys.length - start, hasPrefix)];
  }

  /** Whether it deletes a selected key. */
  concerns(selector: Selector): boolean {
    const [start, end] = this.rangeOf(selector);
    return start < end;
  }
}

/** A change of one key, or the deletion of many. */
export type KeyChange = Version | Deletion;

/** The size of a version that deletes a key. */
export function tombstoneBytes(key: string): number {
  return VERSION_BYTES + (jsonBytes(key) as number);
}

function tombstone(key: string, revision: number): Version {
  return { event: { type: "delete", key, revision }, bytes: tombstoneBytes(key) };
}
