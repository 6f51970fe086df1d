import { setTimeout as delay } from "node:timers/promises";
import type { DatabaseServer } from "../../support/database_server.ts";

const POLL_MS = 250;

/**
 * Each transaction that holds or awaits a lock, prepared or not, with what it is doing. A bare
 * BEGIN, which psycopg sends on its own, locks only its own virtual id and blocks nobody.
 */
const TRANSACTIONS = {
  postgres: `select distinct coalesce(transactionid::text, virtualtransaction) as id,
      concat_ws(' ', client_addr, state, left(query, 80)) as activity
    from pg_locks left join pg_stat_activity using (pid)
    where (pid is null or usename = 'app') and locktype <> 'virtualxid'`,
  mariadb: `select trx_id as id, concat_ws(' ', host, trx_state, trx_query) as activity
    from information_schema.innodb_trx
    left join information_schema.processlist on processlist.id = trx_mysql_thread_id
    where trx_rows_modified + trx_lock_structs > 0`,
} as const;

const BACKENDS = {
  postgres: "select count(*) as count from pg_stat_activity where usename = 'app'",
  mariadb: "select count(*) as count from information_schema.processlist where user = 'app'",
} as const;

/** A transaction that a database was last seen to have. */
export interface Held {
  readonly since: number;
  readonly description: string;
}

/** Observes the locks, prepared branches and backends of databases, as their administrator. */
export class DatabaseWatch implements AsyncDisposable {
  /** The transactions that exist now. */
  held: Map<string, Held> = new Map();
  /** The one that has lasted longest. */
  longest: { ms: number; description: string } = { ms: 0, description: "none" };
  /** The most backends that one database has had. */
  mostBackends = 0;
  readonly #watching: Promise<void>;
  #isOver = false;

  constructor(databases: readonly DatabaseServer[]) {
    this.#watching = this.#watch(databases);
  }

  /** Describes the transactions that were first seen before that time, and still exist. */
  olderThan(time: number): string[] {
    return [...this.held.values()].filter(({ since }) => since < time)
      .map(({ description }) => description);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isOver = true;
    await this.#watching;
  }

  async #watch(databases: readonly DatabaseServer[]): Promise<void> {
    for (; !this.#isOver; await delay(POLL_MS)) {
      const held = new Map<string, Held>();
      for (const database of databases) {
        const { kind, adminUrl } = database;
        const [{ count } = {}] = await database.query(BACKENDS[kind], adminUrl);
        this.mostBackends = Math.max(this.mostBackends, Number(count));
        const askedAt = performance.now();
        for (const { id, activity } of await database.query(TRANSACTIONS[kind], adminUrl)) {
          const key = `${kind} ${id}`;
          const since = this.held.get(key)?.since ?? performance.now();
          const description = `${key}: ${activity || "prepared"}`;
          held.set(key, { since, description });
          if (askedAt - since > this.longest.ms) {
            this.longest = { ms: askedAt - since, description };
          }
        }
      }
      this.held = held;
    }
  }
}
