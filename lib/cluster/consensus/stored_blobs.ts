import {
  blobBytes,
  type BlobSet,
  type BlobStore,
  ClusterError,
  IdSet,
  type StoredBlob,
} from "../../base/core/mod.ts";
import { BLOB_BATCH_IDS } from "./limits.ts";

/**
 * Tracks the blobs in a node's store, and deletes those that nothing needs.
 *
 * A blob is garbage once the latest snapshot shows that it was dropped and no backup has pinned it.
 * Blobs newer than that snapshot always stay, so an interrupted transfer keeps what it has copied.
 */
export class StoredBlobs {
  readonly #store: BlobStore;
  readonly #onFailure: (error: unknown) => void;
  readonly #ids = new IdSet();
  #count = 0;
  /** The blobs of the latest snapshot. Invariant: all of them are stored. */
  latest: BlobSet = { nextId: 1, ids: new IdSet() };
  /** The blobs that backups still have to read. */
  readonly pinned: Set<IdSet> = new Set();

  /**
   * Lists the store's blobs.
   *
   * @param onFailure stops the node when a blob cannot be read.
   */
  constructor(store: BlobStore, onFailure: (error: unknown) => void) {
    this.#store = store;
    this.#onFailure = onFailure;
    for (const id of store.ids()) this.#count += Number(this.#ids.add(id));
  }

  /** The number of stored blobs, garbage included. */
  get count(): number {
    return this.#count;
  }

  /**
   * Reads a blob that must be there.
   *
   * @throws {ClusterError} `STORE_FAILED`.
   */
  read(id: number): string {
    try {
      const text = this.#store.get(id);
      if (text === undefined) throw lostBlob(id);
      return text;
    } catch (error) {
      this.#onFailure(error);
      throw error;
    }
  }

  /** A blob's checksum; `null` if it is not stored. */
  checksum(id: number): number | null {
    return this.#ids.has(id) ? this.#store.checksum(id) ?? null : null;
  }

  /** Stores blobs. */
  put(blobs: readonly StoredBlob[]): void {
    this.#store.put(blobs);
    for (const [id] of blobs) this.#count += Number(this.#ids.add(id));
  }

  /** The first blob of a set that is not stored, if any. */
  firstMissing(set: BlobSet | undefined): number | undefined {
    return set?.ids.copy([this.#ids]).range().next().value;
  }

  /** Deletes the garbage, one bounded batch per step. */
  *collect(): Generator<void> {
    const garbage = this.#ids.copy([this.latest.ids, ...this.pinned]).range(0, this.latest.nextId);
    for (const ids of batches(garbage, BLOB_BATCH_IDS, () => 1)) {
      while (ids.length > 0) {
        for (const id of ids.splice(0, this.#store.delete(ids))) {
          this.#count -= Number(this.#ids.delete(id));
        }
        yield;
      }
    }
  }
}

/** Groups items into batches of at most `limit`, unless one item alone is larger. */
export function* batches<T>(
  items: Iterable<T>,
  limit: number,
  sizeOf: (item: T) => number,
): Generator<T[]> {
  let batch: T[] = [];
  let total = 0;
  for (const item of items) {
    const size = sizeOf(item);
    if (batch.length > 0 && total + size > limit) {
      yield batch;
      batch = [];
      total = 0;
    }
    batch.push(item);
    total += size;
  }
  if (batch.length > 0) yield batch;
}

/** What writing a blob costs, in bytes: a row takes time however small it is. */
export function writeCost([, text]: StoredBlob): number {
  return Math.max(blobBytes(text), 1_024);
}

/** The error for a blob that the state refers to and the store lacks. */
export function lostBlob(id: number): ClusterError {
  return new ClusterError(
    "STORE_FAILED",
    `The data directory has lost job data (blob ${id}): start this node with an empty directory, ` +
      "or restore a backup if no other member has a copy",
  );
}
