import type { SqlConnection, SqlDialect, SqlResult } from "../../core/mod.ts";
import { type Decision, gidLiteral } from "../protocol/mod.ts";

type Step = "begin" | "prepare" | "rollback" | Decision;

const MARK = "insert into muster_branches (gid) values (GID)";
/**
 * PostgreSQL lets a handler end its transaction, or two branches share one. With this cursor,
 * COMMIT and a second enlistment fail, and so does the vote after a ROLLBACK.
 */
const GUARD =
  "declare muster_branch cursor with hold for select current_setting('a handler must not commit')";

/**
 * The statements of each step: `rollback` comes before the vote, `abort` after it. In MySQL a named
 * lock tells finishers that the preparing connection is still open.
 */
const STATEMENTS: Readonly<Record<SqlDialect, Record<Step, readonly string[]>>> = {
  postgres: {
    begin: [`begin; ${GUARD}; ${MARK}`],
    prepare: ["close muster_branch; prepare transaction GID"],
    rollback: ["rollback"],
    commit: ["commit prepared GID"],
    abort: ["rollback prepared GID"],
  },
  mysql: {
    begin: ["do get_lock(GID, 0)", "xa start GID", MARK],
    prepare: ["xa end GID", "xa prepare GID"],
    rollback: ["xa end GID", "xa rollback GID", "do release_lock(GID)"],
    commit: ["xa commit GID", "do release_lock(GID)"],
    abort: ["xa rollback GID", "do release_lock(GID)"],
  },
};

/** One database connection in a transaction. Any failure closes it. */
export class SqlBranch {
  readonly gid: string;
  #connection: SqlConnection | undefined;
  #isPrepared = false;

  constructor(gid: string, connection: SqlConnection) {
    this.gid = gid;
    this.#connection = connection;
  }

  begin(): Promise<void> {
    return this.#run("begin");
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
  }

  async #run(step: Step): Promise<void> {
    const connection = this.#connection;
    if (connection === undefined) throw new Error("The database connection is closed");
    try {
      for (const statement of STATEMENTS[connection.dialect][step]) {
        await connection.query(statement.replaceAll("GID", gidLiteral(this.gid)));
      }
    } catch (error) {
      this.release(true);
      throw error;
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
      if (shouldClose && driver.destroy !== undefined) return driver.destroy();
      if (driver.release === undefined) return void driver.end().catch(ignore);
      if (!shouldClose) driver.off("error", ignore);
      driver.release(shouldClose);
    },
  };
}
