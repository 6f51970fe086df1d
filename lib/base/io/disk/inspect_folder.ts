import { DatabaseSync } from "node:sqlite";
import { type Json, messageOf } from "../../core/mod.ts";
import { findLoss, type Held, heldIn } from "./held.ts";
import { diskReason } from "./disk_reason.ts";
import {
  DATABASE_FILE,
  folderDamage,
  folderFailure,
  folderRefusal,
  inUse,
  RECORD_FILE,
  sizeOf,
  UNFINISHED,
} from "./folder_files.ts";
import { FolderRecord } from "./folder_record.ts";
import { checkFormat } from "./format.ts";
import { checksumOf } from "./rows.ts";
import { findWalDamage, WalFile } from "./wal_file.ts";

/** The size of the smallest SQLite database. */
const DATABASE_BYTES = 512;
/** The size of the smallest non-empty WAL: its header has 32 bytes. */
const LOG_BYTES = 33;
/** The `meta` row that is true from when a store is opened until it is closed. */
export const IN_USE = "in-use";

/** SQLite's own wait for a lock would block the process for 5 s; `openDataFolder` retries. */
export const NEVER_WAIT = "PRAGMA busy_timeout = 0";

/** The result of `inspectFolder`. */
export interface Inspected {
  readonly record: FolderRecord | undefined;
  /** What its database holds; `undefined` when there is none yet. */
  readonly found: Held | undefined;
}

/**
 * Checks a data directory before it is opened for writing, and throws `STORE_FAILED` if it has lost
 * data. It only reads, so a refused directory stays unchanged: on a normal open SQLite drops the
 * unreadable part of the WAL, and on close deletes the WAL.
 */
export function inspectFolder(folder: string): Inspected {
  const path = `${folder}/${DATABASE_FILE}`;
  const record = FolderRecord.read(folder);
  const bytes = sizeOf(path);
  if (record === "damaged") {
    throw folderRefusal(
      folder,
      `its record ${RECORD_FILE} is corrupt, so the other files cannot be verified. Nothing in ` +
        "the directory was changed: put the record back, or remove it if you know that " +
        `${DATABASE_FILE} and ${DATABASE_FILE}-wal are the latest`,
    );
  }
  if (record?.isMade === false && (bytes ?? 0) < DATABASE_BYTES) {
    return { record, found: undefined };
  }
  const hasLog = sizeOf(`${path}-wal`) !== undefined;
  if (record === undefined && bytes === undefined && !hasLog) {
    checkFinished(folder);
    return { record, found: undefined };
  }
  if (bytes === undefined) throw folderDamage(folder, `its ${DATABASE_FILE} is missing`);
  if (bytes < DATABASE_BYTES) {
    const left = bytes === 1 ? "1 byte is" : `${bytes} bytes are`;
    throw folderDamage(folder, `of its ${DATABASE_FILE} ${left} left`);
  }
  const logBytes = sizeOf(`${path}-wal`) ?? 0;
  const { found, isMade, isInUse } = readDatabase(folder, path);
  const loss = record !== undefined
    ? findLoss(record.held, found)
    : findLossWithoutRecord(isMade, isInUse, logBytes);
  if (loss !== undefined) throw folderDamage(folder, loss);
  return { record, found };
}

/** Refuses to start a new node in a directory with an interrupted restore. */
function checkFinished(folder: string): void {
  const left = Deno.readDirSync(folder).find(({ name }) => name.startsWith(UNFINISHED));
  if (left === undefined) return;
  throw folderRefusal(
    folder,
    `a restore into it was interrupted: restore again (muster restore), or remove ${left.name} ` +
      "from it for a new node",
  );
}

/**
 * Describes any loss in a directory whose record is missing. Only the database can then
 * reveal a missing WAL.
 */
function findLossWithoutRecord(
  isMade: boolean,
  isInUse: boolean,
  logBytes: number,
): string | undefined {
  if (!isMade) {
    return `its ${DATABASE_FILE} is empty, and neither ${RECORD_FILE} nor ${DATABASE_FILE}-wal has any data`;
  }
  const isLogGone = isInUse && logBytes < LOG_BYTES;
  return isLogGone
    ? `its ${DATABASE_FILE} was in use when its node exited, and both ${RECORD_FILE} and ` +
      `${DATABASE_FILE}-wal are missing`
    : undefined;
}

interface Inside {
  readonly found: Held;
  /** Whether a store was ever initialized in it. */
  readonly isMade: boolean;
  /** Whether it was not closed cleanly, so that its latest data is in the WAL. */
  readonly isInUse: boolean;
}

function readDatabase(folder: string, path: string): Inside {
  const leftovers = [`${path}-shm`, `${path}-wal`].filter((file) => sizeOf(file) === undefined);
  let database: DatabaseSync | undefined;
  try {
    database = new DatabaseSync(path, { readOnly: true });
    database.exec(NEVER_WAIT);
    // Takes a read lock. This fails if a running node holds its exclusive lock.
    database.exec("BEGIN");
    checkPages(folder, database);
    const inside = readTables(folder, database);
    const damage = findWalDamage(WalFile.read(path));
    if (damage !== undefined) throw folderDamage(folder, damage);
    return inside;
  } catch (error) {
    throw asFailure(folder, error);
  } finally {
    database?.close();
    for (const file of leftovers) if (sizeOf(file) !== undefined) Deno.removeSync(file);
  }
}

/** Reads every page, which detects a truncated database. */
function checkPages(folder: string, database: DatabaseSync): void {
  const row = database.prepare("PRAGMA quick_check(1)").get();
  const verdict = Object.values(row ?? {})[0];
  if (verdict !== "ok") {
    throw folderDamage(folder, `its ${DATABASE_FILE} is corrupt (${verdict})`);
  }
}

/** Summarizes the tables, for comparison with the record. */
function readTables(folder: string, database: DatabaseSync): Inside {
  const tables = database.prepare("SELECT count(*) AS count FROM sqlite_schema").get();
  if (tables?.["count"] === 0) {
    return { found: heldIn(undefined, undefined), isMade: false, isInUse: false };
  }
  const meta = database.prepare("SELECT value, checksum FROM meta WHERE name = ?");
  const read = (name: string): Json | undefined => {
    const row = meta.get(name) as { value: string; checksum: number } | undefined;
    if (row === undefined) return undefined;
    if (checksumOf(`meta ${name}`, row.value) !== row.checksum) {
      throw folderDamage(folder, `its ${name} is corrupt`);
    }
    return JSON.parse(row.value);
  };
  checkFormat(folder, read("format"));
  const get = (name: string) => (read(name) ?? {}) as Record<string, Json>;
  const { term, votedFor } = get("vote");
  const snapshot = get("snapshot")["meta"];
  const row = database.prepare("SELECT max(last) AS last FROM log").get();
  const last = Number(row?.["last"] ?? 0);
  const found = heldIn(get("identity"), {
    term: Number(term ?? 0),
    votedFor: typeof votedFor === "string" ? votedFor : null,
    ...(snapshot === undefined ? {} : { snapshot }),
    entries: last === 0 ? [] : [{ index: last }],
  });
  return { found, isMade: read("format") !== undefined, isInUse: read(IN_USE) === true };
}

/** Classifies an SQLite error by its message, since it often has no code. */
export function asFailure(folder: string, error: unknown): Error {
  const message = messageOf(error);
  if (error instanceof Error && error.name === "ClusterError") return error;
  if (/database is locked/.test(message)) {
    return inUse(folder, error);
  }
  return /malformed|not a database|no such (table|column)/.test(message)
    ? folderDamage(folder, `its ${DATABASE_FILE} is corrupt (${message})`, error)
    : folderFailure(folder, diskReason(folder, error), error);
}
