import {
  type Clock,
  ClusterError,
  messageOf,
  type Millis,
  Semaphore,
  type SqlConnection,
  type SqlPool,
} from "../../../base/core/mod.ts";
import { type Decision, gidLiteral, TX_BATCH, TX_STEP_MS } from "../protocol/mod.ts";
import type { JobTables, Resource } from "../resource_keeper.ts";

/** Connections that a node uses for its own statements in one database. */
const CONNECTIONS = 4;
/** Shorter than a step's timeout, so that the master learns which database is unresponsive. */
export const STATEMENT_MS = TX_STEP_MS / 2;

const REPLICA = "the server is a read-only replica: its URL must lead to the primary";

/** The driver prepares a statement that has parameters once for each connection. */
type Statement = string | { readonly text: string; readonly parameters: readonly string[] };

/** A query for the rows with some ids, given the test for one, such as `in ('a', 'b')`. */
export type Lookup = (isListed: string) => string;

/** Reads a boolean as any of the servers returns it. */
export function isOn(value: unknown): boolean {
  return !/^(0|OFF|false)$/.test(String(value));
}

/** Literals as the operand of `in`. */
export function sqlList(literals: readonly string[]): string {
  return `(${literals.join(", ") || "null"})`;
}

/** Gids as the operand of `in`. */
export function gidList(gids: readonly string[]): string {
  return sqlList(gids.map(gidLiteral));
}

/** What PostgreSQL and MySQL resources share: connections, errors and the marker table. */
export abstract class SqlResource implements Resource {
  abstract readonly jobs: JobTables;
  protected readonly clock: Clock;
  protected readonly closed: AbortController = new AbortController();
  /** A query for one row whose `replica` says whether the server is one. */
  protected abstract readonly role: string;
  readonly #name: string;
  readonly #own: SqlPool;
  readonly #handlers: SqlPool;
  readonly #slots = new Semaphore(CONNECTIONS);
  /** The latest failure to reach the server, which also fails the statements that were waiting. */
  #outage: { error: unknown } | undefined;

  constructor(name: string, clock: Clock, own: SqlPool, handlers: SqlPool) {
    this.clock = clock;
    this.#name = name;
    this.#own = own;
    this.#handlers = handlers;
  }

  abstract check(): Promise<void>;
  abstract prepared(among?: readonly string[]): Promise<string[]>;
  abstract committed(gids: readonly string[]): Promise<string[]>;
  abstract finish(gid: string, decision: Decision): Promise<void>;
  abstract sessions(): Promise<string[]>;
  abstract endSession(gid: string, decision?: Decision): Promise<void>;
  /** What a new connection for the node's own statements runs first. */
  protected abstract setup(connection: SqlConnection): readonly string[];

  markers(after: string, ageMs: Millis): Promise<string[]> {
    return this.gids(
      `select gid from muster_branches where gid > ${after === "" ? "''" : gidLiteral(after)} ` +
        `and created_at < now() - interval '${
          ageMs / 1_000
        }' second order by gid limit ${TX_BATCH}`,
    );
  }

  async deleteMarkers(gids: readonly string[]): Promise<void> {
    await this.query(`delete from muster_branches where gid in ${gidList(gids)}`);
  }

  async connect(): Promise<SqlConnection> {
    const connection = await this.#take(this.#handlers, () => [])
      .catch((error) => Promise.reject(this.#named(error)));
    let hasAnswered = false;
    return {
      dialect: connection.dialect,
      backend: connection.backend,
      hasBlocks: connection.hasBlocks,
      watchName: (listener) => connection.watchName?.(listener),
      query: async (text, parameters) => {
        const result = await connection.query<never>(text, parameters);
        hasAnswered = true;
        return result;
      },
      release: (shouldClose) => {
        connection.release(shouldClose);
        // Whatever broke it while it was idle has probably broken the others too.
        if (shouldClose && !hasAnswered) this.#handlers.closeIdle();
      },
    };
  }

  async close(): Promise<void> {
    this.closed.abort();
    await Promise.all([this.#own.close(), this.#handlers.close()]);
  }

  /** The error for a setting that an operator must change. */
  protected misconfigured(fix: string): ClusterError {
    return new ClusterError("NOT_PERMITTED", `Resource "${this.#name}": ${fix}`);
  }

  /** The error for a replica, which may become the primary. */
  protected notPrimary(): ClusterError {
    this.reconnect();
    return this.#named(REPLICA);
  }

  /** Makes the next statements open new connections, which may reach another server. */
  protected reconnect(): void {
    this.#own.closeIdle();
    this.#handlers.closeIdle();
  }

  /** Creates a marker table unless it exists. Several nodes may try at once. */
  protected async ensureMarkers(table: string, columns: string, definition: string): Promise<void> {
    const create = `create table if not exists ${table} ${definition}`;
    const isUsable = () => this.succeeds(`select ${columns}, created_at from ${table} limit 0`);
    if (await isUsable()) return;
    await this.succeeds(create);
    if (await isUsable()) return;
    throw this.misconfigured(
      `its user needs select, insert and delete on a table that it cannot create: ${create}`,
    );
  }

  /** Whether the server accepts a statement. It throws if the server is down. */
  protected async succeeds(statement: string): Promise<boolean> {
    if (await this.query(statement).catch(() => false)) return true;
    await this.query("select 1");
    return false;
  }

  protected async gids(statement: string): Promise<string[]> {
    return (await this.query<{ gid: string }>(statement)).map(({ gid }) => gid);
  }

  /** Runs statements on one connection, and returns the rows of the last. */
  protected query<Row>(...statements: string[]): Promise<Row[]> {
    return this.queryFor(() => statements);
  }

  /** `query` for statements that depend on the connection. */
  protected async queryFor<Row>(
    statementsFor: (connection: SqlConnection) => Statement[],
  ): Promise<Row[]> {
    if (this.#slots.waiting >= TX_BATCH) throw this.#named("too many statements are waiting");
    const outage = this.#outage;
    return await this.#slots.run(async () => {
      if (this.#outage !== outage) throw this.#outage?.error;
      const connection = await this.#take(this.#own, (opened) => this.setup(opened)).catch(
        (error) => {
          this.#outage = { error };
          throw error;
        },
      );
      const rows = await this.#run<Row>(connection, statementsFor(connection));
      connection.release(false);
      return rows;
    }).catch((error) => Promise.reject(this.#named(error)));
  }

  /** No connection to a replica enters a pool: there it would outlast the failover. */
  async #take(
    pool: SqlPool,
    setup: (connection: SqlConnection) => readonly string[],
  ): Promise<SqlConnection> {
    const connection = await pool.connect();
    if (connection.isNew !== true) return connection;
    const statements = [...setup(connection), this.role];
    const [row] = await this.#run<{ replica: unknown }>(connection, statements);
    if (!isOn(row?.replica)) return connection;
    connection.release(true);
    throw new Error(REPLICA);
  }

  /** A failure closes the connection. */
  async #run<Row>(connection: SqlConnection, statements: Statement[]): Promise<Row[]> {
    let silence: Error | undefined;
    const timer = this.clock.setTimer(STATEMENT_MS, () => {
      silence = new Error(`the server did not answer within ${STATEMENT_MS / 1_000} s`);
      this.#outage = { error: silence };
      connection.release(true);
      this.reconnect();
    });
    try {
      let rows: Row[] = [];
      for (const statement of statements) {
        ({ rows } = typeof statement === "string"
          ? await connection.query<Row>(statement)
          : await connection.query<Row>(statement.text, statement.parameters));
      }
      return rows;
    } catch (error) {
      // After a failover, a new connection may reach the new primary.
      connection.release(true);
      this.#own.closeIdle();
      throw silence ?? error;
    } finally {
      timer.cancel();
    }
  }

  #named(error: unknown): ClusterError {
    return error instanceof ClusterError && !error.retryable
      ? this.misconfigured(error.message)
      : new ClusterError("UNAVAILABLE", `Resource "${this.#name}": ${messageOf(error)}`);
  }
}
