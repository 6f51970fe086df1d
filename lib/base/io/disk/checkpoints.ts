import type { DatabaseSync } from "node:sqlite";
import { DatabaseFile } from "./database_file.ts";
import { BUSY_WAL_FACTOR } from "./limits.ts";
import type { SpaceReserve } from "./space_reserve.ts";
import type { Sql } from "./sql.ts";
import { prefetchStep, type Syncable } from "./synced_file.ts";
import type { WalFile } from "./wal_file.ts";

/**
 * Moves the pages of the write-ahead log (WAL) into the database, in place of SQLite's automatic
 * checkpoints, whose syncs would block the thread. The order is SQLite's
 * (https://sqlite.org/wal.html#checkpointing):
 *
 * 1. The WAL is durable before any of its pages is copied.
 * 2. The database is durable before the WAL's frames are invalidated.
 * 3. A new WAL header is durable before the next commit overwrites frames. Otherwise a power
 *    failure could leave the first old frames valid, and recovery would put back stale pages.
 */
export class Checkpoints {
  readonly #path: string;
  readonly #database: DatabaseSync;
  readonly #sql: Sql;
  readonly #wal: WalFile;
  /** Disk space that is set aside, so that commits still succeed on a full disk. */
  readonly #reserve: SpaceReserve;
  readonly #file: DatabaseFile;
  /**
   * True from a checkpoint until the next commit, which makes SQLite write the WAL from its start
   * again. SQLite's own syncs are turned off meanwhile.
   */
  #isRestarting = false;
  /** True while the pages that were copied into the database are durable only in the WAL. */
  #needsWal = false;

  constructor(path: string, database: DatabaseSync, sql: Sql, wal: WalFile, reserve: SpaceReserve) {
    this.#path = path;
    this.#database = database;
    this.#sql = sql;
    this.#wal = wal;
    this.#reserve = reserve;
    this.#file = new DatabaseFile(path);
  }

  /** Checkpoints a durable WAL if it is long enough. Yields each file that must be synced. */
  *runIfDue(isBusy: boolean): Generator<Syncable, void, void> {
    // A checkpoint's two syncs delay the next commit, so on a busy disk the WAL may grow longer.
    const pages = this.#reserve.checkpointPages * (isBusy ? BUSY_WAL_FACTOR : 1);
    if (!this.#wal.hasFrames(pages)) return;
    if (isBusy) yield prefetchStep(() => this.#wal.prefetchFrames());
    this.#sql.outsideTransaction(() => this.#copyPages());
    // The flag is false if the pages could not be copied.
    if (!this.#isRestarting) return;
    this.#needsWal = true;
    yield this.#file;
    this.#needsWal = false;
    this.#wal.invalidate();
    yield this.#wal;
  }

  /** Commits the open transaction, without a sync. */
  commit(): void {
    this.#reserve.beforeCommit(this.#sql.transactionBytes);
    if (!this.#isRestarting) return this.#sql.commit();
    // Only a commit that changes a page restarts the WAL, so this statement rewrites one.
    this.#sql.run("PRAGMA user_version = 0");
    this.#sql.commit();
    if (!this.#wal.hasFrames(1)) throw new Error("SQLite did not restart its write-ahead log");
    this.#setRestarting(false);
  }

  /** Checkpoints and empties the WAL, blocking. No change may be pending. */
  truncate(): void {
    this.#setRestarting(false);
    this.#database.exec("PRAGMA wal_checkpoint(TRUNCATE)");
  }

  /** Closes the database. */
  close(): void {
    // On closing, SQLite deletes a WAL that it has checkpointed. After a failed sync, that WAL is
    // the only good copy of its pages, so a hard link preserves it.
    const wal = `${this.#path}-wal`;
    const kept = `${wal}.${crypto.randomUUID()}`;
    if (this.#needsWal) ignoreFailure(() => Deno.linkSync(wal, kept));
    this.#database.close();
    if (this.#needsWal) ignoreFailure(() => Deno.renameSync(kept, wal));
    this.#file.close();
  }

  #copyPages(): void {
    this.#reserve.beforeCheckpoint();
    this.#setRestarting(true);
    try {
      this.#database.exec("PRAGMA wal_checkpoint(PASSIVE)");
    } catch {
      // The disk may be full. The pages stay in the WAL, and the next commit tries again.
      this.#setRestarting(false);
    }
  }

  #setRestarting(isRestarting: boolean): void {
    this.#database.exec(`PRAGMA synchronous = ${isRestarting ? "OFF" : "NORMAL"}`);
    this.#isRestarting = isRestarting;
  }
}

function ignoreFailure(action: () => void): void {
  try {
    action();
  } catch {
    // The store has failed already, and has reported why.
  }
}
