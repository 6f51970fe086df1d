import type { FileSystem, Millis } from "../../../base/core/mod.ts";
import { LOG_FILE_BYTES, LOG_FILES, LOG_SYNC_BYTES } from "../limits.ts";
import type { LogRetention } from "../retention.ts";
import type { Chunk } from "./line_buffer.ts";
import type { Extent } from "./scan.ts";

/** A file holds at most this share of the size and of the age, since it is deleted whole. */
const SHARE = 1 / 8;
/** A file's time comes from a coarser clock than its lines'. */
const FILE_TIME_SLACK_MS = 2_000;
/** The position and the time of its first line. */
const FILE_NAME = /^(\d{16})-(\d{1,15})\.log$/;

interface LogFile extends Extent {
  readonly path: string;
  size: number;
  lastAt: Millis;
}

/** One application's files. Only one of `write` and `trim` may run at a time. */
export class LogFiles {
  /** Oldest first. */
  readonly files: LogFile[] = [];
  /** The position up to which lines were deleted since the node started. */
  deletedTo = 0;
  readonly #disk: FileSystem;
  readonly #directory: string;
  readonly #retention: LogRetention;
  /** Never a file from before this start, whose last line may be torn. */
  #current: LogFile | undefined;
  #unsynced = 0;

  constructor(disk: FileSystem, directory: string, retention: LogRetention) {
    this.#disk = disk;
    this.#directory = directory;
    this.#retention = retention;
  }

  /** Finds the files of earlier starts, without reading them. */
  async load(): Promise<void> {
    for (const name of (await this.#disk.list(this.#directory)).sort()) {
      const [, start, firstAt] = FILE_NAME.exec(name) ?? [];
      const info = start === undefined ? undefined : this.#disk.info(`${this.#directory}/${name}`);
      if (info?.kind !== "file") continue;
      const file = this.#fileAt(Number(start), Number(firstAt));
      file.size = info.size;
      file.lastAt = Math.max(file.firstAt, info.modifiedAt) + FILE_TIME_SLACK_MS;
      // A write that failed halfway may have left more than was accounted for.
      const previous = this.files.at(-1);
      if (previous) previous.size = Math.min(previous.size, file.start - previous.start);
      this.files.push(file);
    }
  }

  /** Stores a chunk. It may be repeated after an error. */
  async write(chunk: Chunk, isLast: boolean): Promise<void> {
    let file = this.#current;
    if (file === undefined || !this.#continues(file, chunk)) {
      const parent = this.#directory.slice(0, this.#directory.lastIndexOf("/"));
      for (const path of [parent, this.#directory]) {
        // If it cannot be created, the write says why.
        await this.#disk.createDirectory(path, 0o700).catch(() => {});
      }
      file = this.#fileAt(chunk.start, chunk.firstAt);
    }
    const isSynced = isLast || (this.#unsynced += chunk.size) >= LOG_SYNC_BYTES;
    try {
      await this.#disk.writeAt(file.path, file.size, chunk.bytes, isSynced);
    } catch (error) {
      if (file.size === 0) await this.#disk.remove(file.path).catch(() => {});
      throw error;
    }
    if (isSynced) this.#unsynced = 0;
    if (file.size === 0) this.files.push(this.#current = file);
    file.size += chunk.size;
    file.lastAt = chunk.lastAt;
  }

  /** Deletes the oldest files while they are too old, or leave no room for `bytes` more. */
  async trim(now: Millis, bytes = 0): Promise<void> {
    let excess = this.files.reduce((sum, { size }) => sum + size, bytes - this.#retention.bytes);
    for (let oldest = this.files[0]; oldest !== undefined; oldest = this.files[0]) {
      const isOld = oldest.lastAt < now - this.#retention.ageMs;
      if (!isOld && excess <= 0 && this.files.length < LOG_FILES) return;
      this.deletedTo = oldest.start + oldest.size;
      await this.#disk.remove(oldest.path);
      this.files.shift();
      excess -= oldest.size;
      if (oldest === this.#current) this.#current = undefined;
      if (this.files.length > 0 || (await this.#disk.list(this.#directory)).length > 0) continue;
      await this.#disk.remove(this.#directory);
    }
  }

  #continues(file: LogFile, chunk: Chunk): boolean {
    const { bytes, ageMs } = this.#retention;
    return !chunk.isLoss && chunk.start === file.start + file.size &&
      file.size + chunk.size <= Math.min(LOG_FILE_BYTES, bytes * SHARE) &&
      chunk.firstAt >= file.lastAt && chunk.lastAt - file.firstAt <= ageMs * SHARE &&
      // The operator may have deleted or emptied it to make room.
      (this.#disk.info(file.path)?.size ?? 0) >= file.size;
  }

  #fileAt(start: number, firstAt: Millis): LogFile {
    const path = `${this.#directory}/${String(start).padStart(16, "0")}-${firstAt}.log`;
    const read = (offset: number, into: Uint8Array) => this.#disk.readAt(path, offset, into);
    return { path, start, size: 0, firstAt, lastAt: firstAt, read };
  }
}
