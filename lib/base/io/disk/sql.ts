import { Buffer } from "node:buffer";
import type { DatabaseSync, StatementSync } from "node:sqlite";
import { diskReason } from "./disk_reason.ts";
import { folderFailure } from "./folder_files.ts";

/** Milliseconds that one transaction spends on deleting: far less than a heartbeat interval. */
export const DELETE_MS = 10;

/** A parameter of a statement. */
export type SqlValue = number | string | Uint8Array;

/** Runs cached statements on a data directory's database. Every failure is `STORE_FAILED`. */
export class Sql {
  readonly #folder: string;
  readonly #database: DatabaseSync;
  readonly #statements = new Map<string, StatementSync>();
  /** The statements of the open transaction, if there is one. */
  #transaction: { sql: string; values: SqlValue[] }[] | undefined;

  constructor(folder: string, database: DatabaseSync) {
    this.#folder = folder;
    this.#database = database;
  }

  /** The size of the strings and bytes that the open transaction has used. */
  get transactionBytes(): number {
    let bytes = 0;
    for (const { values } of this.#transaction ?? []) {
      for (const value of values) if (typeof value !== "number") bytes += Buffer.byteLength(value);
    }
    return bytes;
  }

  begin(): void {
    this.run("BEGIN IMMEDIATE");
    this.#transaction = [];
  }

  commit(): void {
    this.#transaction = undefined;
    this.run("COMMIT");
  }

  /** Rolls back any open transaction, runs `action`, and replays that transaction's statements. */
  outsideTransaction(action: () => void): void {
    const statements = this.#transaction;
    if (statements === undefined) return action();
    this.#transaction = undefined;
    this.run("ROLLBACK");
    action();
    this.begin();
    for (const { sql, values } of statements) this.run(sql, ...values);
  }

  /** Returns the number of changed rows. */
  run(sql: string, ...values: SqlValue[]): number {
    this.#transaction?.push({ sql, values });
    return Number(this.#use(sql, (statement) => statement.run(...values)).changes);
  }

  row(sql: string, ...values: SqlValue[]): Record<string, unknown> | undefined {
    return this.#use(sql, (statement) => statement.get(...values));
  }

  rows(sql: string, ...values: SqlValue[]): unknown[] {
    return this.#use(sql, (statement) => statement.all(...values));
  }

  /** Forgets the statements, before the database is closed. */
  close(): void {
    this.#statements.clear();
  }

  #use<T>(sql: string, use: (statement: StatementSync) => T): T {
    try {
      let statement = this.#statements.get(sql);
      if (statement === undefined) {
        statement = this.#database.prepare(sql);
        this.#statements.set(sql, statement);
      }
      return use(statement);
    } catch (error) {
      throw folderFailure(this.#folder, diskReason(this.#folder, error), error);
    }
  }
}
