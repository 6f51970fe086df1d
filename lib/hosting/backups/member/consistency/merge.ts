/**
 * The last step of restoring a volume. `data/` has what restic read while the programs ran, and
 * `copies/` the *overlay*: the files that changed meanwhile. This moves the second into the first.
 * No program uses the directory yet, so nothing changes concurrently.
 */
import { dirname, join } from "node:path";
import { entriesIn, headerOf, keepAttributes, keepOwner, readJson, statOf } from "./files.ts";

const COPIES = "copies/files";
/**
 * How the files that SQLite keeps beside a database begin, in either byte order. The first
 * connection truncates `-shm` to three bytes.
 */
const SQLITE_SIDE_FILES: Readonly<Record<string, readonly string[]>> = {
  "-wal": ["\x37\x7f\x06\x82", "\x37\x7f\x06\x83"],
  "-shm": ["\x18\xe2\x2d\x00", "\x00\x2d\xe2\x18"],
  "-journal": ["\xd9\xd5\x05\xf9"],
};

/** Deletes and replaces files, and makes sparse files sparse again. */
export function merge(): void {
  if (statOf("copies/deleted.json") === undefined) mergeOldCopies();
  else {
    for (const path of readPaths("copies/deleted.json")) replaceIn(path, undefined);
    if (statOf(COPIES)) overlay(".");
  }
  for (const path of readPaths("copies/sparse.json")) {
    if (!isRealDirectory(dirname(path)) || !statOf(`data/${path}`)?.isFile) continue;
    whileWritable(path, () => digHoles(path));
  }
}

/** Reads paths from the snapshot, except those that could lead out of the volume. */
function readPaths(file: string): string[] {
  return readJson(file)
    .filter((path) => path.split("/").every((name) => !["", ".", ".."].includes(name)));
}

function overlay(directory: string): void {
  const copy = Deno.lstatSync(`${COPIES}/${directory}`);
  for (const root of [COPIES, "data"]) Deno.chmodSync(`${root}/${directory}`, 0o700);
  for (const { path, info } of entriesIn(COPIES, directory)) {
    if (info?.isDirectory && statOf(`data/${path}`)?.isDirectory) overlay(path);
    else replace(path, info);
  }
  keepAttributes(copy, `data/${directory}`);
}

/**
 * Up to 0.8.0, single files were copied before restic's read, and listed in `paths.json`. A path
 * without a copy is deleted.
 */
function mergeOldCopies(): void {
  for (const path of readPaths("copies/paths.json")) {
    const copy = statOf(`${COPIES}/${path}`);
    // The directory may have been deleted, or replaced by a link, during the backup.
    if (copy) createDirectory(dirname(path), copy);
    // SQLite would apply the newer WAL or journal to the copy, and corrupt it.
    const isDatabase = headerOf(`${COPIES}/${path}`, 16) === "SQLite format 3\0";
    for (const [suffix, magics] of isDatabase ? Object.entries(SQLITE_SIDE_FILES) : []) {
      const header = headerOf(`data/${path}${suffix}`, 4);
      const isSideFile = header.length >= 3 && magics.some((magic) => magic.startsWith(header));
      if (isSideFile) replaceIn(path + suffix, undefined);
    }
    replaceIn(path, copy);
  }
}

/** Like `replace`, in a directory that may be read-only, missing or a link. */
function replaceIn(path: string, copy: Deno.FileInfo | undefined): void {
  if (isRealDirectory(dirname(path))) whileWritable(dirname(path), () => replace(path, copy));
}

function replace(path: string, copy: Deno.FileInfo | undefined): void {
  const target = `data/${path}`;
  if (statOf(target)?.isDirectory) makeRemovable(path);
  if (statOf(target)) Deno.removeSync(target, { recursive: true });
  if (copy === undefined) return;
  if (copy.isDirectory) Deno.chmodSync(`${COPIES}/${path}`, 0o700);
  Deno.renameSync(`${COPIES}/${path}`, target);
  if (copy.isDirectory) keepAttributes(copy, target);
}

/** Whether a path of the volume is a directory, with no symbolic link on the way to it. */
function isRealDirectory(path: string): boolean {
  if (path !== "." && !isRealDirectory(dirname(path))) return false;
  return statOf(join("data", path))?.isDirectory ?? false;
}

function makeRemovable(directory: string): void {
  Deno.chmodSync(`data/${directory}`, 0o700);
  for (const { path, info } of entriesIn("data", directory)) {
    if (info?.isDirectory) makeRemovable(path);
  }
}

/** Creates a missing directory for the owner of the file that goes into it. */
function createDirectory(path: string, file: Deno.FileInfo): void {
  if (path === "." || statOf(`data/${path}`)) return;
  const parent = dirname(path);
  createDirectory(parent, file);
  if (!isRealDirectory(parent)) return;
  whileWritable(parent, () => Deno.mkdirSync(`data/${path}`));
  keepOwner(file, `data/${path}`);
}

/** Makes a path writable during `change`, and then restores its owner, mode and time. */
function whileWritable(path: string, change: () => void): void {
  const target = join("data", path);
  const info = Deno.lstatSync(target);
  Deno.chmodSync(target, 0o700);
  change();
  keepAttributes(info, target);
}

/** Turns runs of zeros into holes. restic restores only large holes, and before 0.15 none. */
function digHoles(path: string): void {
  try {
    new Deno.Command("fallocate", { args: ["--dig-holes", `data/${path}`] }).outputSync();
  } catch {
    // Without util-linux, the file has the same contents and takes more space.
  }
}
