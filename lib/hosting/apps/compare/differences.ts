/**
 * Says which files of another copy the live volume lacks, and which of those are safe to fetch, by
 * merging their sorted listings. A path has one character per byte, and starts with `./`.
 */
import { Buffer } from "node:buffer";
import { badRequest, isWithin } from "../../../base/core/mod.ts";
import type { Difference } from "../protocol/mod.ts";

/** A record of a listing: first the paths that match `SIGNS`, then all entries, sorted by path. */
export interface Entry {
  /** `sign`, or the letter of `find -type`. */
  readonly kind: string;
  readonly bytes: number;
  readonly time: string;
  readonly path: string;
}

/** SQLite or DuckDB would replay a stale one, and the database is incomplete without it. */
const SIDE_FILE = /[-.](wal|shm|journal)$/;
/** Redis would load a stale one at its next start. */
const REDIS_FILE = /\.(rdb|aof|aof\.manifest)$/;
/** Marks the directory of PostgreSQL, MySQL, MongoDB, LevelDB or RocksDB, Badger, Lucene or Git. */
const MARKER =
  "PG_VERSION|ibdata1|WiredTiger|MANIFEST-[0-9]+|KEYREGISTRY|segments_[0-9a-z]+|packed-refs";

/** A POSIX extended regular expression for the paths that are signs of a database. */
export const SIGNS: string = `.*/(${MARKER})|.*${SIDE_FILE.source}`;

/** The databases in either copy. Their files are consistent only with those of the same moment. */
class Databases {
  readonly #directories = new Set<string>();
  /** The paths of side files, without the suffix. `travel-journal` is one only beside `travel`. */
  readonly #suspected = new Set<string>();
  readonly #sqliteFiles = new Set<string>();

  note({ kind, path }: Entry): void {
    if (kind === "f" && this.#suspected.has(path)) this.#sqliteFiles.add(path);
    if (kind !== "sign") return;
    if (SIDE_FILE.test(path)) this.#suspected.add(path.replace(SIDE_FILE, ""));
    else this.#directories.add(path.slice(0, path.lastIndexOf("/")));
  }

  includes(path: string): boolean {
    return this.#sqliteFiles.has(path.replace(SIDE_FILE, "")) || REDIS_FILE.test(path) ||
      parentsOf(path).some((parent) => this.#directories.has(parent));
  }
}

/** Yields what `copy` has at or below `paths`, and `live` lacks or has in another form. */
export async function* differences(
  copy: AsyncIterable<Entry>,
  live: AsyncIterator<Entry, void>,
  paths: readonly string[],
): AsyncGenerator<Difference> {
  const databases = new Databases();
  const blocked = new Set<string>();
  const unseen = new Set(paths);
  let next = (await live.next()).value;
  for (; next && next.kind === "sign"; next = (await live.next()).value) databases.note(next);
  for await (const entry of copy) {
    const { kind, bytes, time, path } = entry;
    databases.note(entry);
    if (kind === "sign") continue;
    let twin: Entry | undefined;
    while (next && next.path <= path) {
      databases.note(next);
      if (next.path === path) twin = next;
      next = (await live.next()).value;
    }
    unseen.delete(path);
    if (kind === "d" && twin && twin.kind !== "d") blocked.add(path);
    const isWanted = paths.length === 0 || paths.some((wanted) => isWithin(path, wanted));
    if (!isWanted || (kind !== "f" && kind !== "l")) continue;
    if (twin?.kind === kind && twin.bytes === bytes && twin.time === time) continue;
    const state = databases.includes(path) ? "database" : stateOf(entry, twin, blocked);
    yield { state, path, bytes };
  }
  const [path] = unseen;
  if (path !== undefined) {
    throw badRequest(`That copy has no ${textOf(path)}: a PATH is relative to the volume`);
  }
}

/** A path as it is shown: UTF-8, and relative to the volume. */
export function textOf(path: string): string {
  return Buffer.from(path.slice("./".length), "latin1").toString();
}

function stateOf(
  { path, bytes }: Entry,
  twin: Entry | undefined,
  blocked: ReadonlySet<string>,
): Difference["state"] {
  if (twin) return "differs";
  if (parentsOf(path).some((parent) => blocked.has(parent))) return "blocked";
  // A power cut empties the files that were not synced. A program would serve one as if intact.
  return bytes === 0 ? "empty" : "missing";
}

/** The directories that contain a path, from `.` down. */
export function parentsOf(path: string): string[] {
  return Array.from(path.matchAll(/\//g), ({ index }) => path.slice(0, index));
}
