import type { BlobStore, StoredBlob } from "../../core/mod.ts";
import { diskRoom } from "./disk_space.ts";
import { folderDamage } from "./folder_files.ts";
import { checksumOf } from "./rows.ts";
import { DELETE_MS, type Sql, type SqlValue } from "./sql.ts";

const CREATE_TABLE = `CREATE TABLE IF NOT EXISTS blobs (
  id INTEGER PRIMARY KEY, checksum INTEGER NOT NULL, escaped INTEGER NOT NULL, text TEXT NOT NULL
)`;
/**
 * Startup lists all ids and a transfer compares all checksums: neither should read the contents.
 */
const CREATE_INDEX = "CREATE INDEX blob_checksums ON blobs (id, checksum)";
const CHECKSUMS = "blobs INDEXED BY blob_checksums";
const CHECKSUM = `SELECT checksum FROM ${CHECKSUMS} WHERE id = ?`;
const NEXT_IDS = `SELECT json_group_array(id) AS ids, max(id) AS last
  FROM (SELECT id FROM ${CHECKSUMS} WHERE id > ? ORDER BY id LIMIT 65536)`;
const FREE_BYTES = `SELECT freelist_count * page_size AS bytes
  FROM pragma_freelist_count, pragma_page_size`;
const ROW = "(?, ?, ?, CAST(? AS TEXT))";
/** Rows in one insert: a statement for each row takes three times as long. */
const INSERT_ROWS = 32;
/** `IGNORE` cannot abort, so SQLite needs no statement journal, which could be a temporary file. */
const INSERT = `INSERT OR IGNORE INTO blobs VALUES ${Array(INSERT_ROWS).fill(ROW)}`;
/** Compares the content too: a damaged row keeps its checksum. */
const IS_STORED = `SELECT 1 FROM blobs WHERE (id, checksum, escaped, text) = ${ROW}`;
const REPLACE = `REPLACE INTO blobs VALUES ${ROW}`;

/** The `blobs` table, created with its first row. SQLite reuses the pages of deleted rows. */
export class SqliteBlobs implements BlobStore {
  readonly #folder: string;
  readonly #sql: Sql;
  readonly #transaction: (change: () => void) => void;
  #hasTable: boolean | undefined;

  /** @param transaction runs one atomic change. */
  constructor(folder: string, sql: Sql, transaction: (change: () => void) => void) {
    this.#folder = folder;
    this.#sql = sql;
    this.#transaction = transaction;
  }

  *ids(): Generator<number> {
    for (let after: number | null = 0; this.#exists && after !== null;) {
      const row = this.#sql.row(NEXT_IDS, after) as { ids: string; last: number | null };
      yield* JSON.parse(row.ids);
      after = row.last;
    }
  }

  get(id: number): string | undefined {
    if (!this.#exists) return undefined;
    const row = this.#sql.row("SELECT checksum, escaped, text FROM blobs WHERE id = ?", id) as
      | { checksum: number; escaped: number; text: string }
      | undefined;
    if (row === undefined) return undefined;
    if (row.checksum !== checksumOf(`blob ${id} ${row.escaped}`, row.text)) {
      throw folderDamage(this.#folder, `its job data (blob ${id}) does not match its checksum`);
    }
    return row.escaped === 1 ? JSON.parse(row.text) : row.text;
  }

  checksum(id: number): number | undefined {
    if (!this.#exists) return undefined;
    const row = this.#sql.row(CHECKSUM, id);
    return row?.["checksum"] as number | undefined;
  }

  put(blobs: readonly StoredBlob[]): void {
    this.#transaction(() => {
      if (!this.#exists) {
        this.#sql.run(CREATE_TABLE);
        this.#sql.run(CREATE_INDEX);
      }
      this.#hasTable = true;
      for (let at = 0; at < blobs.length; at += INSERT_ROWS) {
        const rows = blobs.slice(at, at + INSERT_ROWS).map(rowOf);
        const inserted = rows.length === INSERT_ROWS
          ? this.#sql.run(INSERT, ...([] as SqlValue[]).concat(...rows))
          : 0;
        if (inserted === rows.length) continue;
        // A replay, or a snapshot during a backlog, writes blobs that are already here.
        for (const row of rows) {
          if (this.#sql.row(IS_STORED, ...row) === undefined) this.#sql.run(REPLACE, ...row);
        }
      }
    });
  }

  delete(ids: readonly number[]): number {
    let count = 0;
    const deadline = performance.now() + DELETE_MS;
    this.#transaction(() => {
      for (const id of ids) {
        this.#sql.run("DELETE FROM blobs WHERE id = ?", id);
        count++;
        if (performance.now() >= deadline) return;
      }
    });
    return count;
  }

  room(): number | undefined {
    const room = diskRoom(this.#folder);
    try {
      return room === undefined ? undefined : room + Number(this.#sql.row(FREE_BYTES)?.["bytes"]);
    } catch {
      return undefined;
    }
  }

  get #exists(): boolean {
    return this.#hasTable ??=
      this.#sql.row("SELECT 1 FROM sqlite_schema WHERE name = 'blobs'") !== undefined;
  }
}

function rowOf([id, given]: StoredBlob): SqlValue[] {
  // Lone surrogates and NUL do not survive as SQLite text. `JSON.stringify` writes neither.
  const isString = typeof given === "string";
  const escaped = Number(isString && (!given.isWellFormed() || given.includes("\0")));
  const text = escaped === 1 ? JSON.stringify(given) : isString ? given : given.content;
  return [id, checksumOf(`blob ${id} ${escaped}`, text), escaped, text];
}
