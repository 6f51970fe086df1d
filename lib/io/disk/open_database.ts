import { DatabaseSync } from "node:sqlite";
import { DATABASE_FILE } from "./folder_files.ts";
import { asFailure, NEVER_WAIT } from "./inspect_folder.ts";
import { WalFile } from "./wal_file.ts";

/**
 * The first pragma comes before all that reads: with it, the index of the write-ahead log needs no
 * file of its own. The last leaves it to us to sync each commit, see `SqliteStore`; checkpoints
 * stay SQLite's to sync. On macOS only F_FULLFSYNC flushes the drive's cache.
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
`;

/**
 * Opens the database of a folder for writing, to the exclusion of everybody else, and makes what it
 * lacks.
 *
 * @returns it, and its write-ahead log.
 * @throws {ClusterError} `STORE_FAILED`.
 */
export function openDatabase(folder: string): [DatabaseSync, WalFile] {
  const path = `${folder}/${DATABASE_FILE}`;
  let database: DatabaseSync | undefined;
  try {
    database = new DatabaseSync(path);
    database.exec(NEVER_WAIT);
    // Before there is anything in it: of a secured cluster it holds private keys. What SQLite puts
    // beside it gets the same mode.
    if (Deno.build.os !== "windows") Deno.chmodSync(path, 0o600);
    database.exec(SET_UP);
    return [database, WalFile.open(path)];
  } catch (error) {
    database?.close();
    throw asFailure(folder, error);
  }
}
