import { jsonBytes } from "./json_value.ts";
import { isPut, type PutVersion, type Selector, type Version } from "./key_value.ts";
import { VERSION_BYTES } from "./limits.ts";
import { type Keyed, lowerBound } from "./ordered_keys.ts";

/**
 * The versions of one key. What a bulk delete needs is repeated in plain fields, so that it touches
 * one object per key.
 */
export class KeyHistory implements Keyed {
  /** The key. */
  readonly key: string;
  /** The size of a version that deletes this key. */
  readonly tombstoneBytes: number;
  /** Oldest first. Snapshots share the array: it is appended to or replaced, never shortened. */
  versions: Version[] = [];
  /** The key's latest change, if that is a bulk delete. It is not in `versions` then. */
  deletedBy: BulkDelete | undefined = undefined;
  /** The size of the current version; 0 while the key does not exist. */
  liveBytes = 0;
  /** The lease of the current version. */
  lease: number | undefined = undefined;

  /** Starts without a version. */
  constructor(key: string) {
    this.key = key;
    this.tombstoneBytes = VERSION_BYTES + (jsonBytes(key) as number);
  }

  /** The key's version at a revision; `undefined` if it did not exist then. */
  at(revision: number): PutVersion | undefined {
    return this.isBulkDeletedAt(revision) ? undefined : putAt(this.versions, revision);
  }

  /** Whether `deletedBy` had happened by a revision. */
  isBulkDeletedAt(revision: number): boolean {
    return this.deletedBy !== undefined && this.deletedBy.revision <= revision;
  }

  /** The versions from a revision on. */
  *since(revision: number): Generator<Version> {
    const { versions, deletedBy } = this;
    for (let i = upperBound(versions, revision - 1); i < versions.length; i++) {
      yield versions[i] as Version;
    }
    if (deletedBy !== undefined && deletedBy.revision >= revision) yield deletedBy.versionOf(this);
  }

  /** Adds the next version. */
  append(version: Version): void {
    if (this.deletedBy !== undefined) this.#push(this.deletedBy.versionOf(this));
    this.#push(version);
    this.deletedBy = undefined;
    this.liveBytes = isPut(version) ? version.bytes : 0;
    this.lease = isPut(version) ? version.event.lease : undefined;
  }

  /** Drops what no read or watch from a revision on can see. Returns whether nothing is left. */
  trim(revision: number): boolean {
    // A deletion at exactly that revision stays, since a watch from there must see it.
    if (this.isBulkDeletedAt(revision)) {
      this.versions = [];
      return this.isBulkDeletedAt(revision - 1);
    }
    const seen = upperBound(this.versions, revision) - 1;
    const event = this.versions[seen]?.event;
    const first = event?.type === "delete" && event.revision < revision ? seen + 1 : seen;
    if (first > 0) this.versions = this.versions.slice(first);
    return this.versions.length === 0;
  }

  #push(version: Version): void {
    const [first] = this.versions;
    // `push` reserves room for 17 more, and most keys have two versions at most.
    if (first === undefined) this.versions = [version];
    else if (this.versions.length === 1) this.versions = [first, version];
    else this.versions.push(version);
  }
}

/**
 * The deletion of many keys by prefix. It counts and reads as one version per key, but those are
 * only created when a watch or a snapshot asks for them.
 */
export class BulkDelete {
  /** The revision that deletes them. */
  readonly revision: number;
  /** The keys, in order. */
  readonly keys: readonly KeyHistory[];
  /** The size of all its versions. */
  readonly bytes: number;

  /** Changes nothing before it is committed. */
  constructor(revision: number, keys: readonly KeyHistory[]) {
    this.revision = revision;
    this.keys = keys;
    this.bytes = keys.reduce((sum, { tombstoneBytes }) => sum + tombstoneBytes, 0);
  }

  /** The version that deletes one of its keys. */
  versionOf({ key, tombstoneBytes }: KeyHistory): Version {
    return { event: { type: "delete", key, revision: this.revision }, bytes: tombstoneBytes };
  }

  /** The versions of its keys between two positions. */
  *versions(start = 0, end: number = this.keys.length): Generator<Version> {
    for (let at = start; at < end; at++) yield this.versionOf(this.keys[at] as KeyHistory);
  }

  /** Whether it deletes a selected key. */
  concerns({ key, prefix }: Selector): boolean {
    const found = this.keys[lowerBound(this.keys, key ?? prefix)]?.key;
    return key === undefined ? found?.startsWith(prefix) === true : found === key;
  }
}

/** A change of one key, or of many. */
export type KeyChange = Version | BulkDelete;

/** The version in effect at a revision; `undefined` if the key did not exist then. */
export function putAt(versions: readonly Version[], revision: number): PutVersion | undefined {
  const version = versions[upperBound(versions, revision) - 1];
  return version !== undefined && isPut(version) ? version : undefined;
}

/** How many of the versions are at or below a revision. */
function upperBound(versions: readonly Version[], revision: number): number {
  // Most reads are of the latest revision.
  const last = versions.at(-1);
  if (last === undefined || last.event.revision <= revision) return versions.length;
  let low = 0;
  let high = versions.length - 1;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((versions[middle] as Version).event.revision <= revision) low = middle + 1;
    else high = middle;
  }
  return low;
}
