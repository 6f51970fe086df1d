/**
 * File operations for backing up a volume while programs write to it, so any file may vanish at any
 * time. The volume is `data/` in the working directory, and copies go to `copies/files/`.
 */
import { Buffer } from "node:buffer";
import { dirname } from "node:path";
import { COPY_BYTES, HOLE_BYTES } from "./limits.ts";

/** A name in a directory of the volume. */
export interface Entry {
  /** Relative to `data`. */
  readonly path: string;
  /** Absent if it has just vanished, or its name is not UTF-8. */
  readonly info: Deno.FileInfo | undefined;
}

/** The entries of one directory. The volume's root is `.`. */
export function entriesIn(directory: string): Entry[] {
  const listed = ifExists(() => [...Deno.readDirSync(`data/${directory}`)]) ?? [];
  return [...new Set(listed.map(({ name }) => name))].map((name) => {
    const path = directory === "." ? name : `${directory}/${name}`;
    return { path, info: statOf(`data/${path}`) };
  });
}

/** All entries of the volume, each directory before its contents. */
export function* walk(): Generator<Entry> {
  yield { path: ".", info: statOf("data") };
  const pending = ["."];
  while (pending.length > 0) {
    for (const entry of entriesIn(pending.pop() as string)) {
      yield entry;
      if (entry.info?.isDirectory) pending.push(entry.path);
    }
  }
}

/** Whether a name is not UTF-8. The runtime cannot open such a file, but restic can. */
export function isUndecodable({ path, info }: Entry): boolean {
  return info === undefined && path.includes("\ufffd");
}

/** Whether a path is one of `roots`, or below one. */
export function isWithin(path: string, roots: ReadonlySet<string>): boolean {
  return roots.has(path) || (path.includes("/") && isWithin(dirname(path), roots));
}

/**
 * A string that changes when a file is written or replaced. `ctime` alone would not do, since Deno
 * truncates it to seconds.
 */
export function versionOf(info: Deno.FileInfo | undefined): string {
  return info ? `${info.ino} ${info.size} ${info.mtime?.getTime()} ${info.ctime?.getTime()}` : "";
}

/** A key that is the same for all hard links to a file. */
export function inodeOf({ dev, ino }: Deno.FileInfo): string {
  return `${dev} ${ino}`;
}

/** The size of a file without its holes: the ranges of a sparse file that take no disk space. */
export function usedBytes({ size, blocks }: Deno.FileInfo): number {
  const allocated = (blocks ?? Infinity) * 512;
  return size - allocated >= HOLE_BYTES ? allocated : size;
}

/** Where the copy of a path is. */
export function copyOf(path: string): string {
  return `copies/files/${path}`;
}

/** Deletes the copy of a path, if there is one. */
export function removeCopy(path: string): void {
  ifExists(() => Deno.removeSync(copyOf(path), { recursive: true }));
}

/** Creates the parent directories of a copy, deletes any old copy, and returns its path. */
export function prepareCopy(path: string): string {
  Deno.mkdirSync(dirname(copyOf(path)), { recursive: true });
  removeCopy(path);
  return copyOf(path);
}

/**
 * Copies a file with its holes and attributes. Stops early once `isWanted` returns false.
 *
 * `Deno.copyFile` cannot be used, because it opens and closes the source before it copies. Closing
 * any descriptor of a file releases the process's POSIX locks on it, and `sqlite.ts` must hold its
 * lock throughout the copy.
 */
export function copyFile(path: string, isWanted: () => boolean = () => true): void {
  using source = Deno.openSync(`data/${path}`);
  using target = Deno.createSync(prepareCopy(path));
  const info = source.statSync();
  const hole = usedBytes(info) < info.size ? Buffer.alloc(info.blksize ?? HOLE_BYTES) : undefined;
  let size = 0;
  for (const chunk of chunksOf(source, info.size)) {
    if (!isWanted()) return;
    const step = hole?.length ?? chunk.length;
    for (let at = 0; at < chunk.length; at += step) {
      const block = chunk.subarray(at, at + step);
      if (hole?.equals(block)) target.seekSync(step, Deno.SeekMode.Current);
      else writeAll(target, block);
    }
    size += chunk.length;
  }
  if (hole) target.truncateSync(size);
  keepAttributes(info, copyOf(path));
}

/** Reads up to `size` bytes. The chunks share a buffer, so each is valid only until the next. */
export function* chunksOf(file: Deno.FsFile, size: number): Generator<Uint8Array, undefined> {
  const buffer = new Uint8Array(Math.min(size, COPY_BYTES));
  for (let left = size; left > 0;) {
    const bytes = file.readSync(buffer.subarray(0, left));
    if (bytes === null) return;
    yield buffer.subarray(0, bytes);
    left -= bytes;
  }
}

function writeAll(file: Deno.FsFile, bytes: Uint8Array): void {
  for (let at = 0; at < bytes.length;) at += file.writeSync(bytes.subarray(at));
}

/** Gives a file this owner, mode and time. A change of owner clears setuid, so it comes first. */
export function keepAttributes(info: Deno.FileInfo, path: string): void {
  const { mode, mtime } = info;
  keepOwner(info, path);
  if (mtime && !Number.isNaN(mtime.getTime())) Deno.utimeSync(path, mtime, mtime);
  Deno.chmodSync(path, Number(mode) & 0o7777);
}

/** Gives a file this owner and group. */
export function keepOwner({ uid, gid }: Deno.FileInfo, path: string): void {
  try {
    Deno.chownSync(path, uid, gid);
  } catch {
    // Only the host's root and the user pool's root may change owners. For anybody else, all of a
    // volume's files have one owner, so the error is harmless.
  }
}

/** The first bytes of a regular file, as Latin-1; empty for anything else. */
export function headerOf(path: string, bytes: number): string {
  if (!statOf(path)?.isFile) return "";
  using file = ifExists(() => Deno.openSync(path));
  return file ? String.fromCharCode(...chunksOf(file, bytes).next().value ?? []) : "";
}

/** A file's metadata, or `undefined` if it does not exist. Symbolic links are not followed. */
export function statOf(path: string): Deno.FileInfo | undefined {
  return ifExists(() => Deno.lstatSync(path));
}

/** A JSON array of paths; empty if there is no such file. */
export function readPaths(file: string): string[] {
  return JSON.parse(ifExists(() => Deno.readTextFileSync(file)) ?? "[]");
}

/**
 * Runs a file operation. Returns `undefined` if the path leads to no file, as when a program has
 * deleted or replaced it since it was listed.
 */
export function ifExists<Value>(act: () => Value): Value | undefined {
  try {
    return act();
  } catch (error) {
    const { code = "" } = error as { code?: string };
    if (["ENOENT", "ENOTDIR", "ENAMETOOLONG", "ELOOP"].includes(code)) return undefined;
    throw error;
  }
}

/** Whether a path of the volume is a directory, with no symbolic link on the way to it. */
export function isRealDirectory(path: string): boolean {
  if (path !== "." && !isRealDirectory(dirname(path))) return false;
  return statOf(path === "." ? "data" : `data/${path}`)?.isDirectory ?? false;
}
