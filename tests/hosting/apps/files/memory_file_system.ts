import { Buffer } from "node:buffer";
import type { Clock, FileInfo, FileSystem } from "../../../../lib/base/core/mod.ts";

interface Inode {
  readonly kind: FileInfo["kind"];
  readonly at: number;
  readonly contents: Uint8Array;
  mode: number;
}

/**
 * Files in memory, for `Ports.loadFileSystem` in the simulator. Keep the object across a simulated
 * restart, like a disk. A directory that `resolve` is given exists from then on.
 */
export class MemoryFileSystem implements FileSystem {
  /** Everything, by absolute path. */
  readonly inodes: Map<string, Inode> = new Map();
  /** What `room` reports: set it to 0 for a full disk. */
  freeBytes = Infinity;
  /** The start of the paths that can no longer be created or renamed. */
  readOnly: string | undefined;
  readonly #clock: Pick<Clock, "wallTime">;

  constructor(clock: Pick<Clock, "wallTime">) {
    this.#clock = clock;
  }

  /** Writes a text file and its directories, as a user would. */
  put(path: string, text: string): void {
    for (const { index } of path.matchAll(/(?<=.)\//g)) this.resolve(path.slice(0, index));
    this.#set(path, "file", 0o644, Buffer.from(text));
  }

  /** A file's text, if it exists. */
  text(path: string): string | undefined {
    const inode = this.inodes.get(path);
    return inode && Buffer.from(inode.contents).toString();
  }

  resolve(directory: string): string {
    if (!this.inodes.has(directory)) this.#set(directory, "directory", 0o755);
    return directory;
  }

  info(path: string): FileInfo | undefined {
    const inode = this.inodes.get(path);
    if (inode === undefined) return undefined;
    const { kind, mode, at, contents } = inode;
    return { kind, mode, size: contents.length, inode: 0, modifiedAt: at, changedAt: at };
  }

  list(directory: string): Promise<string[]> {
    const prefix = directory.replace(/\/?$/, "/");
    const paths = [...this.inodes.keys()].filter((path) => path.startsWith(prefix));
    const names = paths.map((path) => path.slice(prefix.length));
    return Promise.resolve(names.filter((name) => !name.includes("/")));
  }

  async *read(path: string): AsyncGenerator<Uint8Array> {
    const { contents } = this.#get(path);
    if (contents.length > 0) yield contents;
  }

  readWhole(path: string): Uint8Array {
    return this.#get(path).contents;
  }

  readAt(path: string, position: number, into: Uint8Array): Promise<number> {
    const part = this.inodes.get(path)?.contents.subarray(position, position + into.length) ?? [];
    into.set(part);
    return Promise.resolve(part.length);
  }

  writeAt(path: string, position: number, bytes: Uint8Array): Promise<void> {
    return Promise.try(() => {
      const { contents } = this.#get(position === 0 ? parentOf(path) : path);
      this.#set(path, "file", 0o600, Buffer.concat([contents.subarray(0, position), bytes]));
    });
  }

  readLink(path: string): string {
    return Buffer.from(this.#get(path).contents).toString();
  }

  async create(
    path: string,
    mode: number,
    contents: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  ): Promise<void> {
    const pieces = await Array.fromAsync(contents, (piece) => new Uint8Array(piece));
    await this.#add(path, "file", mode, Buffer.concat(pieces));
  }

  createDirectory(path: string, mode: number): Promise<void> {
    return this.#add(path, "directory", mode);
  }

  createLink(path: string, target: string): Promise<void> {
    return this.#add(path, "link", 0o777, Buffer.from(target));
  }

  setMode(path: string, mode: number): Promise<void> {
    return Promise.try(() => void (this.#get(path).mode = mode));
  }

  rename(from: string, to: string): Promise<void> {
    return Promise.try(() => {
      this.#checkWritable(from);
      this.#get(from);
      this.#get(parentOf(to));
      for (const [path, inode] of this.#take(from)) {
        this.inodes.set(to + path.slice(from.length), inode);
      }
    });
  }

  remove(path: string): Promise<void> {
    this.#take(path);
    return Promise.resolve();
  }

  syncDirectory(path: string): Promise<void> {
    return Promise.try(() => void this.#get(path));
  }

  flush(directory: string): Promise<void> {
    return this.syncDirectory(directory);
  }

  room(): number {
    return this.freeBytes;
  }

  #checkWritable(path: string): void {
    if (this.readOnly === undefined || !path.startsWith(this.readOnly)) return;
    throw Object.assign(new Error(`Read-only file system: ${path}`), { code: "EROFS" });
  }

  #take(top: string): [string, Inode][] {
    const tree = [...this.inodes].filter(([path]) => path === top || path.startsWith(`${top}/`));
    for (const [path] of tree) this.inodes.delete(path);
    return tree;
  }

  #get(path: string): Inode {
    const inode = this.inodes.get(path);
    if (inode !== undefined) return inode;
    throw Object.assign(new Error(`No such file: ${path}`), { code: "ENOENT" });
  }

  #add(path: string, kind: Inode["kind"], mode: number, contents?: Uint8Array): Promise<void> {
    return Promise.try(() => {
      this.#checkWritable(path);
      this.#get(parentOf(path));
      if (this.inodes.has(path)) throw new Error(`File exists: ${path}`);
      this.#set(path, kind, mode, contents);
    });
  }

  #set(path: string, kind: Inode["kind"], mode: number, contents?: Uint8Array): void {
    const at = this.#clock.wallTime();
    this.inodes.set(path, { kind, mode, at, contents: contents ?? new Uint8Array() });
  }
}

function parentOf(path: string): string {
  return path.slice(0, path.lastIndexOf("/"));
}
