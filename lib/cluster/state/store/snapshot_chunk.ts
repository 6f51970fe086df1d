import {
  ClusterError,
  isInteger,
  isNonEmptyString,
  OWNER_CHARACTERS,
} from "../../../base/core/mod.ts";

/** The assumed size of an item that is not measured. */
export const ITEM_BYTES = 128;

/** The first chunk of a snapshot. */
export interface SnapshotHeader {
  /** The chunk type. */
  type: "header";
  /** The format version. Other versions are refused. */
  format: number;
  /** The index of the last command in it. */
  index: number;
  /** The revision of the state. */
  revision: number;
  /** The lowest revision that can be read. */
  compactedRevision: number;
}

/** The last chunk of a snapshot, which shows that it is complete. */
export interface SnapshotEnd {
  /** The chunk type. */
  type: "end";
  /** Items in all chunks between the first and the last. */
  items: number;
}

/** A middle chunk of a snapshot. */
export interface SnapshotItems {
  /**
   * The section, and the form of its items:
   * - `base` (before the compaction) and `history` (since): a {@linkcode KeyEvent};
   * - `leases`: `[id, ttlMs, counter]`;
   * - `sessions`: `[id, ttlMs, counter, floor]`;
   * - `results`: `[session, sequence, bytes, outcome]`;
   * - a section of an extension table: defined by that table.
   */
  type: string;
  /** Some items of the section. */
  items: unknown[];
}

/** A piece of a snapshot: at most `SNAPSHOT_CHUNK_BYTES` of JSON, unless one item is larger. */
export type SnapshotChunk = SnapshotHeader | SnapshotItems | SnapshotEnd;

/** A snapshot item with its size. */
export interface SnapshotItem {
  /** The item, as JSON. */
  readonly item: unknown;
  /** Its size as JSON. */
  readonly bytes: number;
}

/** All items of one type, to be split into chunks. */
export interface SnapshotSection {
  /** The section's name. */
  readonly type: string;
  /** The number of items. */
  readonly count: number;
  /** The items, in order. */
  readonly items: Iterable<SnapshotItem>;
}

/** A section of items that are small. */
export function sectionOf(type: string, items: readonly unknown[]): SnapshotSection {
  return { type, count: items.length, items: plainItems(items) };
}

function* plainItems(items: readonly unknown[]): Generator<SnapshotItem> {
  for (const item of items) yield { item, bytes: ITEM_BYTES };
}

/** The buffered items of a complete snapshot. */
export class SnapshotContents {
  /** The first chunk. */
  readonly header: SnapshotHeader;
  readonly #items: ReadonlyMap<string, readonly unknown[]>;

  /** Takes the items by section. */
  constructor(header: SnapshotHeader, items: ReadonlyMap<string, readonly unknown[]>) {
    this.header = header;
    this.#items = items;
  }

  /** The items of one type, in order. */
  of(type: string): readonly unknown[] {
    return this.#items.get(type) ?? [];
  }
}

/** The error for a malformed snapshot. */
export function malformed(reason: string): ClusterError {
  return new ClusterError("BAD_MESSAGE", `Cannot restore the snapshot: ${reason}`);
}

/** Checks that an item is an array starting with `count` integers, or throws `BAD_MESSAGE`. */
export function numbersOf(item: unknown, count: number): number[] {
  const isSound = Array.isArray(item) && item.length >= count &&
    item.slice(0, count).every((number) => isInteger(number));
  if (!isSound) throw malformed("an item is not an array of numbers");
  return item;
}

/** Reads the optional owner at the end of a lease or session item. */
export function ownerAt(item: unknown, index: number): string | undefined {
  const owner = (item as unknown[])[index];
  if (owner === undefined || isNonEmptyString(owner, OWNER_CHARACTERS)) return owner;
  throw malformed("an owner is not a string");
}
