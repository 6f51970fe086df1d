import type { DatabaseSync } from "node:sqlite";
import {
  type BlobStore,
  type ClusterError,
  type DiskSpace,
  IMAGE_USERS_FORMAT,
  isInteger,
  isJsonObject,
  type Json,
  LATEST_FORMAT,
  type LogChange,
  type Store,
  type StoredLog,
  type StoredSnapshot,
} from "../../core/mod.ts";
import { type Held, heldAfter, heldIn, NOTHING_HELD } from "./held.ts";
import { Checkpoints } from "./checkpoints.ts";
import { diskReason } from "./disk_reason.ts";
import { DATABASE_FILE, folderDamage, folderFailure, inUse } from "./folder_files.ts";
import { FolderRecord } from "./folder_record.ts";
import { GroupCommit } from "./group_commit.ts";
import { IN_USE, inspectFolder } from "./inspect_folder.ts";
import { openDatabase } from "./open_database.ts";
import { checksumOf, type LogRow, rowJson, type SnapshotRow } from "./rows.ts";
import { SpaceReserve } from "./space_reserve.ts";
import { DELETE_MS, Sql } from "./sql.ts";
import { SqliteBlobs } from "./sqlite_blobs.ts";
import type { WalFile } from "./wal_file.ts";

/** Rows that are deleted between two checks of the time: each may hold megabytes. */
const DELETE_ROWS = 16;
const DELETE_CHUNKS = `DELETE FROM chunks WHERE rowid IN
  (SELECT rowid FROM chunks WHERE snapshot = ? LIMIT ${DELETE_ROWS})`;
/** A row that reaches beyond the index stays whole: its earlier entries are never read. */
const DELETE_ENTRIES = `DELETE FROM log WHERE last <= ? AND first IN
  (SELECT first FROM log ORDER BY first LIMIT ${DELETE_ROWS})`;
const INSERT_CHUNK = "INSERT INTO chunks VALUES (?, ?, CAST(? AS TEXT), ?)";
const INSERT_ENTRIES = "INSERT INTO log VALUES (?, ?, CAST(? AS TEXT), ?)";
const NEXT_ENTRIES = `SELECT first, last, entries, checksum FROM log
  WHERE first > ? AND last > ? ORDER BY first LIMIT 1`;

/**
 * A `Store` in one SQLite database in WAL mode. After each commit it calls `fdatasync` on the WAL,
 * which is as safe as SQLite's own `fsync` but avoids journalling the file's times.
 *
 * | table    | holds                                                            |
 * |----------|------------------------------------------------------------------|
 * | `meta`   | `format`, `in-use`, `identity`, `vote` (with the term), `snapshot` (metadata) |
 * | `log`    | a row for each `persist`: consecutive entries as one JSON array  |
 * | `chunks` | snapshot chunks as JSON, in order                                |
 * | `blobs`  | job bodies and other strings that snapshots refer to by id       |
 *
 * `GroupCommit` orders changes and syncs. Every row has a CRC-32 of its key and content, which
 * is checked on each read. SQLite's exclusive lock keeps other processes out.
 *
 * Recovery discards unfinished transactions (never acknowledged), log rows that the latest snapshot
 * covers, and snapshots that never became the latest.
 *
 * A directory is refused with `STORE_FAILED`, unchanged, if it has less than its record claims
 * (`inspectFolder`), its WAL is corrupt in the middle, or a row is missing or corrupt. A node that
 * ran after losing durable data could vote twice or lose an acknowledged write. It must join as a
 * new member with an empty directory, or be restored from a backup.
 */
export class SqliteStore implements Store {
  readonly isDurable = true;
  readonly followsCrash: boolean;
  readonly blobs: BlobStore;
  readonly #folder: string;
  readonly #database: DatabaseSync;
  readonly #wal: WalFile;
  readonly #checkpoints: Checkpoints;
  readonly #commits: GroupCommit;
  readonly #record: FolderRecord;
  readonly #sql: Sql;
  readonly #reserve: SpaceReserve;
  #isLatestFormat = false;
  /** The index of the snapshot that is being saved. */
  #saving: number | undefined;
  /** Log rows up to this index may be deleted. */
  #compacted = 0;
  /** Whether the last deletion of obsolete rows ran out of time. */
  #hasObsoleteRows = false;
  /** The snapshots being read, which must not be deleted. */
  readonly #readers = new Set<{ snapshot: number }>();

  /** Opens an existing directory, or throws `STORE_FAILED`. */
  constructor(folder: string) {
    this.#folder = folder;
    const { record, found } = inspectFolder(folder);
    // The record comes first, so that a lost database is never mistaken for a new one.
    const held = found ?? NOTHING_HELD;
    const own = record ??
      this.#attempt(() => FolderRecord.create(folder, held, found !== undefined));
    if (own === undefined) throw inUse(folder);
    this.#record = own;
    [this.#database, this.#wal] = openDatabase(folder);
    this.#sql = new Sql(folder, this.#database);
    this.#reserve = new SpaceReserve(folder, this.#database);
    const path = `${folder}/${DATABASE_FILE}`;
    this.#checkpoints = new Checkpoints(path, this.#database, this.#sql, this.#wal, this.#reserve);
    this.#commits = new GroupCommit({
      folder,
      sql: this.#sql,
      wal: this.#wal,
      record: own,
      checkpoints: this.#checkpoints,
    });
    this.blobs = new SqliteBlobs(folder, this.#sql, (change) =>
      this.#commits.write(() => {
        this.#raiseFormat();
        change();
      }));
    try {
      // Its owner may have changed it while this process waited for the lock.
      if (!this.#attempt(() => own.isLatest)) throw inUse(folder);
      // Remains of a torn write would look like corruption after the next torn write.
      this.#emptyLog();
      this.followsCrash = this.#attempt(() => this.#get(IN_USE)) === true;
      this.#commits.write(() => {
        const format = this.#get("format");
        this.#isLatestFormat = isInteger(format, LATEST_FORMAT);
        if (format === undefined) this.#raiseFormat();
        this.#put(IN_USE, true);
        this.#deleteObsolete(Infinity);
      });
      // Checkpoint `in-use` into the database itself, so that a lost WAL is detected.
      this.#emptyLog();
      // Nothing was lost, but the database may be ahead of the record.
      const { commit } = this.#record.held;
      this.#note({ ...held, commit: found === undefined ? 0 : commit });
      if (this.#reserve.exists) {
        // Take back the WAL's space before a program does. This commit only gives it a header.
        this.#commits.write(() => this.#sql.run("PRAGMA user_version = 0"));
        this.#reserve.refill();
      }
    } catch (error) {
      this.#commits.isBroken = true;
      this.close();
      throw error;
    }
  }

  get directory(): string {
    return this.#folder;
  }

  get isRemoved(): boolean {
    return this.#database.isOpen && this.#wal.isRemoved;
  }

  syncInBackground(onFailure: (error: unknown) => void): void {
    this.#commits.syncInBackground(onFailure);
  }

  whenDurable(callback: () => void): void {
    this.#commits.whenDurable(callback);
  }

  flush(): void {
    this.#commits.flush();
  }

  whenIdle(callback: () => void): void {
    this.#commits.idle().then(callback);
  }

  identity(): Json | undefined {
    return this.#get("identity");
  }

  saveIdentity(identity: Json): void {
    this.#commits.write(() => this.#put("identity", identity));
    const { node, cluster } = heldIn(identity, undefined);
    const { held } = this.#record;
    if (held.node === node && held.cluster === cluster) return;
    this.flush();
    this.#note({ ...this.#record.held, node, cluster });
  }

  markImageUsers(): void {
    if (this.#get("format") === IMAGE_USERS_FORMAT) return;
    this.#commits.write(() => this.#put("format", IMAGE_USERS_FORMAT));
    this.#isLatestFormat = true;
    this.flush();
  }

  load(pieceBytes: number = Infinity): StoredLog | undefined {
    const vote = this.#get("vote");
    const snapshot = this.#snapshot();
    const commit = this.#record.held.commit ?? 0;
    const isInPieces = commit > 0 && pieceBytes < Infinity;
    const pieces = this.#readLog(snapshot?.meta.index ?? 0, isInPieces ? pieceBytes : Infinity);
    const entries = pieces.next().value ?? [];
    if (vote === undefined && snapshot === undefined && entries.length === 0) return undefined;
    const { term, votedFor } = isJsonObject(vote) ? vote : { term: 0, votedFor: null };
    if (!isInteger(term) || (vote === undefined && entries.length > 0)) {
      throw this.#damage("the term and vote are missing");
    }
    return {
      term,
      votedFor: typeof votedFor === "string" ? votedFor : null,
      ...(snapshot === undefined ? {} : { snapshot: snapshot.meta }),
      ...(commit === 0 ? {} : { commit }),
      entries,
      ...(isInPieces ? { rest: pieces } : {}),
    };
  }

  persist(change: LogChange): void {
    const { vote, snapshot, truncateFrom, entries = [] } = change;
    const keepsThrough = truncateFrom === undefined ? undefined : truncateFrom - 1;
    this.#commits.write(() => {
      if (vote !== undefined) this.#put("vote", { ...vote });
      if (snapshot !== undefined) this.#put("snapshot", { meta: snapshot, chunks: 0 });
      if (truncateFrom !== undefined) this.#truncate(truncateFrom);
      this.#append(entries);
    }, { keepsThrough, after: (held) => heldAfter(held, change) });
  }

  noteCommit(index: number): void {
    this.#attempt(() => this.#commits.note({ after: (held) => ({ ...held, commit: index }) }));
  }

  saveChunks(index: number, first: number, chunks: readonly Json[]): void {
    this.#commits.write(() => {
      if (first === 0) {
        this.#saving = index;
        this.#deleteObsolete();
        this.#sql.run("DELETE FROM chunks WHERE snapshot = ?", index);
      }
      this.#raiseFormat();
      for (const [at, chunk] of chunks.entries()) {
        const part = first + at;
        const text = rowJson(chunk);
        const checksum = checksumOf(`chunk ${index} ${part}`, text);
        this.#sql.run(INSERT_CHUNK, index, part, text, checksum);
      }
    });
  }

  compact(through: number, snapshot: Json & { index: number }): void {
    this.#commits.write(() => {
      this.#compacted = through;
      this.#adopt(snapshot);
    });
  }

  install(snapshot: Json & { index: number }): void {
    const { index } = snapshot;
    this.#commits.write(() => {
      this.#adopt(snapshot);
      this.#sql.run("DELETE FROM log");
    }, { keepsThrough: index, after: (held) => ({ ...held, last: index, commit: index }) });
  }

  latestSnapshot(): StoredSnapshot | undefined {
    const snapshot = this.#snapshot();
    if (snapshot === undefined || snapshot.chunks === 0) return undefined;
    return { meta: snapshot.meta, chunks: this.#readChunks(snapshot) };
  }

  cleanUp(): boolean {
    if (this.#hasObsoleteRows) this.#commits.write(() => this.#deleteObsolete());
    return this.#hasObsoleteRows;
  }

  reserveSpace(): DiskSpace | undefined {
    return this.#commits.isBroken || this.isRemoved
      ? undefined
      : this.#reserve.refill(this.#commits.isBusy);
  }

  close(): void {
    if (!this.#database.isOpen) return;
    this.#commits.syncInBackground(undefined);
    this.#saveClosing();
    this.#commits.isBroken = true;
    this.#sql.close();
    this.#record.close();
    this.#wal.close();
    this.#checkpoints.close();
    this.#reserve.close();
  }

  #emptyLog(): void {
    this.#attempt(() => this.#checkpoints.truncate());
  }

  #saveClosing(): void {
    if (this.#commits.isBroken) return;
    try {
      this.#commits.write(() => this.#put(IN_USE, false));
    } catch {
      // Nothing is lost: the WAL remains.
    }
  }

  /** Updates the record durably. */
  #note(held: Held): void {
    this.#attempt(() => this.#record.note(held));
    this.#attempt(() => this.#record.file.sync());
  }

  #adopt(snapshot: Json & { index: number }): void {
    const { index } = snapshot;
    const row = this.#sql.row("SELECT count(*) AS count FROM chunks WHERE snapshot = ?", index);
    const chunks = Number(row?.["count"]);
    // Only a new cluster's initial snapshot has no chunks.
    const missing = `it has no state of index ${index}`;
    if (chunks === 0 && index > 0) throw folderFailure(this.#folder, missing);
    this.#put("snapshot", { meta: snapshot, chunks });
    this.#saving = undefined;
    this.#deleteObsolete();
  }

  /** Merely opening a directory of format 1 keeps that format. The first write raises it. */
  #raiseFormat(): void {
    if (!this.#isLatestFormat) this.#put("format", LATEST_FORMAT);
    this.#isLatestFormat = true;
  }

  /** Deletes compacted entries and unused snapshots until the time is up. */
  #deleteObsolete(budgetMs = DELETE_MS): void {
    const deadline = performance.now() + budgetMs;
    const deleteAll = (sql: string, value: number): void => {
      while (this.#sql.run(sql, value) === DELETE_ROWS) {
        if (performance.now() >= deadline) return void (this.#hasObsoleteRows = true);
      }
    };
    this.#hasObsoleteRows = false;
    const kept = new Set([this.#snapshot()?.meta.index, this.#saving]);
    for (const { snapshot } of this.#readers) kept.add(snapshot);
    const all = this.#sql.rows("SELECT DISTINCT snapshot FROM chunks") as { snapshot: number }[];
    for (const { snapshot } of all) if (!kept.has(snapshot)) deleteAll(DELETE_CHUNKS, snapshot);
    deleteAll(DELETE_ENTRIES, this.#compacted);
  }

  #append(entries: readonly { index: number }[]): void {
    const first = entries[0]?.index;
    const last = entries.at(-1)?.index;
    if (first === undefined || last === undefined) return;
    this.#raiseFormat();
    const text = rowJson(entries);
    const checksum = checksumOf(`log ${first} ${last}`, text);
    this.#sql.run(INSERT_ENTRIES, first, last, text, checksum);
  }

  #truncate(from: number): void {
    const row = this.#sql.row(
      "SELECT first, last, entries, checksum FROM log WHERE first < ? AND last >= ?",
      from,
      from,
    ) as LogRow | undefined;
    this.#sql.run("DELETE FROM log WHERE last >= ?", from);
    if (row !== undefined) {
      this.#append(this.#readRow(row).slice(0, from - row.first) as { index: number }[]);
    }
  }

  /** The entries after `base`, in pieces of whole rows. */
  *#readLog(base: number, pieceBytes: number): Generator<Json[], void, void> {
    let entries: Json[] = [];
    let bytes = 0;
    let next = base + 1;
    // One row at a time, so that the log is not in memory as text too.
    const rowAfter = (first: number): LogRow | undefined =>
      this.#sql.row(NEXT_ENTRIES, first, base) as LogRow | undefined;
    for (let row = rowAfter(-1); row !== undefined; row = rowAfter(row.first)) {
      if (next === base + 1 ? row.first > next : row.first !== next) {
        throw this.#damage(`its log has no entry ${next}`);
      }
      const read = this.#readRow(row);
      for (let index = next; index <= row.last; index++) {
        entries.push(read[index - row.first] as Json);
      }
      next = row.last + 1;
      bytes += row.entries.length;
      if (bytes < pieceBytes) continue;
      yield entries;
      [entries, bytes] = [[], 0];
    }
    if (entries.length > 0) yield entries;
  }

  #readRow({ first, last, entries, checksum }: LogRow): Json[] {
    const isWhole = checksumOf(`log ${first} ${last}`, entries) === checksum;
    if (!isWhole) throw this.#damage(`its log entries ${first} to ${last} are corrupt`);
    return JSON.parse(entries);
  }

  #snapshot(): SnapshotRow | undefined {
    return this.#get("snapshot") as SnapshotRow | undefined;
  }

  *#readChunks({ meta: { index }, chunks }: SnapshotRow): Generator<Json, void, void> {
    const reader = { snapshot: index };
    this.#readers.add(reader);
    try {
      for (let part = 0; part < chunks; part++) {
        const row = this.#sql.row(
          "SELECT chunk, checksum FROM chunks WHERE snapshot = ? AND part = ?",
          index,
          part,
        ) as { chunk: string; checksum: number } | undefined;
        if (row?.checksum !== checksumOf(`chunk ${index} ${part}`, row?.chunk ?? "")) {
          throw this.#damage(`its snapshot of index ${index} is corrupt`);
        }
        yield JSON.parse(row.chunk);
      }
    } finally {
      this.#readers.delete(reader);
    }
  }

  #get(name: string): Json | undefined {
    const row = this.#sql.row("SELECT value, checksum FROM meta WHERE name = ?", name) as
      | { value: string; checksum: number }
      | undefined;
    if (row === undefined) return undefined;
    if (checksumOf(`meta ${name}`, row.value) !== row.checksum) {
      throw this.#damage(`its ${name} is corrupt`);
    }
    return JSON.parse(row.value);
  }

  #put(name: string, value: Json): void {
    const text = JSON.stringify(value);
    const checksum = checksumOf(`meta ${name}`, text);
    this.#sql.run("INSERT OR REPLACE INTO meta VALUES (?, ?, ?)", name, text, checksum);
  }

  #attempt<T>(use: () => T): T {
    try {
      return use();
    } catch (error) {
      throw folderFailure(this.#folder, diskReason(this.#folder, error), error);
    }
  }

  #damage(what: string): ClusterError {
    return folderDamage(this.#folder, what);
  }
}
