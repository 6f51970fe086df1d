/**
 * Copies SQLite databases without writing to the volume. An ordinary connection would roll back or
 * delete whatever is named like a journal, and even a read-only one creates `-wal` and `-shm`.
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
/** Deno's errors have no result code of SQLite. */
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

/** What has the name of a side file. A `blank` one may be anyone's, and SQLite ignores it. */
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

/** The write-ahead log and journal of a database, as far as it has them. */
export function logsOf(path: string): string[] {
  return LOGS.filter((suffix) => sideFileKind(`data/${path}`, suffix) === "sqlite")
    .map((suffix) => path + suffix);
}

/** Returns the paths that it has copied, the database first; none if that is gone. */
export async function copyDatabase(path: string): Promise<string[] | "damaged"> {
  const giveUpAt = performance.now() + BUSY_MS;
  // SQLite's own waiting backs off, and so starves beside a busy writer.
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

/** Where that is safe, the copy has the same bytes: the file may be an upload with a checksum. */
async function attemptCopy(path: string): Promise<string[]> {
  const file = `data/${path}`;
  const mayOpen = Buffer.byteLength(`${Deno.cwd()}/${file}`) <= LONGEST_PATH_BYTES &&
    LOGS.every((suffix) => sideFileKind(file, suffix) !== "foreign");
  // After a writer's crash, the log is copied too, and the program recovers from it.
  const hasLog = headerOf(file, JOURNAL_MODE_AT + 1).endsWith("\x02") ||
    LOGS.some((suffix) => statOf(file + suffix)?.size);
  const copied = (hasLog || !mayOpen) && await copyIfIdle(path);
  if (copied) return copied;
  if (!mayOpen) throw new Error("it is locked, or keeps changing");
  await copyUnderLock(path);
  return [path];
}

/** Files that do not change meanwhile are what a crash would leave, which SQLite recovers from. */
async function copyIfIdle(path: string): Promise<string[] | undefined> {
  const stats = () => ["", ...LOGS].map((suffix) => statOf(`data/${path}${suffix}`));
  const before = stats();
  const isIdle = () => stats().every((info, at) => versionOf(info) === versionOf(before[at]));
  const writtenAt = Math.max(...before.map((info) => Number(info?.mtime ?? 0)));
  const tickMs = writtenAt % 1_000 === 0 ? COARSE_TICK_MS : FILE_TICK_MS;
  if (Math.abs(Date.now() - writtenAt) < tickMs) await pause(tickMs);
  const paths = [path, ...logsOf(path)];
  for (const each of paths) ifExists(() => copyFile(each, isIdle));
  if (isIdle() && paths.every((each) => statOf(copyOf(each)))) return paths;
  paths.forEach(removeCopy);
  return undefined;
}

/**
 * A read-only connection in exclusive locking mode takes a shared lock and keeps it. In WAL mode it
 * then fails, before it would create the log. Its lock keeps a closing program from deleting the
 * log, so a second connection cannot create it either. Like any reader, that one registers in
 * `-shm`: with `readonly_shm`, it stalls beside a program that reconnects for each write.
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
  // Under its own name, SQLite would take the copies beside it for its side files.
  const unfinished = "copies/work/database";
  ifExists(() => Deno.removeSync(unfinished));
  // In several steps, it would start again after every write.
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
