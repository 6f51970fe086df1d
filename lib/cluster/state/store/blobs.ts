import {
  blobBytes,
  type BlobSet,
  blobString,
  type BlobText,
  ID_PAGE_WORDS,
  IdSet,
  invariant,
  isInteger,
  type StoredBlob,
} from "../../../base/core/mod.ts";
import { jsonBytes } from "./json_value.ts";
import {
  ITEM_BYTES,
  malformed,
  numbersOf,
  sectionOf,
  type SnapshotItem,
  type SnapshotSection,
} from "./snapshot_chunk.ts";

/**
 * Immutable strings, such as job bodies, that a table refers to by id.
 *
 * The replicated state is only which ids exist. A new blob stays in memory, and is durable because
 * its command is in the log. The node moves it to its store when many have piled up, and before a
 * snapshot replaces that log. One that is dropped sooner is never written there.
 */
export class Blobs {
  readonly #live = new IdSet();
  readonly #unsaved = new Map<number, BlobText>();
  #unsavedBytes = 0;
  #nextId = 1;
  #count = 0;
  /** Reads the blobs that were passed to `markSaved`. The node sets it. */
  source: { read(id: number): string } | undefined;

  /** The number of blobs. */
  get count(): number {
    return this.#count;
  }

  /** The number of blobs that are read from `source`. */
  get savedCount(): number {
    return this.#count - this.#unsaved.size;
  }

  /** The approximate size of the blobs in memory. */
  get unsavedBytes(): number {
    return this.#unsavedBytes;
  }

  /** Whether a blob was ever added. */
  get isUsed(): boolean {
    return this.#nextId > 1;
  }

  /**
   * Stores a string while a command is applied.
   *
   * @param text as JSON no larger than a command may be, so that it fits a frame.
   * @returns its id, the same on every replica and never used again.
   */
  add(text: BlobText): number {
    const id = this.#nextId++;
    this.#live.add(id);
    this.#count++;
    this.#hold(id, text);
    return id;
  }

  /** Deletes a blob while a command is applied. */
  drop(id: number): void {
    invariant(this.#live.delete(id), "a blob is dropped once");
    this.#count--;
    this.#release(id);
  }

  /** A blob, or `undefined` once it was dropped. It may read the disk: commands never call it. */
  read(id: number): string | undefined {
    const unsaved = this.#unsaved.get(id);
    if (unsaved !== undefined) return blobString(unsaved);
    return this.#live.has(id) ? this.#readSaved(id) : undefined;
  }

  /** The ids that exist now. Later commands do not change the result. */
  live(): BlobSet {
    return { nextId: this.#nextId, ids: this.#live.copy() };
  }

  /** The blobs in memory, by ascending id. */
  unsaved(): Iterable<StoredBlob> {
    return this.#unsaved.entries();
  }

  /** Frees the memory of blobs that `source` has now. */
  markSaved(blobs: readonly StoredBlob[]): void {
    for (const [id] of blobs) this.#release(id);
  }

  /**
   * The sections for a snapshot: none until the first blob is added.
   *
   * @param hasTexts whether to include the strings, which `source` must keep until they are read.
   */
  snapshot(hasTexts: boolean): SnapshotSection[] {
    if (!this.isUsed) return [];
    const count = this.#count;
    const live = this.live();
    const pages = live.ids.pages();
    const sections = [
      sectionOf("blob-counts", [[this.#nextId, count]]),
      { type: "blob-ids", count: pages.length, items: pageItems(pages) },
    ];
    if (!hasTexts) return sections;
    return [...sections, {
      type: "blobs",
      count,
      items: this.#items(live, new Map(this.#unsaved)),
    }];
  }

  /** Loads items of a snapshot. Returns false if their section is not about blobs. */
  fill(type: string, items: readonly unknown[]): boolean {
    switch (type) {
      case "blob-counts":
        [this.#nextId, this.#count] = numbersOf(items[0], 2) as [number, number];
        return true;
      case "blob-ids":
        for (const item of items) {
          const [number = 0, ...words] = numbersOf(item, 1);
          const isValid = words.length === ID_PAGE_WORDS && words.every(Number.isInteger);
          if (!isValid) throw malformed("a page of blob ids is invalid");
          this.#live.setPage(number, Int32Array.from(words));
        }
        return true;
      case "blobs":
        for (const item of items) {
          const [id, text] = Array.isArray(item) ? item : [];
          const isValid = isInteger(id, 1) && this.#live.has(id) && typeof text === "string";
          if (!isValid) throw malformed("a blob is invalid");
          this.#hold(id, text);
        }
        return true;
      default:
        return false;
    }
  }

  *#items(live: BlobSet, unsaved: ReadonlyMap<number, BlobText>): Generator<SnapshotItem> {
    for (const id of live.ids.range()) {
      const item = [id, blobString(unsaved.get(id) ?? this.#readSaved(id))];
      yield { item, bytes: Math.max(ITEM_BYTES, 1 + (jsonBytes(item) as number)) };
    }
  }

  #readSaved(id: number): string {
    invariant(this.source !== undefined, "saved blobs have a source");
    return this.source.read(id);
  }

  #hold(id: number, text: BlobText): void {
    this.#unsaved.set(id, text);
    this.#unsavedBytes += blobBytes(text);
  }

  #release(id: number): void {
    this.#unsavedBytes -= blobBytes(this.#unsaved.get(id));
    this.#unsaved.delete(id);
  }
}

function* pageItems(pages: readonly [number, Int32Array][]): Generator<SnapshotItem> {
  const bytes = ITEM_BYTES + ID_PAGE_WORDS * "-2147483648,".length;
  for (const [number, words] of pages) yield { item: [number, ...words], bytes };
}
