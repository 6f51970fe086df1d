import type { Processes } from "./processes.ts";

/** What a path names. A symbolic link is not followed. */
export interface FileInfo {
  /** `other` is a socket, a pipe or a device. */
  readonly kind: "file" | "directory" | "link" | "other";
  /** Its size in bytes. */
  readonly size: number;
  /** Its permission bits, with setuid, setgid and sticky. */
  readonly mode: number;
  /** Its user id, where files have one. */
  readonly owner?: number | undefined;
  /** Its inode number; 0 if unknown. */
  readonly inode: number;
  /** When its contents were written, in Unix milliseconds. Programs can set this. */
  readonly modifiedAt: number;
  /** When it last changed in any way. Programs cannot set this. */
  readonly changedAt: number;
}

/** The capacity of a file system. */
export interface DiskSpace {
  /** Its size; 0 for some virtual ones. */
  readonly bytes: number;
  /** What users other than root may still write. */
  readonly freeBytes: number;
  /** How many files it can hold; 0 without a fixed limit. */
  readonly inodes: number;
  /** How many more. */
  readonly freeInodes: number;
}

/** Trees of files. Errors are the operating system's: see `diskMessageOf`. */
export interface FileSystem {
  /** The absolute path of a directory that exists; `NOT_PERMITTED` names a missing permission. */
  resolve(directory: string, access: "read" | "write"): string;
  /** `undefined` if nothing is there. It is synchronous, because that is ten times as fast. */
  info(path: string): FileInfo | undefined;
  /** The names in a directory; none if it does not exist. `mayBlock` is as for `read`. */
  list(directory: string, options?: { readonly mayBlock?: boolean }): Promise<string[]>;
  /**
   * A file's contents, in pieces that are each valid only until the next is asked for. It ends
   * early once it has yielded more than `limit` bytes. With `mayBlock`, a small file takes a fifth
   * of the time.
   */
  read(
    path: string,
    limit: number,
    options?: { readonly mayBlock?: boolean },
  ): AsyncIterable<Uint8Array>;
  /** A file's contents at once. It throws if they are longer than `limitBytes`. */
  readWhole(path: string, limitBytes: number): Uint8Array;
  /** Reads from `position` into a buffer, and returns the bytes read: 0 if the file is gone. */
  readAt(path: string, position: number, into: Uint8Array): Promise<number>;
  /** Writes at `position`, in a thread. Position 0 creates the file, for its owner alone. */
  writeAt(path: string, position: number, bytes: Uint8Array, isSynced: boolean): Promise<void>;
  /** A symbolic link's target. */
  readLink(path: string): string;
  /**
   * Creates a new file, and makes its contents durable: with `isDeferred`, perhaps only at the next
   * `flush`. A piece may be reused once written.
   */
  create(
    path: string,
    mode: number,
    contents: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
    options?: { readonly isDeferred?: boolean },
  ): Promise<void>;
  /**
   * Makes deferred files on a directory's file system durable. It may wait for others' too, and
   * with `isWhole`, which needs Linux, it does.
   */
  flush(directory: string, options?: { readonly isWhole?: boolean }): Promise<void>;
  /**
   * Starts a faster way to work on hundreds of small files at once. It resolves to `undefined`
   * where there is none, or where no file can be deferred.
   */
  inBulk?(): Promise<BulkFiles | undefined>;
  /** Creates a directory that must not exist yet. */
  createDirectory(path: string, mode: number): Promise<void>;
  /** Creates a symbolic link. */
  createLink(path: string, target: string): Promise<void>;
  /** Gives the file `existing` another name. Not every file system can. */
  createHardLink?(path: string, existing: string): Promise<void>;
  /** Sets permission bits. */
  setMode(path: string, mode: number): Promise<void>;
  /** Renames atomically, replacing a file. */
  rename(from: string, to: string): Promise<void>;
  /** Removes a file or a whole directory, if it exists. */
  remove(path: string): Promise<void>;
  /**
   * Makes a directory's creations, renames and deletions durable, or else a deferred file: with
   * `isDeferred`, perhaps only at the next `flush`.
   */
  syncDirectory(path: string, options?: { readonly isDeferred?: boolean }): Promise<void>;
  /** The size and free space of a directory's disk, if they can be measured. */
  space?(directory: string): DiskSpace | undefined;
  /** The free bytes beyond those reserved for a node's database, if they can be measured. */
  room(directory: string): number | undefined;
  /** The free inodes beyond those left for the node and volumes, if the disk has a limit. */
  inodeRoom?(directory: string): number | undefined;
  /** These files for a node's small records: on a full disk, they use its directory's reserve. */
  withReserve?(data: string): FileSystem;
  /**
   * Reports the paths that may have changed in a directory, but not below it, or `undefined` if
   * reports were lost. The returned function stops it. Until that has resolved, a new watch of the
   * path or the directory may get no reports.
   */
  watch?(directory: string, changed: (path: string | undefined) => void): () => Promise<void>;
  /**
   * These files for a node with `--isolate`: they have `confinedTo`, and `remove` is safe while a
   * program writes beneath its path. Absent if no real program can reach the files.
   *
   * If the node has a pool of user ids, `list`, `rename`, `setMode`, `remove` and `syncDirectory`
   * also work on a directory that one of those ids owns. Its entries need `confinedTo`.
   */
  forIsolation?(processes: Processes): FileSystem;
  /** Operations in a directory that isolated programs can write, but not replace. */
  confinedTo?(directory: string): ConfinedFiles;
}

/** Operations that hold each file whole in memory. Dispose of them only once all have ended. */
export interface BulkFiles extends Pick<FileSystem, "rename">, Disposable {
  /** Creates a new file, which is deferred. */
  create(path: string, mode: number, contents: AsyncIterable<Uint8Array>): Promise<void>;
  /** Likewise from another file. It fails unless one read of that gives the expected bytes. */
  copy(path: string, mode: number, source: FileSource): Promise<void>;
}

/** A file, and what it should hold. */
export interface FileSource {
  /** Where it is. */
  readonly path: string;
  /** Its size in bytes. */
  readonly size: number;
  /** The hash of its contents, in hex. */
  readonly sha256: string;
}

/** The operations on single entries of a directory. */
export type EntryOperations = Pick<
  FileSystem,
  | "info"
  | "readLink"
  | "readAt"
  | "create"
  | "createDirectory"
  | "createLink"
  | "rename"
  | "remove"
  | "syncDirectory"
>;

/** What a walk needs of a tree of files. */
export type FileTree = Pick<FileSystem, "info" | "list">;

/**
 * Operations that no link can lead out of one directory. Each change takes about 20 ms. `readAt` is
 * only for the directory's own entries, and `info` and `readLink` are only hints. All but those
 * two also work on files that the node's pool of user ids owns.
 */
export interface ConfinedFiles extends EntryOperations {
  /** Copies a relative path into another directory. Links stay links. */
  copy(path: string, to: string): Promise<void>;
  /** Reads the directory and its shallowest entries, `limit` in all. It throws if it cannot. */
  snapshot(limit: number): Promise<FileTree>;
  /** The directory's path without links. */
  realPath(): Promise<string>;
}
