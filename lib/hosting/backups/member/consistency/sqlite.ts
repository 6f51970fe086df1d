/**
 * Makes consistent copies of SQLite databases for a backup, while programs may be using them.
 *
 * A backup must not write to the volume, which rules out an ordinary connection: that would roll
 * back or delete any file that is named like a journal, and even a read-only one creates the side
 * files `-wal` and `-shm`.
 */
import { Buffer } from "node:buffer";
import { backup, DatabaseSync } from "node:sqlite";
import {
  copyFile,
  copyOf,
  headerOf,
  ifExists,
  keepAttributes,
  prepareCopy,
  removeCopy,
  statOf,
  versionOf,
} from "./files.ts";
import { BUSY_MS, COARSE_TICK_MS, FILE_TICK_MS } from "./limits.ts";

const HEADER = "SQLite format 3\0";
/** The offset of the byte that is 2 in a database with a write-ahead log. */
const JOURNAL_MODE_AT = 18;
const SMALLEST_PAGE_BYTES = 512;
/** SQLite opens no database with a longer absolute path. */
const LONGEST_PATH_BYTES = 504;
/** How each side file begins, in either byte order. */
const MAGIC: Readonly<Record<string, readonly string[]>> = {
  "-wal": ["\x37\x7f\x06\x82", "\x37\x7f\x06\x83"],
  "-shm": ["\x18\xe2\x2d\x00", "\x00\x2d\xe2\x18"],
  "-journal": ["\xd9\xd5\x05\xf9"],
};
/** The side files that hold data. SQLite rebuilds `-shm`. */
const LOGS = ["-wal", "-journal"];
/** The errors that are worth a retry. Deno omits SQLite's result code, so messages are matched. */
const TRANSIENT = /is locked|locking protocol|readonly database|unable to open|disk I\/O error/;
const CORRUPT =
  /is not a database|disk image is malformed|malformed database schema|unsupported file/;

/** The suffixes of the files that SQLite keeps beside a database. */
export const SIDE_FILES: readonly string[] = Object.keys(MAGIC);

/** Whether a file has the size and header of a database. */
export function isDatabase(file: string, info: Deno.FileInfo | undefined): boolean {
  if (!info?.isFile || info.size === 0 || info.size % SMALLEST_PAGE_BYTES !== 0) return false;
  return headerOf(file, HEADER.length) === HEADER;
}

/**
 * Classifies the file at `database + suffix` by its first bytes. A `foreign` file only happens to
 * have that name. A `blank` one is empty or starts with zeros: it may or may not be SQLite's, and
 * SQLite ignores its contents.
 */
export function sideFileKind(
  database: string,
  suffix: string,
): "absent" | "sqlite" | "blank" | "foreign" {
  const info = statOf(database + suffix);
  if (info === undefined) return "absent";
  if (!info.isFile) return "foreign";
  const header = headerOf(database + suffix, 4);
  if (header.replaceAll("\0", "") === "") return "blank";
  // The first connection truncates `-shm` to three bytes.
  return MAGIC[suffix]?.some((magic) => [magic, magic.slice(0, 3)].includes(header))
    ? "sqlite"
    : "foreign";
}

/** The paths of a database's write-ahead log (WAL) and rollback journal, if they exist. */
export function logsOf(path: string): string[] {
  return LOGS.filter((suffix) => sideFileKind(`data/${path}`, suffix) === "sqlite")
    .map((suffix) => path + suffix);
}

/**
 * Copies a database, and retries while it is locked. Returns the copied paths with the database
 * first, no paths if it has been deleted, or `"damaged"` if it is corrupt.
 */
export async function copyDatabase(path: string): Promise<string[] | "damaged"> {
  const giveUpAt = performance.now() + BUSY_MS;
  // This polls every millisecond. SQLite's busy timeout backs off, and so would keep missing the
  // short gaps between the transactions of a busy writer.
  for (; statOf(`data/${path}`)?.isFile; await pause(1)) {
    try {
      return await attemptCopy(path);
    } catch (error) {
      removeCopy(path);
      const { message } = error as Error;
      if (CORRUPT.test(message)) return "damaged";
      const shouldRetry = TRANSIENT.test(message) || error instanceof Deno.errors.NotFound;
      if (shouldRetry && performance.now() < giveUpAt) continue;
      throw new Error(`the SQLite database ${path} cannot be copied: ${message}`);
    }
  }
  return [];
}

/**
 * Makes one attempt. It prefers a byte-for-byte copy to SQLite's backup API, which changes some
 * bytes: the database may be an uploaded file whose checksum the application has stored.
 */
async function attemptCopy(path: string): Promise<string[]> {
  const file = `data/${path}`;
  const mayOpen = Buffer.byteLength(`${Deno.cwd()}/${file}`) <= LONGEST_PATH_BYTES &&
    LOGS.every((suffix) => sideFileKind(file, suffix) !== "foreign");
  // After a writer's crash, the log is copied too, and the program recovers from it.
  const hasLog = headerOf(file, JOURNAL_MODE_AT + 1).endsWith("\x02") ||
    LOGS.some((suffix) => statOf(file + suffix)?.size);
  if (hasLog || !mayOpen) {
    const copied = await copyIfIdle(path);
    if (copied) return copied;
  }
  if (!mayOpen) throw new Error("it is locked, or keeps changing");
  await copyUnderLock(path);
  return [path];
}

/**
 * Copies a database and its logs without a lock, or returns `undefined` if they change meanwhile.
 * Such a copy is what a crash would have left, so SQLite can recover from it.
 */
async function copyIfIdle(path: string): Promise<string[] | undefined> {
  const stats = () => ["", ...LOGS].map((suffix) => statOf(`data/${path}${suffix}`));
  const before = stats();
  const isIdle = () => stats().every((info, at) => versionOf(info) === versionOf(before[at]));
  const writtenAt = Math.max(...before.map((info) => Number(info?.mtime ?? 0)));
  const tickMs = writtenAt % 1_000 === 0 ? COARSE_TICK_MS : FILE_TICK_MS;
  // A second write within one tick of the file system's clock would not change the timestamp.
  if (Math.abs(Date.now() - writtenAt) < tickMs) await pause(tickMs);
  const paths = [path, ...logsOf(path)];
  for (const each of paths) ifExists(() => copyFile(each, isIdle));
  if (isIdle() && paths.every((each) => statOf(copyOf(each)))) return paths;
  paths.forEach(removeCopy);
  return undefined;
}

/**
 * Copies a database under a shared lock, which a read-only connection in exclusive locking mode
 * takes and keeps. With a rollback journal, that lock blocks writers, so the file is simply copied.
 *
 * In WAL mode the connection fails with an I/O error, after it has the lock but before it would
 * create the WAL. The lock keeps a closing program from deleting an existing WAL, so a second
 * connection can run SQLite's backup API without creating one. Like any reader, it registers in
 * `-shm`. SQLite's option `readonly_shm` would avoid that write, but stalls if a program reconnects
 * for each write.
 */
async function copyUnderLock(path: string): Promise<void> {
  const file = `data/${path}`;
  const info = Deno.lstatSync(file);
  using lock = new DatabaseSync(file, { readOnly: true });
  try {
    lock.exec("PRAGMA locking_mode=EXCLUSIVE; BEGIN; PRAGMA schema_version");
    return copyFile(path);
  } catch (error) {
    if (!/disk I\/O error/.test(String(error))) throw error;
    if (!hasOpenLog(file)) await pause(FILE_TICK_MS);
    if (!hasOpenLog(file)) throw error;
  }
  using reader = new DatabaseSync(file, { readOnly: true });
  reader.exec("BEGIN; PRAGMA schema_version");
  // The copy gets a temporary name. At its final path, SQLite could mistake other copied files for
  // its side files.
  const unfinished = "copies/work/database";
  ifExists(() => Deno.removeSync(unfinished));
  // All pages are copied in one step, since a backup in several steps restarts after every write.
  await backup(reader, unfinished, { rate: 2 ** 31 - 1 });
  Deno.renameSync(unfinished, prepareCopy(path));
  keepAttributes(info, copyOf(path));
}

function hasOpenLog(file: string): boolean {
  return ["-wal", "-shm"].map((suffix) => sideFileKind(file, suffix))
    .every((kind) => kind === "sqlite" || kind === "blank");
}

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
