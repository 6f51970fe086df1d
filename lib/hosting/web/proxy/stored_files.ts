import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import { createReadStream } from "node:fs";
import {
  CACHE_ENTRY_BYTES,
  CACHED_FILE_BYTES,
  FILE_CACHE_BYTES,
  FILE_PIECE_BYTES,
} from "../limits.ts";
import type { AssetEntry } from "../types.ts";
import { readWholeText } from "../../../base/whole_files/mod.ts";
import { OWN_FILE_BYTES } from "../../../base/core/mod.ts";
import type { FileBody, ServedFile } from "./file_response.ts";

/** Reads an index that the node has written, by path. */
export function readIndex(path: string): Map<string, AssetEntry> {
  const entries = readWholeText(path, OWN_FILE_BYTES).split("\n").slice(0, -1)
    .map((line): AssetEntry => JSON.parse(line));
  return new Map(entries.map((entry) => [entry[0], entry]));
}

/** Reads and verifies the objects of releases, and keeps the recently used ones in memory. */
export class StoredFiles {
  /** By hash, least recently used first. */
  readonly #cache = new Map<string, Buffer>();
  /** The hashes that are being read for the cache. They count in `#bytes` already. */
  readonly #filling = new Set<string>();
  /** The entries whose files have matched their hashes. */
  readonly #verified = new WeakSet<AssetEntry>();
  readonly #capacity: number;
  #bytes = 0;

  constructor(capacity: number = FILE_CACHE_BYTES) {
    this.#capacity = capacity;
  }

  /** The file of an entry in an application's `directory`. */
  fileOf(directory: string, entry: AssetEntry): ServedFile {
    const [path, hash, size] = entry;
    const read = (start: number, end: number): FileBody => {
      const bytes = this.#cache.get(hash);
      if (bytes === undefined) return this.#read(`${directory}/objects/${hash}`, entry, start, end);
      this.#cache.delete(hash);
      this.#cache.set(hash, bytes);
      const wanted = end - start === size ? bytes : bytes.subarray(start, end);
      return wanted.length <= FILE_PIECE_BYTES ? wanted : piecesOf(wanted);
    };
    return { path, size, etag: `"${hash}"`, read };
  }

  /**
   * Holds back the last piece until the hash is known: a corrupt file never arrives whole. Ranges
   * trust an earlier check, because a video player asks for many.
   */
  async *#read(
    path: string,
    entry: AssetEntry,
    start: number,
    end: number,
  ): AsyncGenerator<Uint8Array> {
    const [, hash, size] = entry;
    if (end - start < size && this.#verified.has(entry)) {
      return yield* createReadStream(path, { start, end: end - 1 });
    }
    const copy = this.#reserve(hash, size);
    const digest = createHash("sha256");
    let last: Uint8Array | undefined;
    let at = 0;
    try {
      for await (const piece of createReadStream(path)) {
        digest.update(piece);
        if (copy !== undefined && at < size) piece.copy(copy, at);
        const wanted = piece.subarray(Math.max(0, start - at), Math.max(0, end - at));
        at += piece.length;
        if (wanted.length === 0) continue;
        if (last !== undefined) yield last;
        last = wanted;
      }
      this.#verified.delete(entry);
      if (digest.digest("hex") !== hash || at !== size) throw new Error("it is corrupt");
      this.#verified.add(entry);
      if (copy !== undefined) this.#cache.set(hash, copy);
    } finally {
      if (copy !== undefined) {
        this.#filling.delete(hash);
        if (!this.#cache.has(hash)) this.#bytes -= size + CACHE_ENTRY_BYTES;
      }
    }
    if (last !== undefined) yield last;
  }

  /** Makes room for a file, if it is to be cached. */
  #reserve(hash: string, size: number): Buffer | undefined {
    if (size > CACHED_FILE_BYTES || this.#filling.has(hash) || this.#cache.has(hash)) {
      return undefined;
    }
    const most = this.#capacity - size - CACHE_ENTRY_BYTES;
    for (const [oldest, { length }] of this.#cache) {
      if (this.#bytes <= most) break;
      this.#cache.delete(oldest);
      this.#bytes -= length + CACHE_ENTRY_BYTES;
    }
    if (this.#bytes > most) return undefined;
    this.#bytes += size + CACHE_ENTRY_BYTES;
    this.#filling.add(hash);
    return Buffer.alloc(size);
  }
}

function* piecesOf(bytes: Buffer): Generator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += FILE_PIECE_BYTES) {
    yield bytes.subarray(at, at + FILE_PIECE_BYTES);
  }
}
