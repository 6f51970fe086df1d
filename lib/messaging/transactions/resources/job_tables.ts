import type { Millis } from "../../../base/core/mod.ts";
import type { JobMarker } from "../../queues/protocol/mod.ts";
import { gidLiteral, jobLiteral, TOMBSTONE_MS, TX_BATCH } from "../protocol/mod.ts";
import type { JobTables } from "../resource_keeper.ts";
import { isOn, type Lookup, sqlList } from "./sql_resource.ts";

/** What differs between databases. */
export interface JobSql {
  /** Runs statements on one connection, and returns the rows of the last. */
  query<Row>(...statements: string[]): Promise<Row[]>;
  /** Creates `muster_jobs` unless it exists. */
  create(): Promise<void>;
  /** A query for one row with `replica` and `fingerprint`. */
  readonly identity: string;
  /** Runs a query, and returns its rows once they would survive a failover. */
  readDurable<Row>(lookup: Lookup, literals: readonly string[]): Promise<Row[]>;
  /** The error for a replica. */
  notPrimary(): Error;
  /** Statements for `insert INTO` that skip duplicates, and wait for a lock for at most 1 s. */
  insertMissing(into: string): string[];
}

/** The markers of one-phase jobs in `muster_jobs`, and their tombstones in `muster_branches`. */
export class SqlJobTables implements JobTables {
  readonly #sql: JobSql;
  #created: Promise<void> | undefined;

  constructor(sql: JobSql) {
    this.#sql = sql;
  }

  async committed(jobs: readonly string[]): Promise<string[]> {
    const rows = await this.#readDurable<{ id: string }>(
      (isListed) => `select id from muster_jobs where id ${isListed} order by id`,
      jobs,
    );
    return rows.map(({ id }) => id);
  }

  async fingerprint(): Promise<string> {
    const [row] = await this.#query<{ replica: unknown; fingerprint: string }>(this.#sql.identity);
    // After a switchover, handlers may reach the new primary before this connection does.
    if (row === undefined || isOn(row.replica)) throw this.#sql.notPrimary();
    return row.fingerprint;
  }

  async marker(job: string): Promise<JobMarker | null> {
    const [row] = await this.#readDurable<{ result: Uint8Array }>(
      (isListed) => `select result from muster_jobs where id ${isListed} order by id`,
      [job],
    );
    return row === undefined ? null : { result: JSON.parse(new TextDecoder().decode(row.result)) };
  }

  /** They are dated ahead, so that the sweep of old branch markers keeps them for that long. */
  async insertTombstones(gids: readonly string[]): Promise<void> {
    const rows = gids.map((gid) => `(${gidLiteral(gid)}, now() + ${interval(TOMBSTONE_MS)})`);
    await this.#query(
      ...this.#sql.insertMissing(`into muster_branches (gid, created_at) values ${rows}`),
    );
  }

  /** The epochs keep it from deleting the markers of another cluster. */
  async prune(epochs: readonly string[], ageMs: Millis): Promise<boolean> {
    const old = await this.#ids(
      `created_at < now() - ${interval(ageMs)} and left(id, 8) in ${listOf(epochs)} ` +
        `order by created_at limit ${TX_BATCH}`,
    );
    if (old.length > 0) await this.#query(`delete from muster_jobs where id in ${listOf(old)}`);
    return old.length === TX_BATCH;
  }

  async #ids(condition: string): Promise<string[]> {
    const rows = await this.#query<{ id: string }>(
      `select id from muster_jobs where ${condition}`,
    );
    return rows.map(({ id }) => id);
  }

  #query<Row>(...statements: string[]): Promise<Row[]> {
    return this.#withTable(() => this.#sql.query<Row>(...statements));
  }

  #readDurable<Row>(lookup: Lookup, jobs: readonly string[]): Promise<Row[]> {
    const literals = jobs.map(jobLiteral);
    return this.#withTable(() => this.#sql.readDurable<Row>(lookup, literals));
  }

  async #withTable<T>(work: () => Promise<T>): Promise<T> {
    try {
      await (this.#created ??= this.#sql.create());
      return await work();
    } catch (error) {
      this.#created = undefined;
      throw error;
    }
  }
}

function listOf(ids: readonly string[]): string {
  return sqlList(ids.map(jobLiteral));
}

function interval(ms: Millis): string {
  return `interval '${Math.ceil(ms / 1_000)}' second`;
}
