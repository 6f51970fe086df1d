/**
 * The last step of restoring a volume. A snapshot has the volume in `data/`, and in `copies/`
 * consistent copies of the files that were being written. This moves the copies into `data/`. No
 * program uses the directory yet, so nothing changes concurrently.
 */
import { dirname, join } from "node:path";
import {
  copyOf,
  entriesIn,
  isRealDirectory,
  keepAttributes,
  keepOwner,
  readPaths,
  statOf,
} from "./files.ts";
import { isDatabase, SIDE_FILES, sideFileKind } from "./sqlite.ts";

/**
 * Replaces files with their copies, and makes sparse files sparse again. A path that is listed
 * without a copy is deleted.
 */
export function merge(): void {
  for (const path of readPaths("copies/paths.json").filter(isInside)) {
    const copy = statOf(copyOf(path));
    if (!copy && !statOf(`data/${path}`)) continue;
    // The directory may have been deleted, or replaced by a link, during the backup.
    if (copy) createDirectory(dirname(path), copy);
    if (isRealDirectory(dirname(path))) whileWritable(dirname(path), () => replace(path, copy));
  }
  for (const path of readPaths("copies/sparse.json").filter(isInside)) {
    if (!isRealDirectory(dirname(path)) || !statOf(`data/${path}`)?.isFile) continue;
    whileWritable(path, () => digHoles(path));
  }
}

/** Whether a path from the snapshot is relative, and cannot lead out of the volume. */
function isInside(path: string): boolean {
  return path.split("/").every((name) => !["", ".", ".."].includes(name));
}

function replace(path: string, copy: Deno.FileInfo | undefined): void {
  const target = `data/${path}`;
  // restic read the WAL or journal after the database was copied. SQLite would apply it to the
  // older copy, and corrupt that.
  for (const suffix of isDatabase(copyOf(path), copy) ? SIDE_FILES : []) {
    if (sideFileKind(target, suffix) === "sqlite") Deno.removeSync(target + suffix);
  }
  if (statOf(target)?.isDirectory) makeRemovable(path);
  if (statOf(target)) Deno.removeSync(target, { recursive: true });
  if (copy === undefined) return;
  if (copy.isDirectory) Deno.chmodSync(copyOf(path), 0o700);
  Deno.renameSync(copyOf(path), target);
  if (copy.isDirectory) keepAttributes(copy, target);
}

function makeRemovable(directory: string): void {
  Deno.chmodSync(`data/${directory}`, 0o700);
  for (const { path, info } of entriesIn(directory)) if (info?.isDirectory) makeRemovable(path);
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
