import {
  type BlobStore,
  type Json,
  type LogChange,
  SNAPSHOT_ENTRIES,
  type Store,
  type StoredLog,
  type StoredSnapshot,
  whenDurable,
} from "../../lib/base/core/mod.ts";

/**
 * A store with two switches: one ends it as the death of its process would, one makes its disk
 * full.
 */
export class KillableStore implements Store {
  readonly isDurable = true;
  readonly snapshotEntries: number;
  readonly #store: Store;
  #isDead = false;
  /** Whether every further write of the log fails. */
  isFull = false;
  readonly blobs: BlobStore = {
    ids: () => this.#store.blobs.ids(),
    get: (id) => this.#store.blobs.get(id),
    checksum: (id) => this.#store.blobs.checksum(id),
    put: (blobs) => this.#isDead || this.#store.blobs.put(blobs),
    delete: (ids) => this.#isDead ? ids.length : this.#store.blobs.delete(ids),
    room: () => this.#store.blobs.room(),
  };

  /** @param snapshotEntries entries after which a snapshot is taken. */
  constructor(store: Store, snapshotEntries = SNAPSHOT_ENTRIES) {
    this.snapshotEntries = snapshotEntries;
    this.#store = store;
  }

  /** From now on nothing reaches the disk, and nobody notices. */
  die(): void {
    this.close();
    this.#isDead = true;
  }

  identity(): Json | undefined {
    return this.#store.identity();
  }

  saveIdentity(identity: Json): void {
    if (!this.#isDead) this.#store.saveIdentity(identity);
  }

  load(pieceBytes?: number): StoredLog | undefined {
    return this.#store.load(pieceBytes);
  }

  persist(change: LogChange): void {
    if (this.isFull) throw new Error("database or disk is full");
    if (!this.#isDead) this.#store.persist(change);
  }

  syncInBackground(onFailure: (error: unknown) => void): void {
    this.#store.syncInBackground?.((error) => this.#isDead || onFailure(error));
  }

  whenDurable(callback: () => void): void {
    whenDurable(this.#store, callback);
  }

  flush(): void {
    if (!this.#isDead) this.#store.flush?.();
  }

  whenIdle(callback: () => void): void {
    if (this.#store.whenIdle === undefined) callback();
    else this.#store.whenIdle(callback);
  }

  noteCommit(index: number): void {
    if (!this.#isDead) this.#store.noteCommit(index);
  }

  saveChunks(index: number, first: number, chunks: readonly Json[]): void {
    if (!this.#isDead) this.#store.saveChunks(index, first, chunks);
  }

  compact(through: number, snapshot: Json & { index: number }): void {
    if (!this.#isDead) this.#store.compact(through, snapshot);
  }

  install(snapshot: Json & { index: number }): void {
    if (!this.#isDead) this.#store.install(snapshot);
  }

  latestSnapshot(): StoredSnapshot | undefined {
    return this.#store.latestSnapshot();
  }

  close(): void {
    this.#store.close();
  }
}
