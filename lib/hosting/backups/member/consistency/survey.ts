/** Walks a volume, or the output of its `backup` command, before restic reads it. */
import {
  entriesIn,
  type Entry,
  headerOf,
  inodeOf,
  isUndecodable,
  type ReadStart,
  statOf,
  targetOf,
  usedBytes,
} from "./files.ts";
import { BUSY_MS, EXCLUDED_FILES, LARGE_BYTES } from "./limits.ts";

/** A gzip file of empty input, as `pg_dump | gzip` leaves when `pg_dump` fails. */
const EMPTY_GZIP = { bytes: 20, header: "\x1f\x8b\x08" };

/** What a walk has found. */
export interface Measured {
  /** The size of the files that restic will read, without holes. Hard links count once. */
  bytes: number;
  /** The first path or link that is not UTF-8. */
  undecodable?: string;
  /** From `measure`: whether no file has any content. */
  isEmpty?: boolean;
}

/** What `prepare` leaves in `copies/work/before.json`. */
export interface Before extends ReadStart {
  /** The inode number of each directory. */
  readonly directories: [path: string, inode: number][];
}

/**
 * Prepares restic's read. That skips large busy files, if there is `room` to stage them, so that a
 * restore need not fetch them twice. It skips mapped files too: if it read one halfway through a
 * change, its next run would see the same ctime, and reuse that.
 */
export function prepare(room: number, start: ReadStart): Measured {
  const before: Before = { ...start, directories: [] };
  const mapped = new Set(start.mapped.map(Number));
  const excluded: string[] = [];
  let excludedBytes = 0;
  const found = survey(({ path, info }) => {
    if (info?.isDirectory) before.directories.push([path, Number(info.ino)]);
    if (!info?.isFile || info.nlink !== 1 || excluded.length >= EXCLUDED_FILES) return;
    const isBusy = info.size >= LARGE_BYTES && Number(info.ctime) > start.since - BUSY_MS;
    if (!(isBusy || mapped.has(Number(info.ino))) || excludedBytes + usedBytes(info) > room) return;
    excluded.push(`${Deno.cwd()}/data/${path}`);
    excludedBytes += usedBytes(info);
  });
  Deno.mkdirSync("copies/work");
  Deno.writeTextFileSync("copies/work/before.json", JSON.stringify(before));
  Deno.writeTextFileSync("copies/work/exclude", patternsOf(excluded));
  return { ...found, bytes: found.bytes - excludedBytes };
}

/** Measures the output of a volume's `backup` command, like `pg_dump`. It needs no overlay. */
export function measure(): Measured {
  let isEmpty = true;
  const found = survey((entry) => isEmpty &&= !hasContent(entry));
  return { ...found, isEmpty };
}

/** Gives `onEntry` every entry, and lists the sparse files for a restore. */
function survey(onEntry: (entry: Entry) => void): Measured {
  const found: Measured = { bytes: 0 };
  const sparse: string[] = [];
  const countedInodes = new Set<string>();
  const visit = ({ path, info }: Entry): void => {
    onEntry({ path, info });
    if (info?.isDirectory) entriesIn("data", path).forEach(visit);
    // restic 0.14 corrupts such a target.
    const hasOddTarget = info?.isSymlink && isUndecodable(targetOf(`data/${path}`) ?? "");
    if (hasOddTarget || (!info && isUndecodable(path))) found.undecodable ??= path;
    if (!info?.isFile || countedInodes.has(inodeOf(info))) return;
    if (Number(info.nlink) > 1) countedInodes.add(inodeOf(info));
    found.bytes += usedBytes(info);
    if (usedBytes(info) < info.size) sparse.push(path);
  };
  visit({ path: ".", info: statOf("data") });
  Deno.mkdirSync("copies", { recursive: true });
  Deno.writeTextFileSync("copies/sparse.json", JSON.stringify(sparse));
  return found;
}

function hasContent({ path, info }: Entry): boolean {
  if (!info?.isFile) return info === undefined;
  const { bytes, header } = EMPTY_GZIP;
  return info.size === bytes ? headerOf(`data/${path}`, header.length) !== header : info.size > 0;
}

/**
 * The contents of restic's exclude file, with wildcards escaped. restic expands variables and trims
 * white space in that file, so a path that it would misread gets no pattern.
 */
function patternsOf(paths: readonly string[]): string {
  return paths.filter((path) => !/[$\p{Cc}\ufffd]|\s$/u.test(path))
    .map((path) => `${path.replace(/[*?[\\]/g, "\\$&")}\n`).join("");
}
