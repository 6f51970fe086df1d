import type { FileSystem } from "../../core/mod.ts";
import { diskSpace, isDiskFull } from "./disk_space.ts";
import { BALLAST_FILE, RESERVE_FOLDER, sizeOf } from "./folder_files.ts";
import {
  RELEASE_ATTEMPTS,
  RESERVE_BYTES,
  RESERVE_FILES,
  RESERVE_STEP_BYTES,
  START_FILES,
  START_RELEASE_PERCENT,
  WAL_DIVISOR,
} from "./limits.ts";

/** How the reserve on a disk of that size is divided. */
export function reserveSizes(diskBytes: number): { wal: number; ballast: number } {
  const whole = Math.min(RESERVE_BYTES, diskBytes / 4);
  const wal = whole / WAL_DIVISOR;
  const rounded = (bytes: number) => bytes - bytes % RESERVE_STEP_BYTES;
  return { wal: rounded(wal), ballast: rounded(whole - wal) };
}

/**
 * What each use leaves of the ballast, in sizes of the WAL. A start must be able to checkpoint a
 * full WAL, and the commands that clean up need small files.
 */
const KEPT = { database: 2, wal: 1 / 4, file: 1 / 16, start: 0 } as const;

/**
 * Files that only occupy blocks and inodes, to be released when the disk is full. They hold no
 * data, and this class no state, so they may be deleted at any time.
 */
export class Ballast {
  readonly #data: string;
  readonly #folder: string;
  readonly #path: string;

  /** `data` is the data directory. */
  constructor(data: string) {
    this.#data = data;
    this.#folder = `${data}/${RESERVE_FOLDER}`;
    this.#path = `${data}/${BALLAST_FILE}`;
  }

  /** Its size; `undefined` if it was never allocated. */
  get bytes(): number | undefined {
    return sizeOf(this.#path);
  }

  /** Adds that many bytes. They are random, or a file system could compress them. */
  grow(bytes: number): void {
    Deno.mkdirSync(this.#folder, { recursive: true, mode: 0o700 });
    using file = Deno.openSync(this.#path, { append: true, create: true, mode: 0o600 });
    const piece = new Uint8Array(RESERVE_STEP_BYTES);
    for (let left = bytes; left > 0;) {
      left -= file.writeSync(crypto.getRandomValues(piece).subarray(0, left));
    }
  }

  /** Creates the empty files that are missing. The highest number is released first. */
  addInodes(): void {
    if (sizeOf(`${this.#folder}/${RESERVE_FILES}`) !== undefined) return;
    for (let number = 1; number <= RESERVE_FILES; number++) {
      Deno.writeTextFileSync(`${this.#folder}/${number}`, "", { mode: 0o600 });
    }
  }

  /**
   * Frees space if `error` is for lack of it, and else throws that. A retry must follow at once,
   * before a program takes the space.
   *
   * @param attempt how often this write has failed before.
   */
  release(error: unknown, use: keyof typeof KEPT, bytes: number, attempt: number): void {
    if (!isDiskFull(error) || attempt >= RELEASE_ATTEMPTS) throw error;
    const space = diskSpace(this.#data);
    const lacksInodes = space !== undefined && space.inodes > 0 && space.freeInodes < START_FILES;
    const size = this.bytes ?? 0;
    const left = Math.max(size - bytes, KEPT[use] * reserveSizes(space?.bytes ?? Infinity).wal);
    const hasInode = lacksInodes && (use === "file" || use === "start") &&
      this.#releaseInode(use === "start" ? 0 : START_FILES);
    if (left < size) Deno.truncateSync(this.#path, left);
    else if (!hasInode) throw error;
  }

  #releaseInode(kept: number): boolean {
    for (let number = RESERVE_FILES; number > kept; number--) {
      if (sizeOf(`${this.#folder}/${number}`) === undefined) continue;
      Deno.removeSync(`${this.#folder}/${number}`);
      return true;
    }
    return false;
  }

  /** Runs a repeatable write that a start needs, releasing space for it if the disk is full. */
  forStart<Result>(write: () => Result): Result {
    for (let attempt = 0;; attempt++) {
      try {
        return write();
      } catch (error) {
        const bytes = RESERVE_STEP_BYTES * Math.round((START_RELEASE_PERCENT / 100) ** attempt);
        this.release(error, "start", bytes, attempt);
      }
    }
  }
}

/** See `FileSystem.withReserve`. */
export function withReserve(files: FileSystem, data: string): FileSystem {
  const ballast = new Ballast(data);
  const retried = async (write: () => Promise<void>, undo?: () => Promise<void>) => {
    for (let attempt = 0;; attempt++) {
      try {
        return await write();
      } catch (error) {
        if (isDiskFull(error)) await undo?.();
        ballast.release(error, "file", RESERVE_STEP_BYTES, attempt);
      }
    }
  };
  return {
    ...files,
    create(path, mode, contents, options) {
      const create = () => files.create(path, mode, contents, options);
      return Array.isArray(contents) ? retried(create, () => files.remove(path)) : create();
    },
    createDirectory: (path, mode) => retried(() => files.createDirectory(path, mode)),
    rename: (from, to) => retried(() => files.rename(from, to)),
  };
}
