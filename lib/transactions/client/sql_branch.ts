import {
  type Clock,
  ClusterError,
  type Millis,
  type SqlConnection,
  type SqlDialect,
  type SqlResult,
} from "../../core/mod.ts";
import {
  type Decision,
  gidLiteral,
  SERVER_GRACE_MS,
  SESSION_FENCE,
  TX_STEP_MS,
} from "../protocol/mod.ts";

type Step = "begin" | "prepare" | "rollback" | Decision;

const MARK = "insert into muster_branches (gid) values (GID)";
/**
 * PostgreSQL lets a handler end its transaction, or two branches share one. With this cursor,
 * COMMIT and a second enlistment fail, and so does the vote after a ROLLBACK.
 */
const GUARD =
  "declare muster_branch cursor with hold for select current_setting('a handler must not commit')";
/** Names the session for finishers and lowers its timeouts, until the transaction ends. */
const TAG =
  "select set_config('application_name', concat(GID, ' ', current_setting('application_name')::varchar(20)), true), " +
  "set_config(name, least(nullif(extract(epoch from current_setting(name)::interval), 0) * 1000, SECONDS * 1000)::int::text, true) " +
  "from unnest(array['statement_timeout', 'idle_in_transaction_session_timeout']) name";
const FENCE = `select pg_advisory_xact_lock_shared(${SESSION_FENCE})`;

/** In MySQL a named lock tells finishers which connection has the branch. */
const LOCK = "set @muster = get_lock(GID, 0), " +
  "@muster_idle = @@wait_timeout, @muster_wait = @@innodb_lock_wait_timeout, " +
  "wait_timeout = cast(least(@@wait_timeout, SECONDS) as unsigned), " +
  "innodb_lock_wait_timeout = cast(least(@@innodb_lock_wait_timeout, SECONDS) as unsigned)";
/** A finisher holds the second lock while it kills, so it cannot hit the connection's next user. */
const UNLOCK = "set wait_timeout = @muster_idle, innodb_lock_wait_timeout = @muster_wait, " +
  "@muster = get_lock(concat(GID, '!'), 5), @muster = release_lock(GID), " +
  "@muster = release_lock(concat(GID, '!'))";

/** The statements of each step: `rollback` comes before the vote, `abort` after it. */
const STATEMENTS: Readonly<Record<SqlDialect, Record<Step, readonly string[]>>> = {
  postgres: {
    // Without the savepoint, a failed statement would undo the name and the timeouts.
    begin: [`begin; ${GUARD}; ${TAG}; ${MARK}; savepoint muster_branch`],
    prepare: [`close muster_branch; prepare transaction GID; ${FENCE}`],
    rollback: [`rollback; ${FENCE}`],
    commit: ["commit prepared GID"],
    abort: ["rollback prepared GID"],
  },
  mysql: {
    begin: [LOCK, "xa start GID", MARK],
    prepare: ["xa end GID", "xa prepare GID"],
    rollback: ["xa end GID", "xa rollback GID", UNLOCK],
    commit: ["xa commit GID", UNLOCK],
    abort: ["xa rollback GID", UNLOCK],
  },
};

/** One database connection in a transaction. Any failure closes it, and so does silence. */
export class SqlBranch {
  readonly gid: string;
  readonly #clock: Clock;
  #connection: SqlConnection | undefined;
  #isPrepared = false;
  /** Fails the step in flight. A driver may never settle the statement of a closed connection. */
  #interrupt: ((error: Error) => void) | undefined;

  constructor(clock: Clock, gid: string, connection: SqlConnection) {
    this.gid = gid;
    this.#clock = clock;
    this.#connection = connection;
  }

  /** `leftMs` is the time until the transaction times out. */
  begin(leftMs: Millis): Promise<void> {
    return this.#run("begin", Math.ceil((leftMs + SERVER_GRACE_MS) / 1_000));
  }

  async prepare(): Promise<void> {
    await this.#run("prepare");
    this.#isPrepared = true;
  }

  /** Never fails: a node checks the result in the database, and finishes what is left. */
  async finish(decision: Decision): Promise<void> {
    await this.#run(this.#isPrepared ? decision : "rollback").catch(() => {});
    this.release(false);
  }

  /** Closing rolls back unprepared work, and leaves prepared work to the nodes. */
  release(shouldClose: boolean): void {
    this.#connection?.release(shouldClose);
    this.#connection = undefined;
    this.#interrupt?.(new Error("The database connection is closed"));
  }

  async #run(step: Step, seconds?: number): Promise<void> {
    const connection = this.#connection;
    if (connection === undefined) throw new Error("The database connection is closed");
    const timer = this.#clock.setTimer(TX_STEP_MS, () => {
      const message = `The database did not answer within ${TX_STEP_MS / 1_000} s`;
      this.#interrupt?.(new ClusterError("TIMEOUT", message));
    });
    try {
      for (const statement of STATEMENTS[connection.dialect][step]) {
        const text = statement.replaceAll("GID", gidLiteral(this.gid))
          .replaceAll("SECONDS", String(seconds));
        await new Promise((resolve, reject) => {
          this.#interrupt = reject;
          connection.query(text).then(resolve, reject);
        });
      }
    } catch (error) {
      this.release(true);
      throw error;
    } finally {
      this.#interrupt = undefined;
      timer.cancel();
    }
  }
}

/** What is used of a `pg` or `mysql2/promise` connection, pooled or not. */
interface DriverConnection {
  query(text: string): Promise<SqlResult<never>>;
  on(event: "error", listener: () => void): void;
  off(event: "error", listener: () => void): void;
  end(): Promise<void>;
  release?(shouldClose?: boolean): void;
  destroy?(): void;
  connection?: { stream?: { destroy(error: Error): void } };
}

/**
 * Adapts a connection of the application's own driver.
 *
 * @throws {TypeError} for anything else, such as a pool, whose statements could go anywhere.
 */
export function adaptConnection(given: unknown): SqlConnection {
  const has = (method: string): boolean => typeof Object(given)[method] === "function";
  if (!has("escapeLiteral") && (!has("beginTransaction") || has("promise"))) {
    throw new TypeError(
      "enlist needs a single connection of pg or mysql2/promise, such as () => pool.connect() " +
        "or () => pool.getConnection()",
    );
  }
  const driver = given as DriverConnection;
  // An unheard error event would end the process. The next statement reports the failure.
  const ignore = (): void => {};
  driver.on("error", ignore);
  return {
    dialect: has("escapeLiteral") ? "postgres" : "mysql",
    query: (text) => driver.query(text),
    release(shouldClose) {
      if (shouldClose && driver.destroy !== undefined) {
        // Otherwise mysql2 would leave the handler waiting forever for a statement in flight.
        driver.connection?.stream?.destroy(new Error("The database connection is closed"));
        return driver.destroy();
      }
      if (driver.release === undefined) return void driver.end().catch(ignore);
      if (!shouldClose) driver.off("error", ignore);
      driver.release(shouldClose);
    },
  };
}
