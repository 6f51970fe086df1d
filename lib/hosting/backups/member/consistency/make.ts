/**
 * The first step of a volume's backup. Programs keep writing while restic reads the volume, so this
 * makes consistent copies of SQLite databases, Git references and frequently changing files. restic
 * stores `copies/` beside the volume, and after a restore `merge.ts` puts the copies in place.
 */
import { capture } from "./capture.ts";
import type { Plan } from "./changes.ts";
import {
  copyOf,
  type Entry,
  headerOf,
  inodeOf,
  isRealDirectory,
  isWithin,
  prepareCopy,
  readPaths,
  removeCopy,
  statOf,
  usedBytes,
  walk,
} from "./files.ts";
import { copyReferences, isGitObject } from "./git.ts";
import { BUSY_BYTES, BUSY_DIRECTORIES, EXCLUDED_DATABASES, RECENT_MS } from "./limits.ts";
import { ListingWriter } from "./listing.ts";
import { copyDatabase, logsOf, SIDE_FILES, sideFileKind } from "./sqlite.ts";
import { type Survey, survey } from "./survey.ts";

/** A gzip file of empty input, as `pg_dump | gzip` leaves when `pg_dump` fails. */
const EMPTY_GZIP = { bytes: 20, header: "\x1f\x8b\x08" };

/** What `make` and `measure` print. */
export interface Prepared {
  /** The disk space that the files need. */
  readonly bytes: number;
  /** The first file that only looks like a database, and is stored as it is. */
  readonly damaged?: string | undefined;
  /** The first path or link that is not UTF-8. */
  readonly undecodable?: string | undefined;
  /** From `measure`: whether no file has any content. */
  readonly isEmpty?: boolean;
}

/**
 * Makes the copies, and lists the volume so that `changes.ts` can tell what changes afterwards.
 * Databases are copied first, so that the files that their rows refer to, such as uploads, already
 * exist when the rest is read.
 *
 * `roomBytes` is the free disk space, and `since` the start of the backup in Unix milliseconds.
 */
export async function make(roomBytes: number, since: number): Promise<Prepared> {
  const startedAt = Date.now();
  Deno.mkdirSync("copies/work", { recursive: true });
  using listing = new ListingWriter("copies/work/listed");
  const found = survey((entry) => listing.add(entry));
  if (found.server) {
    throw new Error(
      `${found.server}: name it in the volume's "backup" (docs/backups.md)`,
    );
  }
  const databases = await copyDatabases(found.databases, roomBytes);
  const unsettled: string[] = [];
  const references: string[] = [];
  for (const path of found.references) {
    const isCopied = copyReferences(path, (each) => unsettled.push(each));
    if (isCopied) references.push(path);
  }
  const covered = [...databases.paths, ...databases.sideFiles, ...references];
  const busy = copyBusy(new Set(covered), roomBytes - databases.bytes, since);
  const paths = [...databases.paths, ...references, ...busy.paths];
  // The copies may refer to files that were created after the survey, so those are listed too. The
  // extra second allows for `ctime` being truncated to seconds.
  for (const entry of paths.length > 0 ? walk() : []) {
    if (Number(entry.info?.ctime) >= startedAt - 1_000) listing.add(entry);
  }
  const plan: Plan = {
    startedAt,
    covered: [...covered, ...busy.paths],
    captured: busy.directories,
    unsettled,
  };
  Deno.writeTextFileSync("copies/work/plan.json", JSON.stringify(plan));
  Deno.writeTextFileSync("copies/exclude", patternsOf(["copies/work", ...databases.excluded]));
  writeInstructions(paths, found);
  const { bytes, undecodable } = found;
  return { bytes: bytes + busy.bytes, damaged: databases.damaged, undecodable };
}

/** Measures the output of a volume's `backup` command, like `pg_dump`. It needs no copies. */
export function measure(): Prepared {
  let isEmpty = true;
  const found = survey((entry) => isEmpty &&= !hasContent(entry));
  Deno.mkdirSync("copies", { recursive: true });
  writeInstructions([], found);
  return { bytes: found.bytes, undecodable: found.undecodable, isEmpty };
}

function hasContent({ path, info }: Entry): boolean {
  if (!info?.isFile) return info === undefined;
  const { bytes, header } = EMPTY_GZIP;
  return info.size === bytes ? headerOf(`data/${path}`, header.length) !== header : info.size > 0;
}

/**
 * Writes the lists of paths that `merge` works through. Sorting puts `db` before `db-wal`. That
 * matters because `merge` deletes a database's `-wal`, `-shm` and `-journal` when it replaces the
 * database.
 */
function writeInstructions(paths: readonly string[], { sparse }: Survey): void {
  Deno.writeTextFileSync("copies/paths.json", JSON.stringify([...new Set(paths)].sort()));
  Deno.writeTextFileSync("copies/sparse.json", JSON.stringify(sparse));
}

interface DatabaseCopies {
  readonly bytes: number;
  readonly paths: string[];
  /** The names that SQLite may write beside the originals. */
  readonly sideFiles: string[];
  /** What restic can skip. That only saves space: `merge` replaces an original that was stored. */
  readonly excluded: string[];
  damaged?: string;
}

async function copyDatabases(found: Survey["databases"], room: number): Promise<DatabaseCopies> {
  const databases = groupHardLinks(found);
  const bytes = databases.reduce((sum, each) => sum + each.bytes, 0);
  if (bytes > Math.max(0, room)) {
    throw new Error(`the disk lacks ${Math.ceil(bytes / 2 ** 20)} MiB for copies of its databases`);
  }
  const copies: DatabaseCopies = { bytes, paths: [], sideFiles: [], excluded: [] };
  let excludable = EXCLUDED_DATABASES;
  for (const { path, names } of databases) {
    const copied = await copyDatabase(path);
    if (copied === "damaged") copies.damaged ??= path;
    if (copied === "damaged" || copied.length === 0) continue;
    copies.paths.push(...copied, ...names.slice(1));
    for (const name of names) {
      if (name !== path) Deno.linkSync(copyOf(path), prepareCopy(name));
      const excluded = [`data/${name}`];
      for (const suffix of SIDE_FILES) {
        const kind = sideFileKind(`data/${name}`, suffix);
        if (kind !== "foreign") copies.sideFiles.push(name + suffix);
        if (kind === "absent" || kind === "sqlite") excluded.push(`data/${name}${suffix}`);
      }
      if (excludable > 0) copies.excluded.push(...excluded);
      excludable--;
    }
  }
  return copies;
}

/**
 * Returns each database once, largest first, with all its hard links in `names`. `path` is the link
 * that has a WAL or journal beside it, since that is the name by which a program uses it.
 */
function groupHardLinks(
  found: Survey["databases"],
): { path: string; names: string[]; bytes: number }[] {
  return [...Map.groupBy(found, ([, info]) => inodeOf(info)).values()].map((links) => {
    const names = links.map(([path]) => path).sort((a, b) => logsOf(b).length - logsOf(a).length);
    const path = names[0] as string;
    return { path, names, bytes: bytesOf([path, ...logsOf(path)]) };
  }).sort((a, b) => b.bytes - a.bytes);
}

interface BusyCopies {
  bytes: number;
  paths: string[];
  readonly directories: string[];
}

/**
 * Copies the recently changed files of the directories in `busy.json`. The node lists there those
 * that changed during restic's earlier attempts to read the volume. `covered` has the paths that
 * the copies of databases and Git references already account for.
 */
function copyBusy(covered: ReadonlySet<string>, roomBytes: number, since: number): BusyCopies {
  using listing = new ListingWriter("copies/work/captured");
  const copies: BusyCopies = { bytes: 0, paths: [], directories: [] };
  const choose = (files: Entry[]) => {
    const chosen: Entry[] = [];
    let left = Math.min(roomBytes, BUSY_BYTES) - copies.bytes;
    for (const file of files.sort((a, b) => Number(a.info?.size) - Number(b.info?.size))) {
      const { path, info } = file;
      if (!info || Number(info.ctime) < since - RECENT_MS) continue;
      if (covered.has(path) || isGitObject(path, covered)) continue;
      left -= Math.max(usedBytes(info), info.blksize ?? 0);
      if (left >= 0) chosen.push(file);
    }
    return chosen;
  };
  for (const directory of readPaths("copies/work/busy.json").slice(-BUSY_DIRECTORIES)) {
    if (isWithin(directory, covered) || !isRealDirectory(directory)) continue;
    const { copied, others, isSettled } = capture(directory, choose);
    if (!isSettled || copied.length === 0) {
      copied.forEach(removeCopy);
      continue;
    }
    for (const entry of others) listing.add(entry);
    copies.bytes += bytesOf(copied);
    copies.paths = copies.paths.concat(copied);
    copies.directories.push(directory);
  }
  return copies;
}

function bytesOf(paths: readonly string[]): number {
  return paths.flatMap((path) => statOf(`data/${path}`) ?? [])
    .reduce((sum, info) => sum + usedBytes(info), 0);
}

/**
 * The contents of restic's exclude file, with wildcards escaped. restic expands variables and trims
 * white space in that file, so a path that it would misread gets no pattern.
 */
function patternsOf(paths: readonly string[]): string {
  return paths.map((path) => `${Deno.cwd()}/${path}`)
    .filter((path) => !/[$\p{Cc}\ufffd]|\s$/u.test(path))
    .map((path) => `${path.replace(/[*?[\\]/g, "\\$&")}\n`).join("");
}
