import type { BulkFiles, Clock, FileSource, FileSystem } from "../../../base/core/mod.ts";
import {
  BATCH_FROM_FILES,
  BULK_FILES,
  BULK_FROM_FILES,
  FILE_OVERHEAD_BYTES,
  FLUSH_BYTES,
  ONE_READ_BYTES,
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

/** A file to write. */
export interface NewFile {
  readonly path: string;
  readonly mode: number;
  /** The most bytes that it has. */
  readonly size: number;
  readonly contents: AsyncIterable<Uint8Array>;
  /** A file with the same contents, which may be copied instead. */
  readonly source?: FileSource;
  /** Where it is moved to once it is durable. */
  readonly name?: string;
  /** Told if it fails, which may be before its contents are asked for. */
  readonly onFailure?: (error: unknown) => void;
}

/** A file or directory that has been written since the last flush. */
interface Written {
  readonly path: string;
  readonly name?: string | undefined;
  readonly isDeferred: boolean;
}

/**
 * Writes files durably. Many are flushed in batches: a sync for each would keep the disk, which the
 * node's log needs too, busy for minutes.
 */
export class FileWriter implements AsyncDisposable {
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #tasks: FileTasks;
  readonly #bulk: Promise<BulkFiles | undefined> | undefined;
  #isBatching: boolean;
  readonly #written: Written[] = [];
  /** The latest flush. The files for the next one are written meanwhile. */
  #flushed: Promise<void> = Promise.resolve();
  #unflushedBytes = 0;
  #uncheckedBytes = 0;

  /** Expects `count` files, on the file system of `directory`. */
  constructor(disk: Disk, directory: string, count: number) {
    this.#disk = disk;
    this.#directory = directory;
    this.#tasks = new FileTasks(disk.clock);
    this.#isBatching = count >= BATCH_FROM_FILES;
    this.#bulk = count >= BULK_FROM_FILES ? disk.files.inBulk?.() : undefined;
  }

  /** Starts to write a file, once few others are in progress. It throws if one of them failed. */
  async add(file: NewFile): Promise<void> {
    const { path, name } = file;
    if (this.#unflushedBytes >= FLUSH_BYTES) {
      await this.#flushed;
      this.#flush().catch(() => {});
    }
    const isDeferred = this.#isBatching;
    const bulk = isDeferred && file.size <= ONE_READ_BYTES ? await this.#bulk : undefined;
    await this.#tasks.add(async () => {
      try {
        await (bulk ? this.#createInBulk(bulk, file) : this.#create(file, isDeferred));
        this.#written.push({ path, name, isDeferred });
      } catch (error) {
        file.onFailure?.(error);
        await this.#disk.files.remove(path);
        throw error;
      }
    }, bulk && BULK_FILES);
  }

  #create({ path, mode, contents }: NewFile, isDeferred: boolean): Promise<void> {
    return this.#disk.files.create(path, mode, this.#counted(contents), { isDeferred });
  }

  #createInBulk(bulk: BulkFiles, file: NewFile): Promise<void> {
    const { path, mode, size, source, contents } = file;
    this.#count(FILE_OVERHEAD_BYTES + size);
    if (source === undefined) return bulk.create(path, mode, contents);
    // Reading `contents` tells a lost or corrupt source from other faults, and deals with it.
    return bulk.copy(path, mode, source).catch((error) => {
      if (this.#disk.files.info(path) !== undefined) throw error;
      return this.#create(file, true);
    });
  }

  /** Has `finish` make these directories durable too, with the files so far in them. */
  async addDirectories(paths: Iterable<string>): Promise<void> {
    await this.settle();
    const isDeferred = this.#isBatching;
    for (const path of paths) {
      await this.#tasks.add(async () => {
        await this.#disk.files.syncDirectory(path, { isDeferred });
        this.#written.push({ path, isDeferred });
      });
    }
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

  /** Once one has failed, all later ones do: the error may have been about their files. */
  #flush(): Promise<void> {
    const written = this.#written.splice(0);
    this.#unflushedBytes = 0;
    return this.#flushed = this.#flushed.then(() => this.#commit(written)).catch(async (error) => {
      for (const { path } of written) await this.#disk.files.remove(path);
      throw error;
    });
  }

  async #commit(written: readonly Written[]): Promise<void> {
    const { files, clock } = this.#disk;
    await using tasks = new FileTasks(clock);
    const deferred = written.filter(({ isDeferred }) => isDeferred);
    if (this.#isBatching && deferred.length > 0) this.#isBatching = await this.#flushInTime();
    if (!this.#isBatching) {
      for (const { path } of deferred) await tasks.add(() => files.syncDirectory(path));
      await tasks.finish();
    }
    const bulk = await this.#bulk;
    for (const { path, name } of written) {
      if (name === undefined) continue;
      await tasks.add(() => (bulk ?? files).rename(path, name), bulk && BULK_FILES);
    }
    await tasks.finish();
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
    (await this.#bulk)?.[Symbol.dispose]();
  }
}
