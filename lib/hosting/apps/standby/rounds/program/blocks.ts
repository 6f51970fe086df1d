/** Finds the blocks of a file that the standby's copy lacks, so that `pass.ts` sends only those. */
import { Buffer } from "node:buffer";
import type { OpenFile, Status } from "./libc.ts";
import {
  BLOCK_BYTES,
  PIECE_BYTES,
  REMEMBERED_BYTES,
  REMEMBERED_FILE_BYTES,
  REMEMBERED_FILES,
} from "./limits.ts";
import type { BlockHashes } from "./messages.ts";

/** A block's index and contents. Those are valid until the next block is read. */
export type Block = [index: number, bytes: Uint8Array<ArrayBuffer>];

/**
 * The blocks of the standby's file that are no holes, by index: a small file's contents, which are
 * compared several times faster, or else hashes.
 */
export type KnownBlocks = Map<number, Uint8Array | string>;

/** What the holder remembers of a file that it has sent. */
export interface SentFile extends Pick<Status, "size" | "changedAt"> {
  readonly blocks: KnownBlocks;
  /** When it was read, in Unix milliseconds. */
  readonly readAt: number;
  /** Whether it is large, and had only been appended to, like an upload in progress. */
  readonly isGrowing: boolean;
}

const batch = new Uint8Array(PIECE_BYTES);

/** Reads a file from a block on, in batches, and skips its holes. */
export function* readBlocks(file: OpenFile, size: number, first = 0): Generator<Block[]> {
  // Finding the end of a range costs in proportion to its length, so it is done once.
  let range: [number, number] | undefined = [0, size <= BLOCK_BYTES ? size : 0];
  for (let index = first; index * BLOCK_BYTES < size;) {
    if (index * BLOCK_BYTES >= range[1]) range = file.dataFrom(index * BLOCK_BYTES);
    if (range === undefined || range[0] >= Math.min(size, range[1])) return;
    index = Math.max(index, Math.floor(range[0] / BLOCK_BYTES));
    const at = index * BLOCK_BYTES;
    const end = Math.min(size, Math.ceil(range[1] / BLOCK_BYTES) * BLOCK_BYTES);
    const bytes = file.readAt(at, batch.subarray(0, end - at));
    if (bytes.length === 0) return;
    const blocks: Block[] = [];
    for (let from = 0; from < bytes.length; from += BLOCK_BYTES) {
      blocks.push([index++, bytes.subarray(from, from + BLOCK_BYTES)]);
    }
    yield blocks;
  }
}

/**
 * Hashes blocks with GMAC, which is several times faster than SHA-256 on processors without SHA
 * instructions. Nobody can craft a collision without the key, which programs never see.
 */
export class BlockHasher {
  /** In base64. */
  readonly key: string;
  readonly #imported: Promise<CryptoKey>;

  constructor(key: string = crypto.getRandomValues(new Uint8Array(16)).toBase64()) {
    this.key = key;
    const bytes = Uint8Array.fromBase64(key);
    this.#imported = crypto.subtle.importKey("raw", bytes, "AES-GCM", false, ["encrypt"]);
  }

  /** The hashes of a whole file. */
  async hashFile(file: OpenFile): Promise<BlockHashes> {
    const hashes: BlockHashes = [];
    for (const blocks of readBlocks(file, file.status().size)) {
      const some = await Promise.all(blocks.map(([, bytes]) => this.#hash(bytes)));
      hashes.push(...blocks.map(([index], at): BlockHashes[0] => [index, some[at] as string]));
    }
    return hashes;
  }

  /** Whether a block is the known one. */
  async matches(known: KnownBlocks, [index, bytes]: Block): Promise<boolean> {
    const old = known.get(index);
    if (typeof old === "string") return old === await this.#hash(bytes);
    return old !== undefined && Buffer.compare(old, bytes) === 0;
  }

  /** Whether a file is known to have the contents that were sent. */
  async matchesFile(file: OpenFile, sent: SentFile | undefined): Promise<boolean> {
    return sent?.size === file.status().size && await this.startsWith(file, sent.blocks, sent.size);
  }

  /** Whether a file's first `size` bytes are the known ones. */
  async startsWith(file: OpenFile, known: KnownBlocks, size: number): Promise<boolean> {
    let count = 0;
    for (const blocks of readBlocks(file, size)) {
      const areSame = await Promise.all(blocks.map((block) => this.matches(known, block)));
      if (areSame.includes(false)) return false;
      count += blocks.length;
    }
    return count === known.size;
  }

  /** Yields the blocks from `first` on that differ from the known ones, and updates those. */
  async *differences(
    file: OpenFile,
    size: number,
    known: KnownBlocks,
    first: number,
  ): AsyncGenerator<Block> {
    const unseen = new Set(known.keys().filter((index) => index >= first));
    const update = async ([index, bytes]: Block): Promise<boolean> => {
      const old = known.get(index);
      unseen.delete(index);
      if (size > REMEMBERED_FILE_BYTES) {
        const hash = await this.#hash(bytes);
        known.set(index, hash);
        return hash === old;
      }
      const isSame = await this.matches(known, [index, bytes]);
      if (!isSame || typeof old === "string") known.set(index, bytes.slice());
      return isSame;
    };
    for (const blocks of readBlocks(file, size, first)) {
      const areSame = await Promise.all(blocks.map(update));
      yield* blocks.filter((_, at) => !areSame[at]);
    }
    // These are holes now, or lie beyond the end.
    for (const index of unseen) {
      known.delete(index);
      const bytes = Math.min(BLOCK_BYTES, size - index * BLOCK_BYTES);
      if (bytes > 0) yield [index, new Uint8Array(bytes)];
    }
  }

  async #hash(additionalData: Uint8Array<ArrayBuffer>): Promise<string> {
    const options = { name: "AES-GCM", iv: new Uint8Array(12), additionalData };
    const tag = await crypto.subtle.encrypt(options, await this.#imported, new Uint8Array());
    return new Uint8Array(tag).toBase64();
  }
}

/** The files that were sent last, by path. Many small ones displace no large one. */
export class SentFiles {
  readonly #small = new Map<string, SentFile>();
  readonly #large = new Map<string, SentFile>();
  /** The contents of the small ones. The hashes of a large one take a thousandth of its size. */
  #bytes = 0;

  get(path: string): SentFile | undefined {
    return this.#small.get(path) ?? this.#large.get(path);
  }

  /** Remembers a file. Over the limits, it forgets the oldest. */
  set(path: string, file: SentFile): void {
    this.delete(path);
    const files = file.size > REMEMBERED_FILE_BYTES ? this.#large : this.#small;
    files.set(path, file);
    if (files === this.#small) this.#bytes += file.size;
    for (const oldest of files.keys()) {
      if (files.size <= REMEMBERED_FILES && this.#bytes <= REMEMBERED_BYTES) break;
      this.delete(oldest);
    }
  }

  delete(path: string): void {
    this.#bytes -= this.#small.get(path)?.size ?? 0;
    this.#small.delete(path);
    this.#large.delete(path);
  }

  /** Forgets the files whose paths pass a test. */
  deleteIf(test: (path: string) => boolean): void {
    for (const path of [...this.#small.keys(), ...this.#large.keys()]) {
      if (test(path)) this.delete(path);
    }
  }
}
