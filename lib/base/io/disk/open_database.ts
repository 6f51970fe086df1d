import { DatabaseSync } from "node:sqlite";
import { DATABASE_FILE } from "./folder_files.ts";
import { asFailure, NEVER_WAIT } from "./inspect_folder.ts";
import { WalFile } from "./wal_file.ts";

/**
 * `locking_mode` must precede any read, so that the WAL index needs no file. With `synchronous =
 * NORMAL` SQLite syncs only checkpoints; `GroupCommit` syncs each commit, and needs an open
 * transaction to stay in memory. On macOS only F_FULLFSYNC flushes the drive's cache.
 */
const SET_UP = `
  PRAGMA locking_mode = EXCLUSIVE;
  PRAGMA fullfsync = ON;
  PRAGMA checkpoint_fullfsync = ON;
  PRAGMA journal_mode = WAL;
  PRAGMA synchronous = FULL;
  BEGIN IMMEDIATE;
  CREATE TABLE IF NOT EXISTS meta (
    name TEXT PRIMARY KEY, value TEXT NOT NULL, checksum INTEGER NOT NULL
  ) WITHOUT ROWID;
  CREATE TABLE IF NOT EXISTS log (
    first INTEGER PRIMARY KEY, last INTEGER NOT NULL, entries TEXT NOT NULL, checksum INTEGER NOT NULL
  );
  CREATE TABLE IF NOT EXISTS chunks (
    snapshot INTEGER, part INTEGER, chunk TEXT NOT NULL, checksum INTEGER NOT NULL,
    PRIMARY KEY (snapshot, part)
  );
  COMMIT;
  PRAGMA synchronous = NORMAL;
  PRAGMA wal_autocheckpoint = 0;
  PRAGMA cache_spill = OFF;
`;

/** Opens the database exclusively and creates missing tables. Throws `STORE_FAILED`. */
export function openDatabase(folder: string): [DatabaseSync, WalFile] {
  const path = `${folder}/${DATABASE_FILE}`;
  let database: DatabaseSync | undefined;
  try {
    database = new DatabaseSync(path);
    database.exec(NEVER_WAIT);
    // Before any write, since it may hold private keys. SQLite's other files inherit the mode.
    if (Deno.build.os !== "windows") Deno.chmodSync(path, 0o600);
    database.exec(SET_UP);
    return [database, new WalFile(`${path}-wal`)];
  } catch (error) {
    database?.close();
    throw asFailure(folder, error);
  }
}
