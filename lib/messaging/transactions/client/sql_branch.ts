import {
  type Clock,
  ClusterError,
  messageOf,
  type Millis,
  type SqlConnection,
  type SqlDialect,
  type SqlResult,
} from "../../../base/core/mod.ts";
import type { EnlistOptions, IsolationLevel } from "../../../base/rpc/mod.ts";
import {
  type Decision,
  FINGERPRINTS,
  gidLiteral,
  type JobCommit,
  jobLiteral,
  OTHER_DATABASE,
  SERVER_GRACE_MS,
  SESSION_FENCE,
  TX_STEP_MS,
} from "../protocol/mod.ts";

type Step =
  | "begin"
  | "adopt"
  | "prepare"
  | "restore"
  | "job"
  | "restoreJob"
  | "rollback"
  | Decision;

const MARK = "insert into muster_branches (gid) values (GID)";
/** PostgreSQL's errors quote it: as a cursor that is missing, or a setting that is unknown. */
const RULE = "a handler must not commit or roll back";
const ALREADY_OPEN = "a transaction is already open";
/** `SEAL` would commit the work of a transaction that is already open. */
const IDLE = "when transaction_timestamp() <> statement_timestamp() " +
  `then current_setting('${ALREADY_OPEN}')`;
/** Keeps the READ WRITE of `SEAL` from overriding the server's default. */
const WRITABLE = "when current_setting('default_transaction_read_only')::bool " +
  "then current_setting('the database is read-only')";
/**
 * Makes the transactions after ours read-only. It must commit to outlast a ROLLBACK. Behind a
 * pooler, which announces another process id, the setting would reach other clients instead.
 */
const SEAL = "when pg_backend_pid() = BACKEND " +
  "then set_config('default_transaction_read_only', 'on', false)";
/** The three share a statement, since each statement costs more than its work. */
const BEGIN = `begin; savepoint muster_idle; select case ${IDLE} ${WRITABLE} ${SEAL} end; ` +
  "commit; begin read write";
const UNSEAL = "reset default_transaction_read_only";
/** COMMIT evaluates this cursor and fails; if we cannot watch the driver, it ends the session. */
const GUARD = `declare "${RULE}" cursor with hold for select ` +
  `set_config('exit_on_error', 'UNWATCHED', true), current_setting('${RULE}')`;
/** PostgreSQL cuts `application_name` to this length. */
const NAME_BYTES = 63;
const SAVE_ROLE = "set_config('muster.login', session_user, true), " +
  "set_config('muster.role', current_setting('role'), true), " +
  "set_config('muster.path', current_setting('search_path'), true)";
const ROLE_CHANGED = "the handler has changed its role";
/** MOVE fails if the transaction has ended. Unlike CLOSE, it leaves the guard for `restore`. */
const CHECK_ROLE = `move 0 in "${RULE}"; savepoint muster_vote; ` +
  `select current_setting('${ROLE_CHANGED}') where current_setting('muster.login') <> '' ` +
  "and (session_user, current_setting('role')) " +
  "<> (current_setting('muster.login'), current_setting('muster.role'))";
/**
 * Only the role that prepares a transaction can finish it, so a handler's change of role is undone,
 * unless the new role may be the nodes' user. Deferred triggers run first.
 * An adopted transaction's role may have been local, so it must not become the session's.
 */
const RESTORE_ROLE = "rollback to muster_vote; set constraints all immediate; " +
  "select set_config('session_authorization', current_setting('muster.login'), ADOPTED), " +
  "set_config('role', current_setting('muster.role'), ADOPTED) " +
  "where not exists (select from pg_class c, pg_roles r " +
  "where relname = 'muster_branches' and rolname = current_user " +
  "and (relowner = r.oid or rolcanlogin and has_table_privilege(c.oid, 'delete')))";
/** Names the session for finishers and lowers its timeouts, until the transaction ends. */
const TAG = "select set_config('application_name', " +
  "concat(GID, ' ', current_setting('application_name')::varchar(20)), true), " +
  ["statement_timeout", "idle_in_transaction_session_timeout"].map((name) =>
    `case when nullif(current_setting('${name}'), '0')::interval <= 'SECONDS s' ` +
    `then null else set_config('${name}', 'SECONDS s', true) end`
  ).join(", ");
const FENCE = `select pg_advisory_xact_lock_shared(${SESSION_FENCE})`;
const PREPARE = `close "${RULE}"; prepare transaction GID; ${UNSEAL}; ${FENCE}`;
/** Unlike PREPARE, COMMIT would obey a handler that has turned `synchronous_commit` off. */
const DURABLE = "when current_setting('synchronous_commit') = 'off' " +
  "then set_config('synchronous_commit', 'on', true)";
/** Like `CHECK_ROLE`. A job's marker also needs the original `search_path`. */
const CHECK_JOB = `move 0 in "${RULE}"; savepoint muster_vote; select case ` +
  "when (session_user, current_setting('role'), current_setting('search_path')) <> " +
  "(current_setting('muster.login'), current_setting('muster.role'), " +
  "current_setting('muster.path')) " +
  `then current_setting('${ROLE_CHANGED} or search_path') ${DURABLE} end`;
const RESTORE_JOB = `${RESTORE_ROLE}; ` +
  `select set_config('search_path', current_setting('muster.path'), true), case ${DURABLE} end`;
const COMMIT_JOB = "insert into muster_jobs (id, result) " +
  `values (JOB, decode(case ${FINGERPRINTS.postgres} when FINGERPRINT then RESULT ` +
  `else current_setting('${OTHER_DATABASE}') end, 'hex')); ` +
  `close "${RULE}"; commit; ${UNSEAL}; ${FENCE}`;

/** In MySQL a named lock tells finishers which connection has the branch. */
const LOCK = "set @muster = get_lock(GID, 0), " +
  "@muster_idle = @@wait_timeout, @muster_wait = @@innodb_lock_wait_timeout, " +
  "wait_timeout = cast(least(@@wait_timeout, SECONDS) as unsigned), " +
  "innodb_lock_wait_timeout = cast(least(@@innodb_lock_wait_timeout, SECONDS) as unsigned)";
/** A finisher holds the second lock while it kills, so it cannot hit the connection's next user. */
const UNLOCK = "set wait_timeout = @muster_idle, innodb_lock_wait_timeout = @muster_wait, " +
  "@muster = get_lock(concat(GID, '!'), 5), @muster = release_lock(GID), " +
  "@muster = release_lock(concat(GID, '!'))";
/** Fails in another database, and after a reconnection, which has lost the work. */
const MARK_JOB = "insert into muster_jobs (id, result) " +
  "values (if(is_used_lock(GID) = connection_id(), JOB, null), " +
  `if(${FINGERPRINTS.mysql} = FINGERPRINT, unhex(RESULT), null))`;

/** Without the savepoint, a failed statement would undo the name and the timeouts. */
const START = `ISOLATION; ${GUARD}; ${TAG}, ${SAVE_ROLE}; ${MARK}; savepoint muster_branch`;

const SET_ISOLATION: ReadonlyMap<unknown, string> = new Map<IsolationLevel, string>([
  ["read committed", "set transaction isolation level read committed"],
  ["repeatable read", "set transaction isolation level repeatable read"],
  ["serializable", "set transaction isolation level serializable"],
]);

/**
 * The statements of each step: `adopt` follows a `begin` that found an open transaction,
 * `restore` a `prepare` that found another role. `rollback` comes before the vote, `abort` after.
 * `job` commits in one phase, and `restoreJob` is its `restore`.
 */
const STATEMENTS: Readonly<Record<SqlDialect, Record<Step, readonly string[]>>> = {
  postgres: {
    begin: [`${BEGIN}; ${START}`],
    adopt: [`rollback to muster_idle; release muster_idle; ${START}`],
    prepare: [`${CHECK_ROLE}; ${PREPARE}`],
    restore: [`${RESTORE_ROLE}; ${PREPARE}`],
    job: [`${CHECK_JOB}; ${COMMIT_JOB}`],
    restoreJob: [`${RESTORE_JOB}; ${COMMIT_JOB}`],
    rollback: [`rollback; ${UNSEAL}; ${FENCE}`],
    commit: ["commit prepared GID"],
    abort: ["rollback prepared GID"],
  },
  mysql: {
    // An XA transaction refuses BEGIN, COMMIT and ROLLBACK, and all writes after a deadlock.
    begin: [LOCK, "ISOLATION", "xa start GID", MARK],
    adopt: [],
    prepare: ["xa end GID", "xa prepare GID"],
    restore: [],
    job: [
      MARK_JOB,
      "xa end GID",
      "xa commit GID one phase",
      UNLOCK,
    ],
    restoreJob: [],
    rollback: ["xa end GID", "xa rollback GID", UNLOCK],
    commit: ["xa commit GID", UNLOCK],
    abort: ["xa rollback GID", UNLOCK],
  },
};

/** The same in fewer round trips. A block stops at its first error, as separate statements do. */
const IN_BLOCKS: Readonly<Record<Step, readonly string[]>> = {
  // A proxy must see XA START, to keep the transaction on one server.
  begin: ["ISOLATION", "xa start GID", block([LOCK, MARK])],
  adopt: [],
  prepare: [block(STATEMENTS.mysql.prepare)],
  restore: [],
  job: [block(STATEMENTS.mysql.job)],
  restoreJob: [],
  rollback: [block(STATEMENTS.mysql.rollback)],
  commit: [block(STATEMENTS.mysql.commit)],
  abort: [block(STATEMENTS.mysql.abort)],
};

function block(statements: readonly string[]): string {
  return `begin not atomic ${statements.join("; ")}; end`;
}

function isRoleChange({ dialect }: SqlConnection, error: unknown): boolean {
  return dialect === "postgres" && messageOf(error).includes(ROLE_CHANGED);
}

/** @throws {TypeError} unless the options of `enlist` are valid. */
export function checkEnlistOptions(options: EnlistOptions): void {
  if (
    typeof options !== "object" || options === null || "then" in options ||
    Object.keys(options).some((key) => key !== "isolation")
  ) {
    throw new TypeError("enlist takes a function that returns a connection, and { isolation }");
  }
  if (options.isolation !== undefined && !SET_ISOLATION.has(options.isolation)) {
    throw new TypeError(
      'The isolation level must be "read committed", "repeatable read" or "serializable"',
    );
  }
}

/** The branch that last enlisted each connection of an application's driver. */
export const branchOf: WeakMap<object, { readonly isOpen: boolean }> = new WeakMap();

/** The error for work that comes after its branch has voted or aborted. */
export function ended(): ClusterError {
  return new ClusterError("TX_ABORTED", "The transaction has ended at this participant");
}

/** One database connection in a transaction. Any failure closes it, and so does silence. */
export class SqlBranch {
  readonly gid: string;
  /** Set once a handler has ended the database transaction. */
  misuse: Error | undefined;
  readonly #clock: Clock;
  #connection: SqlConnection | undefined;
  #isAdopted = false;
  #isPrepared = false;
  /** The SQL literals of a one-phase job's marker. */
  #marker = { job: "", result: "", fingerprint: "" };
  /** Fails the step in flight. A driver may never settle the statement of a closed connection. */
  #interrupt: ((error: Error) => void) | undefined;

  constructor(clock: Clock, gid: string, connection: SqlConnection) {
    this.gid = gid;
    this.#clock = clock;
    this.#connection = connection;
  }

  /** `leftMs` is the time until the transaction times out. */
  async begin(leftMs: Millis, isolation: IsolationLevel | undefined): Promise<void> {
    let tag = "";
    this.#connection?.watchName?.((name) => tag = name);
    await this.#run("begin", Math.ceil((leftMs + SERVER_GRACE_MS) / 1_000), isolation);
    // When the transaction ends, also behind a pooler, the session gets back the name that `TAG`
    // has cut and prefixed. Any other name is the handler's own choice.
    this.#connection?.watchName?.((name) => {
      if (`${this.gid} ${name.slice(0, 20)}`.slice(0, NAME_BYTES) !== tag) return;
      this.misuse = new Error(
        `The database transaction has ended: ${RULE}. ` +
          "Give an ORM savepointConnection() or savepointPool()",
      );
      this.release(true);
    });
  }

  async prepare(): Promise<void> {
    await this.#run("prepare");
    this.#isPrepared = true;
  }

  /** Commits in one phase, with the job's marker. After an error the outcome is unknown. */
  async commitJob({ job, result, fingerprint }: JobCommit): Promise<void> {
    if (!/^[0-9a-f]+$/.test(result + fingerprint)) {
      throw new TypeError("Invalid job result or fingerprint");
    }
    this.#marker = { job: jobLiteral(job), result: `'${result}'`, fingerprint: `'${fingerprint}'` };
    await this.#run("job");
    this.release(false);
  }

  /** Never fails: a node checks the result in the database, and finishes what is left. */
  async finish(decision: Decision): Promise<void> {
    await this.#run(this.#isPrepared ? decision : "rollback").catch(() => {});
    this.release(false);
  }

  /** Closing rolls back unprepared work, and leaves prepared work to the nodes. */
  release(shouldClose: boolean): void {
    this.#connection?.watchName?.(undefined);
    this.#connection?.release(shouldClose);
    this.#connection = undefined;
    this.#interrupt?.(new Error("The database connection is closed"));
  }

  async #run(step: Step, seconds?: number, isolation?: IsolationLevel): Promise<void> {
    const connection = this.#connection;
    if (connection === undefined) {
      throw this.misuse ?? new Error("The database connection is closed");
    }
    if (step !== "begin" && step !== "adopt") connection.watchName?.(undefined);
    const timer = this.#clock.setTimer(TX_STEP_MS, () => {
      const message = `The database did not answer within ${TX_STEP_MS / 1_000} s`;
      this.#interrupt?.(new ClusterError("TIMEOUT", message));
    });
    const steps = connection.hasBlocks ? IN_BLOCKS : STATEMENTS[connection.dialect];
    try {
      for (const statement of steps[step]) {
        const text = statement.replaceAll("GID", gidLiteral(this.gid))
          .replaceAll("SECONDS", String(seconds))
          .replaceAll("BACKEND", String(connection.backend ?? 0))
          .replaceAll("ADOPTED", String(this.#isAdopted))
          .replace("UNWATCHED", String(connection.watchName === undefined))
          .replace("ISOLATION", SET_ISOLATION.get(isolation) ?? "")
          .replace("JOB", this.#marker.job)
          .replace("FINGERPRINT", this.#marker.fingerprint)
          .replace("RESULT", this.#marker.result);
        if (text === "") continue;
        await new Promise((resolve, reject) => {
          this.#interrupt = reject;
          connection.query(text).then(resolve, reject);
        });
      }
    } catch (error) {
      if (step === "begin" && messageOf(error).includes(ALREADY_OPEN)) {
        timer.cancel();
        this.#isAdopted = true;
        return await this.#run("adopt", seconds, isolation);
      }
      if ((step === "prepare" || step === "job") && isRoleChange(connection, error)) {
        timer.cancel();
        return await this.#run(step === "job" ? "restoreJob" : "restore");
      }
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
  processID?: number | null;
  connection?: {
    stream?: { destroy(error: Error): void };
    on(event: "parameterStatus", listener: (status: ParameterStatus) => void): void;
    off(event: "parameterStatus", listener: (status: ParameterStatus) => void): void;
  };
}

interface ParameterStatus {
  readonly parameterName: string;
  readonly parameterValue: string;
}

/** Recognizes a single connection of `pg` or `mysql2/promise`. */
export function dialectOf(given: unknown): SqlDialect | undefined {
  const has = (method: string): boolean => typeof Object(given)[method] === "function";
  if (has("escapeLiteral")) return "postgres";
  return has("beginTransaction") && !has("promise") ? "mysql" : undefined;
}

/**
 * Adapts a connection of the application's own driver.
 *
 * @throws {TypeError} for anything else, such as a pool, whose statements could go anywhere.
 */
export function adaptConnection(given: unknown): SqlConnection {
  const dialect = dialectOf(given);
  if (dialect === undefined) {
    throw new TypeError(
      "enlist needs a single connection of pg or mysql2/promise, such as () => pool.connect() " +
        "or () => pool.getConnection()",
    );
  }
  const driver = given as DriverConnection;
  // An unheard error event would end the process. The next statement reports the failure.
  const ignore = (): void => {};
  driver.on("error", ignore);
  let onName: ((name: string) => void) | undefined;
  const onStatus = ({ parameterName, parameterValue }: ParameterStatus): void => {
    if (parameterName === "application_name") onName?.(parameterValue);
  };
  driver.connection?.on("parameterStatus", onStatus);
  return {
    dialect,
    backend: driver.processID ?? undefined,
    ...driver.connection && { watchName: (listener) => onName = listener },
    query: (text) => driver.query(text),
    release(shouldClose) {
      driver.connection?.off("parameterStatus", onStatus);
      if (shouldClose && driver.destroy !== undefined) {
        // Otherwise mysql2 would leave the handler waiting forever for a statement in flight.
        driver.connection?.stream?.destroy(new Error("The database connection is closed"));
        return driver.destroy();
      }
      // Every mysql2 connection has `release`, but it throws unless the inner one has it too.
      const isPooled = "release" in (dialect === "mysql" ? driver.connection ?? driver : driver);
      if (!isPooled) return void driver.end().catch(ignore);
      if (!shouldClose) driver.off("error", ignore);
      driver.release?.(shouldClose);
    },
  };
}
