import { invariant, isInteger } from "../../core/mod.ts";
import { jsonBytes } from "./json_value.ts";
import { malformed, sectionOf, type SnapshotSection } from "./snapshot_chunk.ts";

/** Immutable strings, such as job bodies, that a table refers to by id. */
export class Blobs {
  readonly #texts = new Map<number, string>();
  #nextId = 1;
  /** The approximate size of the blobs that are held in memory. */
  memoryBytes = 0;

  /** The number of blobs. */
  get count(): number {
    return this.#texts.size;
  }

  /** Stores a string while a command is applied. Returns its id, the same on every replica. */
  add(text: string): number {
    this.#texts.set(this.#nextId, text);
    this.memoryBytes += text.length;
    return this.#nextId++;
  }

  /** Deletes a blob while a command is applied. */
  drop(id: number): void {
    this.memoryBytes -= this.#texts.get(id)?.length ?? 0;
    invariant(this.#texts.delete(id), "a blob is dropped once");
  }

  /** A blob, or `undefined` once it was dropped. Commands must not call this. */
  read(id: number): string | undefined {
    return this.#texts.get(id);
  }

  /** The sections for a snapshot: none until the first blob is added. */
  snapshot(): SnapshotSection[] {
    if (this.#nextId === 1) return [];
    const items = [...this.#texts].map((item) => ({ item, bytes: jsonBytes(item) as number }));
    return [sectionOf("blob-next", [this.#nextId]), { type: "blobs", count: items.length, items }];
  }

  /** Loads items of a snapshot. Returns false if their section is not about blobs. */
  fill(type: string, items: readonly unknown[]): boolean {
    if (type !== "blob-next" && type !== "blobs") return false;
    for (const item of items) {
      if (isInteger(item, 1)) this.#nextId = item;
      else if (Array.isArray(item)) this.#texts.set(item[0], item[1]);
      else throw malformed("a blob is invalid");
    }
    return true;
  }
}
