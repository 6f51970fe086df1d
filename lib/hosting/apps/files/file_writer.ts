import type { Clock, FileSystem } from "../../../base/core/mod.ts";
import {
  BATCH_FROM_FILES,
  FILE_OVERHEAD_BYTES,
  FLUSH_BYTES,
  ROOM_CHECK_BYTES,
  SLOW_FLUSH_MS,
} from "./limits.ts";
import { FileTasks } from "./pacing.ts";

/** A member's disk, which all its applications share. */
export interface Disk {
  /** The file operations. */
  readonly files: FileSystem;
  /** The node's clock. */
  readonly clock: Clock;
  /** The member's name, for error messages. */
  readonly member: string;
  /** An unused path in a directory that is emptied at startup. */
  temporary(): string;
  /** Throws `NO_SPACE` unless that many bytes fit beside the database's reserve. */
  checkRoom(bytes: number): void;
  /** Removes a temporary path. A failure is only a warning: the next start tries again. */
  discard(path: string): Promise<void>;
}

/**
 * Writes files durably. Many are flushed in batches: a sync for each would keep the disk, which the
 * node's log needs too, busy for minutes.
 */
export class FileWriter implements AsyncDisposable {
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #tasks: FileTasks;
  #isBatching: boolean;
  /** The files since the last flush, each with the name that it gets once it is durable. */
  readonly #written: (readonly [path: string, name: string | undefined])[] = [];
  #unflushedBytes = 0;
  #uncheckedBytes = 0;

  /** Expects `count` files, on the file system of `directory`. */
  constructor(disk: Disk, directory: string, count: number) {
    this.#disk = disk;
    this.#directory = directory;
    this.#tasks = new FileTasks(disk.clock);
    this.#isBatching = count >= BATCH_FROM_FILES;
  }

  /**
   * Starts to write a file, once few others are in progress. It throws if one of them failed.
   *
   * @param options.name where the file is moved to once it is durable.
   * @param options.onFailure told if it fails, which may be before its contents are asked for.
   */
  async add(
    path: string,
    mode: number,
    contents: AsyncIterable<Uint8Array>,
    { name, onFailure }: { name?: string; onFailure?: (error: unknown) => void } = {},
  ): Promise<void> {
    const { files } = this.#disk;
    if (this.#unflushedBytes >= FLUSH_BYTES) await this.finish();
    await this.#tasks.add(async () => {
      try {
        await files.create(path, mode, this.#counted(contents), { isDeferred: this.#isBatching });
        this.#written.push([path, name]);
      } catch (error) {
        onFailure?.(error);
        await files.remove(path);
        throw error;
      }
    });
  }

  /** Passes bytes on while they fit on the disk, which other programs may be filling too. */
  async *#counted(contents: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    this.#count(FILE_OVERHEAD_BYTES);
    for await (const piece of contents) {
      this.#count(piece.length);
      yield piece;
    }
  }

  #count(bytes: number): void {
    this.#unflushedBytes += bytes;
    if ((this.#uncheckedBytes += bytes) < ROOM_CHECK_BYTES) return;
    this.#uncheckedBytes = 0;
    this.#disk.checkRoom(bytes);
  }

  /** Waits until the files so far are written, though perhaps not durable. */
  settle(): Promise<void> {
    return this.#tasks.finish();
  }

  /** Makes the files so far durable, and gives them their names. */
  async finish(): Promise<void> {
    await this.settle();
    await this.#flush();
  }

  async #flush(): Promise<void> {
    const { files } = this.#disk;
    const written = this.#written.splice(0);
    this.#unflushedBytes = 0;
    try {
      if (this.#isBatching && written.length > 0 && !await this.#flushInTime()) {
        this.#isBatching = false;
        for (const [path] of written) await this.#tasks.add(() => files.syncDirectory(path));
        await this.settle();
      }
      for (const [path, name] of written) if (name !== undefined) await files.rename(path, name);
    } catch (error) {
      for (const [path] of written) await files.remove(path);
      throw error;
    }
  }

  /** A flush waits for other programs' writes too, possibly until the sender has given up. */
  #flushInTime(): Promise<boolean> {
    const { files, clock } = this.#disk;
    return new Promise((resolve, reject) => {
      const timer = clock.setTimer(SLOW_FLUSH_MS, () => resolve(false));
      files.flush(this.#directory).finally(() => timer.cancel()).then(() => resolve(true), reject);
    });
  }

  /** After a failure, it keeps the files that are whole, so that a transfer can resume. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#tasks[Symbol.asyncDispose]();
    await this.#flush().catch(() => {});
  }
}
