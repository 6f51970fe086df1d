/** File operations for a volume that programs write to, so that any file may vanish at any time. */
import { lchownSync, lutimesSync } from "node:fs";
import { COMPARED_BLOCK_BYTES, CTIME_SETTLE_MS, HOLE_BYTES } from "./limits.ts";

/** A name in a directory. */
export interface Entry {
  /** Relative to the root of the tree, which is `.`. */
  readonly path: string;
  /** Absent if it has just vanished, or its name is not UTF-8, which only restic can open. */
  readonly info: Deno.FileInfo | undefined;
}

/** What is known when a read of files begins. */
export interface ReadStart {
  /** The time, in Unix milliseconds. */
  readonly since: number;
  /** The inode numbers of the files that were mapped writable just after that. */
  readonly mapped: readonly string[];
}

/**
 * Returns a test for whether a file is *settled*: any write during or after the read changes its
 * `versionOf`. One with a recent ctime is not, nor is a mapped one, since only the first write to a
 * mapped page sets the ctime. A ctime in the future is from before the clock was set back.
 */
export function settledTest({ since, mapped }: ReadStart): (info: Deno.FileInfo) => boolean {
  const inodes = new Set(mapped.map(Number));
  return ({ ino, ctime }) =>
    !inodes.has(Number(ino)) &&
    (Number(ctime) + CTIME_SETTLE_MS <= since || Number(ctime) > Date.now() + CTIME_SETTLE_MS);
}

/** A string that changes when a settled file is written or replaced. */
export function versionOf({ ino, size, mtime, ctime }: Deno.FileInfo): string {
  return `${ino} ${size} ${Number(mtime)} ${Number(ctime)}`;
}

/** The path of a name in a directory. */
export function childOf(directory: string, name: string): string {
  return directory === "." ? name : `${directory}/${name}`;
}

/** The names and types in a directory. */
export function namesIn(directory: string): Deno.DirEntry[] {
  return ifExists(() => [...Deno.readDirSync(directory)]) ?? [];
}

/** The entries of one directory of a tree. */
export function entriesIn(root: string, directory: string): Entry[] {
  return namesIn(`${root}/${directory}`).map(({ name }) => {
    const path = childOf(directory, name);
    return { path, info: statOf(`${root}/${path}`) };
  });
}

/** Whether a path may stand for one that is not UTF-8. */
export function isUndecodable(path: string): boolean {
  return path.includes("\ufffd");
}

/** A symbolic link's target, or `undefined` if it is no longer one. See also `isUndecodable`. */
export function targetOf(link: string): string | undefined {
  try {
    return Deno.readLinkSync(link);
  } catch (error) {
    return error instanceof Deno.errors.InvalidData ? "\ufffd" : undefined;
  }
}

/** A key that is the same for all hard links to a file. */
export function inodeOf({ dev, ino }: Deno.FileInfo): string {
  return `${dev}-${ino}`;
}

/** The size of a file without its holes: the ranges of a sparse file that take no disk space. */
export function usedBytes({ size, blocks }: Deno.FileInfo): number {
  const allocated = (blocks ?? Infinity) * 512;
  return size - allocated >= HOLE_BYTES ? allocated : size;
}

/** Gives a file this owner, time and mode. A change of owner clears setuid, so it comes first. */
export function keepAttributes(info: Deno.FileInfo, path: string): void {
  const { mode, mtime } = info;
  keepOwner(info, path);
  if (mtime && !Number.isNaN(mtime.getTime())) lutimesSync(path, mtime, mtime);
  if (!info.isSymlink) Deno.chmodSync(path, Number(mode) & 0o7777);
}

/** Gives a file this owner and group. */
export function keepOwner({ uid, gid }: Deno.FileInfo, path: string): void {
  try {
    lchownSync(path, Number(uid), Number(gid));
  } catch {
    // Only the host's root and the user pool's root may change owners. For anybody else, all of a
    // volume's files have one owner, so the error is harmless.
  }
}

/** The first bytes of a regular file, as Latin-1; empty for anything else. */
export function headerOf(path: string, bytes: number): string {
  using file = statOf(path)?.isFile ? ifExists(() => Deno.openSync(path)) : undefined;
  const header = new Uint8Array(bytes);
  return String.fromCharCode(...header.subarray(0, file?.readSync(header) ?? 0));
}

/** Reads the lines of a file or a pipe. */
export function* linesOf(file: Pick<Deno.FsFile, "readSync">): Generator<string, undefined> {
  const buffer = new Uint8Array(COMPARED_BLOCK_BYTES);
  const decoder = new TextDecoder();
  let unfinished = "";
  for (let bytes = file.readSync(buffer); bytes !== null; bytes = file.readSync(buffer)) {
    const text = decoder.decode(buffer.subarray(0, bytes), { stream: true });
    const lines = (unfinished + text).split("\n");
    unfinished = lines.pop() as string;
    yield* lines;
  }
}

/** A file's metadata, or `undefined` if it does not exist. Symbolic links are not followed. */
export function statOf(path: string): Deno.FileInfo | undefined {
  return ifExists(() => Deno.lstatSync(path));
}

/** The value in a JSON file; an empty array if there is no such file. */
export function readJson<Value = string[]>(file: string): Value {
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
