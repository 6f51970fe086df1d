import {
  blobBytes,
  type BlobStore,
  blobString,
  ClusterError,
  type Json,
  type LogChange,
  type Store,
  type StoredBlob,
  type StoredLog,
  type StoredSnapshot,
  textChecksum,
} from "../../base/core/mod.ts";
import { MEMORY_BLOB_BYTES } from "./limits.ts";

/**
 * The store of a node without a data directory. It keeps only the latest snapshot and the blobs,
 * which followers may need. The log lives in the Raft state machine, and a restart creates a new
 * node.
 */
export class MemoryStore implements Store {
  readonly isDurable: boolean = false;
  readonly blobs: BlobStore = new MemoryBlobs();
  #saved: { index: number; chunks: Json[] } | undefined;
  #latest: StoredSnapshot | undefined;

  identity(): Json | undefined {
    return undefined;
  }

  /** Does nothing: the identity ends with the process. */
  saveIdentity(_identity: Json): void {}

  load(): StoredLog | undefined {
    return undefined;
  }

  /** Does nothing: Raft already has the log in memory. */
  persist(_change: LogChange): void {}

  noteCommit(_index: number): void {}

  saveChunks(index: number, first: number, chunks: readonly Json[]): void {
    if (first === 0) this.#saved = { index, chunks: [] };
    this.#saved?.chunks.push(...chunks);
  }

  compact(_through: number, snapshot: Json & { index: number }): void {
    this.install(snapshot);
  }

  install(snapshot: Json & { index: number }): void {
    if (this.#saved?.index !== snapshot.index) return;
    this.#latest = { meta: snapshot, chunks: this.#saved.chunks };
    this.#saved = undefined;
  }

  latestSnapshot(): StoredSnapshot | undefined {
    return this.#latest;
  }

  /** Does nothing. */
  close(): void {}
}

class MemoryBlobs implements BlobStore {
  readonly #texts = new Map<number, string>();
  #bytes = 0;

  ids(): Iterable<number> {
    return this.#texts.keys();
  }

  get(id: number): string | undefined {
    return this.#texts.get(id);
  }

  checksum(id: number): number | undefined {
    const text = this.#texts.get(id);
    return text === undefined ? undefined : textChecksum(text);
  }

  put(blobs: readonly StoredBlob[]): void {
    // The leader enforces the quota on new jobs, but a node can join a larger backlog.
    if (this.#bytes > 4 * MEMORY_BLOB_BYTES) {
      throw new ClusterError(
        "STORE_FAILED",
        "The cluster has more jobs than this node can keep in memory: start it with --data",
      );
    }
    for (const [id, text] of blobs) {
      this.#bytes += blobBytes(text) - blobBytes(this.#texts.get(id));
      this.#texts.set(id, blobString(text));
    }
  }

  delete(ids: readonly number[]): number {
    for (const id of ids) {
      this.#bytes -= blobBytes(this.#texts.get(id));
      this.#texts.delete(id);
    }
    return ids.length;
  }

  room(): number {
    return MEMORY_BLOB_BYTES - this.#bytes;
  }
}
