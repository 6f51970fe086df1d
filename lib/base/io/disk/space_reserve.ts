import type { DatabaseSync } from "node:sqlite";
import type { DiskSpace } from "../../core/mod.ts";
import { Ballast, reserveSizes } from "./ballast.ts";
import { diskSpace } from "./disk_space.ts";
import { DATABASE_FILE, sizeOf } from "./folder_files.ts";
import {
  AMPLE_BYTES,
  BUSY_RESERVE_DELAY_MS,
  BUSY_WAL_FACTOR,
  REFILL_BYTES,
  RESERVE_DELAY_MS,
  RESERVE_FILES,
  RESERVE_STEP_BYTES,
} from "./limits.ts";

/** SQLite's defaults: the size of a page, and the pages in the WAL that start a checkpoint. */
const PAGE_BYTES = 4_096;
const CHECKPOINT_PAGES = 1_000;
const DATABASE_BYTES =
  "SELECT page_count * page_size AS bytes FROM pragma_page_count, pragma_page_size";
const ZEROS = new Uint8Array(RESERVE_STEP_BYTES);

/**
 * Keeps a database writable on a disk that others have filled.
 *
 * A failed commit stops the node, and a program can take any space that is freed. So commits need
 * none: the WAL is padded with zeros, which SQLite reads as its end and overwrites in place. Only a
 * checkpoint needs new blocks. It gets them from the `Ballast`, and may fail and be repeated.
 *
 * No method throws, or changes a byte that SQLite has written.
 */
export class SpaceReserve {
  readonly #folder: string;
  readonly #database: DatabaseSync;
  readonly #path: string;
  readonly #ballast: Ballast;
  readonly #openedAt = performance.now();
  /** Closing any descriptor of the database releases SQLite's lock, so this one stays open. */
  #file: Deno.FsFile | undefined;
  #isFirstRefill = true;
  /** The size that the WAL should have; 0 while there is no reserve. */
  #walBytes = 0;

  constructor(folder: string, database: DatabaseSync) {
    this.#folder = folder;
    this.#database = database;
    this.#path = `${folder}/${DATABASE_FILE}`;
    this.#ballast = new Ballast(folder);
  }

  /** Whether the directory has a reserve. */
  get exists(): boolean {
    return this.#ballast.bytes !== undefined;
  }

  /** The pages in the WAL that start a checkpoint, well before its padding is used up. */
  get checkpointPages(): number {
    return Math.min(CHECKPOINT_PAGES, this.#walBytes / PAGE_BYTES / 4 || Infinity);
  }

  /**
   * See `Store.reserveSpace`. Soon after opening, allocation is put off while the disk is busy and
   * has ample space.
   */
  refill(isBusy = false): DiskSpace | undefined {
    const space = diskSpace(this.#folder);
    if (space === undefined || space.bytes === 0) return undefined;
    const canWait = performance.now() - this.#openedAt < BUSY_RESERVE_DELAY_MS;
    if (isBusy && canWait && space.freeBytes >= AMPLE_BYTES) return space;
    try {
      const isDue = this.exists || space.freeBytes < AMPLE_BYTES ||
        performance.now() - this.#openedAt >= RESERVE_DELAY_MS;
      if (isDue) this.#allocate(space);
    } catch {
      // The next call continues.
    }
    this.#isFirstRefill = false;
    return space;
  }

  #allocate({ bytes, freeBytes, inodes, freeInodes }: DiskSpace): void {
    const { wal, ballast } = reserveSizes(bytes);
    this.#walBytes = wal;
    const size = sizeOf(`${this.#path}-wal`) ?? 0;
    // Zeros in place of its header would look like corruption.
    const padding = size > 0 ? Math.max(0, wal - size) : 0;
    if (padding > 0) {
      using file = Deno.openSync(`${this.#path}-wal`, { append: true });
      this.#extend(file, wal, "wal");
    }
    // The ballast never takes the last free space itself.
    const missing = Math.min(ballast - (this.#ballast.bytes ?? 0), freeBytes - padding - wal);
    const limit = this.#isFirstRefill ? Infinity : REFILL_BYTES;
    if (missing > 0) this.#ballast.grow(Math.min(missing, limit));
    if (inodes > 0 && freeInodes > 2 * RESERVE_FILES) this.#ballast.addInodes();
  }

  /** On a nearly full disk, extends the WAL for a commit that might not fit its padding. */
  beforeCommit(rowBytes: number): void {
    // Rows may leave half of each page unused.
    const bytes = BUSY_WAL_FACTOR * this.checkpointPages * PAGE_BYTES + 2 * rowBytes;
    if (this.#walBytes === 0 || bytes <= this.#walBytes) return;
    if ((diskSpace(this.#folder)?.freeBytes ?? Infinity) >= 2 * bytes) return;
    try {
      using file = Deno.openSync(`${this.#path}-wal`, { append: true });
      if (file.statSync().size > 0) this.#extend(file, bytes, "database");
    } catch {
      // The commit may still fit.
    }
  }

  /** On a nearly full disk, allocates what a checkpoint needs. */
  beforeCheckpoint(): void {
    if ((diskSpace(this.#folder)?.freeBytes ?? Infinity) >= this.#walBytes) return;
    try {
      this.#file ??= Deno.openSync(this.#path, { append: true });
      const bytes = Number(this.#database.prepare(DATABASE_BYTES).get()?.["bytes"]);
      this.#extend(this.#file, bytes, "database");
    } catch {
      // The pages stay in the WAL.
    }
  }

  /** Appends zeros up to that size. */
  #extend(file: Deno.FsFile, size: number, use: "database" | "wal"): void {
    const missing = Math.max(0, size - file.statSync().size);
    for (let left = missing, attempt = 0; left > 0;) {
      const piece = ZEROS.subarray(0, left);
      try {
        left -= file.writeSync(piece);
        attempt = 0;
      } catch (error) {
        this.#ballast.release(error, use, piece.length, attempt++);
      }
    }
  }

  /** Must follow the closing of the database. */
  close(): void {
    this.#file?.close();
  }
}
