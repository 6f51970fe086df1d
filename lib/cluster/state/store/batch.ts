import { invariant, type Json } from "../../../base/core/mod.ts";
import { BULK_DELETE_KEYS } from "./limits.ts";
import { RESERVED_PREFIX } from "./checks.ts";
import { isPut, type PutEvent, type PutVersion, type Version } from "./key_value.ts";
import { Deletion, type KeyChange, tombstoneBytes } from "./key_history.ts";
import { jsonBytes } from "./json_value.ts";
import { compareKeys } from "./ordered_keys.ts";
import type { KeySpace } from "./key_space.ts";

/** The key changes of one command. Only that command sees them until they are committed. */
export class Batch {
  readonly #space: KeySpace;
  /** The changes, in order. */
  readonly changes: KeyChange[] = [];
  /** Single-key changes, by key. A key changes at most once. */
  readonly #staged = new Map<string, Version>();
  /** Deleted prefixes, whose keys may be too many to stage one by one. */
  readonly #emptied: string[] = [];
  #bytes = 0;

  /** Starts empty. */
  constructor(space: KeySpace) {
    this.#space = space;
  }

  /** The revision that the changes will have. */
  get revision(): number {
    return this.#space.revision + 1;
  }

  /** The size of the staged changes. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Whether it puts a key. */
  get hasPuts(): boolean {
    return [...this.#staged.values()].some(isPut);
  }

  /** Puts a key. The value must have been validated. */
  put(key: string, value: Json, lease: number | undefined): PutEvent {
    const { revision } = this;
    const before = this.read(key)?.event;
    const event: PutEvent = {
      type: "put",
      key,
      revision,
      value,
      createRevision: before?.createRevision ?? revision,
      version: (before?.version ?? 0) + 1,
      ...(lease === undefined ? {} : { lease }),
    };
    this.#stage(versionOf(event));
    return event;
  }

  /** Deletes a key. Returns whether it existed. */
  delete(key: string): boolean {
    if (this.read(key) === undefined) return false;
    this.#stage(versionOf({ type: "delete", key, revision: this.revision }));
    return true;
  }

  /** Deletes all non-reserved keys with a prefix, and returns their number. */
  deleteAll(prefix: string): number {
    const overlaps = (other: string): boolean =>
      other.startsWith(prefix) || prefix.startsWith(other);
    const staged = [...this.#staged.values()].filter(({ event }) => event.key.startsWith(prefix));
    invariant(!staged.some(isPut), "one revision changes a key at most once");
    // A transaction may name one large prefix many times.
    if (this.#emptied.some((other) => prefix.startsWith(other))) return 0;
    const hasExceptions = staged.length > 0 || [RESERVED_PREFIX, ...this.#emptied].some(overlaps);
    const isExcepted = (key: string): boolean =>
      key.startsWith(RESERVED_PREFIX) || this.#staged.has(key) || this.#isEmptied(key);
    const keys: string[] = [];
    let bytes = 0;
    // One pass, since the time goes into cache misses.
    this.#space.forEach(prefix, (put) => {
      if (hasExceptions && isExcepted(put.key)) return;
      keys.push(put.key);
      bytes += put.tombstoneBytes;
    });
    const deletion = new Deletion(this.revision, keys, bytes);
    if (this.changes.length + keys.length < BULK_DELETE_KEYS) {
      this.changes.push(...deletion.versions());
    } else if (keys.length > 0) this.changes.push(deletion);
    this.#bytes += bytes;
    this.#emptied.push(prefix);
    return keys.length;
  }

  /** A key's current version, including staged changes. */
  read(key: string): PutVersion | undefined {
    const staged = this.#staged.get(key);
    if (staged === undefined) return this.#isEmptied(key) ? undefined : this.#space.read(key);
    return isPut(staged) ? staged : undefined;
  }

  /** The current versions under a prefix in key order, including staged changes. */
  scan(prefix: string): Generator<PutVersion> {
    return this.changes.length === 0 ? this.#space.scan(prefix) : this.#scanBoth(prefix);
  }

  *#scanBoth(prefix: string): Generator<PutVersion> {
    const staged = [...this.#staged.values()].filter(isPut)
      .filter((version) => version.event.key.startsWith(prefix)).sort((a, b) =>
        compareKeys(a.event.key, b.event.key)
      );
    let next = 0;
    for (const committed of this.#space.scan(prefix)) {
      const { key } = committed.event;
      for (; next < staged.length; next++) {
        const put = staged[next] as PutVersion;
        if (compareKeys(put.event.key, key) >= 0) break;
        yield put;
      }
      if (!this.#staged.has(key) && !this.#isEmptied(key)) yield committed;
    }
    yield* staged.slice(next);
  }

  #isEmptied(key: string): boolean {
    return this.#emptied.some((prefix) => key.startsWith(prefix)) &&
      !key.startsWith(RESERVED_PREFIX);
  }

  #stage(version: Version): void {
    invariant(!this.#staged.has(version.event.key), "one revision changes a key at most once");
    this.#staged.set(version.event.key, version);
    this.changes.push(version);
    this.#bytes += version.bytes;
  }
}

/** Adds a size to an event: at least its JSON length, which is what limits frames and chunks. */
export function versionOf(event: Version["event"]): Version {
  const value = event.type === "put" ? jsonBytes(event.value) : 0;
  invariant(value !== undefined, "values are checked before they are put");
  return { event, bytes: tombstoneBytes(event.key) + value };
}
