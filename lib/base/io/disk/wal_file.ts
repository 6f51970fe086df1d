import { readWholeSync } from "../../whole_files/mod.ts";
import { OWN_FILE_BYTES } from "../../core/mod.ts";
import { PREFETCH_BYTES } from "./limits.ts";
import { Prefetcher } from "./prefetcher.ts";
import { SyncedFile } from "./synced_file.ts";

const HEADER_BYTES = 32;
const FRAME_HEADER_BYTES = 24;
const MAGIC = 0x377f0682;
/** The search for the WAL's end advances by this many frames, well within the prefetched range. */
const STRIDE_FRAMES = 8;

/** SQLite's write-ahead log (WAL), which stays the same file while the database is open. */
export class WalFile extends SyncedFile {
  /** The last frame that was found with the header's salts, and where it starts. */
  #found = { salts: 0n, frames: 0, position: 0 };
  readonly #headerPrefetcher: Prefetcher;

  constructor(path: string) {
    super(path);
    this.#headerPrefetcher = new Prefetcher(path);
  }

  /** The WAL's contents; empty if there is none. */
  static read(database: string): Uint8Array {
    try {
      return readWholeSync(`${database}-wal`, OWN_FILE_BYTES);
    } catch (error) {
      if (error instanceof Deno.errors.NotFound) return new Uint8Array();
      throw error;
    }
  }

  /**
   * Whether `count` frames were written since the WAL last restarted. Such frames carry the salts
   * of the current header, and leftovers from before do not.
   */
  hasFrames(count: number): boolean {
    const header = new DataView(this.readAt(0, HEADER_BYTES).buffer);
    const pageBytes = header.getUint32(8);
    const salts = header.getBigUint64(16);
    if (salts !== this.#found.salts) this.#found = { salts, frames: 0, position: 0 };
    while (this.#found.frames < count) {
      const frames = Math.min(Math.ceil(count), this.#found.frames + STRIDE_FRAMES);
      const position = HEADER_BYTES + (frames - 1) * (FRAME_HEADER_BYTES + pageBytes);
      const frame = new DataView(this.readAt(position, FRAME_HEADER_BYTES).buffer);
      if (pageBytes === 0 || frame.getBigUint64(8) !== salts) return false;
      this.#found = { salts, frames, position };
    }
    return true;
  }

  /** Prefetches what the next commits read and overwrite. */
  async prefetchEnd(): Promise<void> {
    await Promise.allSettled([
      this.#headerPrefetcher.load(0, HEADER_BYTES),
      this.prefetch(this.#found.position, PREFETCH_BYTES),
    ]);
  }

  /** Prefetches what a checkpoint reads. */
  prefetchFrames(): Promise<void> {
    return this.prefetch(0, this.#found.position + PREFETCH_BYTES);
  }

  /** Gives the header other salts, so that recovery ignores every frame. */
  invalidate(): void {
    const bytes = this.readAt(0, HEADER_BYTES);
    const header = new DataView(bytes.buffer);
    crypto.getRandomValues(new Uint8Array(bytes.buffer as ArrayBuffer, 16, 8));
    const sum = new WalChecksum(header, header.getUint32(0) === MAGIC);
    sum.add(0, 24);
    sum.store(24);
    this.writeAt(0, bytes);
  }

  override close(): void {
    super.close();
    this.#headerPrefetcher.close();
  }
}

/**
 * Describes WAL corruption that SQLite would mistake for the end of the log
 * (https://sqlite.org/fileformat2.html#walformat).
 *
 * SQLite silently drops everything from the first bad frame on, which is right for a torn last
 * transaction. But each commit is synced before the next begins, so if frames of a later
 * transaction follow, the bad frame was once durable. Corruption in the last transaction cannot be
 * told from a torn write.
 */
export function findWalDamage(wal: Uint8Array): string | undefined {
  if (wal.length <= HEADER_BYTES) return undefined;
  const view = new DataView(wal.buffer, wal.byteOffset, wal.byteLength);
  const magic = view.getUint32(0);
  const isLittle = magic === MAGIC;
  const sum = new WalChecksum(view, isLittle);
  sum.add(0, 24);
  const isHeaderWhole = (isLittle || magic === MAGIC + 1) && sum.matches(24);
  if (!isHeaderWhole) return "the header of its write-ahead log is corrupt";
  const frameBytes = FRAME_HEADER_BYTES + view.getUint32(8);
  let isWhole = true;
  /** Whether a commit frame was seen at or after the first bad frame. */
  let hasCommitted = false;
  for (let at = HEADER_BYTES; at + frameBytes <= wal.length; at += frameBytes) {
    // Frames from before the last WAL reset have other salts.
    const isOurs = view.getUint32(at + 8) === view.getUint32(16) &&
      view.getUint32(at + 12) === view.getUint32(20);
    if (isWhole && isOurs) {
      sum.add(at, 8);
      sum.add(at + FRAME_HEADER_BYTES, frameBytes - FRAME_HEADER_BYTES);
      isWhole = sum.matches(at + 16);
    } else isWhole = false;
    if (isWhole || !isOurs) continue;
    if (hasCommitted) return "a durable part of its write-ahead log is corrupt";
    hasCommitted = view.getUint32(at + 4) !== 0;
  }
  return undefined;
}

/** The WAL's cumulative checksum. */
class WalChecksum {
  readonly #view: DataView;
  readonly #isLittle: boolean;
  #first = 0;
  #second = 0;

  constructor(view: DataView, isLittle: boolean) {
    this.#view = view;
    this.#isLittle = isLittle;
  }

  add(from: number, bytes: number): void {
    for (let at = from; at < from + bytes; at += 8) {
      this.#first = (this.#first + this.#view.getUint32(at, this.#isLittle) + this.#second) >>> 0;
      this.#second = (this.#second + this.#view.getUint32(at + 4, this.#isLittle) + this.#first) >>>
        0;
    }
  }

  store(at: number): void {
    this.#view.setUint32(at, this.#first);
    this.#view.setUint32(at + 4, this.#second);
  }

  matches(at: number): boolean {
    return this.#view.getUint32(at) === this.#first &&
      this.#view.getUint32(at + 4) === this.#second;
  }
}
