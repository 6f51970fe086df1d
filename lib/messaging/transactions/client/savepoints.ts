import { branchOf, dialectOf, ended } from "./sql_branch.ts";

/** A statement with which an ORM begins or ends a transaction, and the options after it. */
const CONTROL = /^\s*(begin|start\s+transaction|commit|rollback)\b([^;]*);?\s*$/i;
/** MySQL's error number for a deadlock, which rolls back the savepoints too. */
const DEADLOCK = 1213;

interface Queryable {
  query(statement: unknown, ...rest: unknown[]): Promise<unknown>;
}

/** What Kysely's PostgreSQL and MySQL dialects use of a pool. */
export interface SavepointPool {
  /** Empty: it opens no connections. */
  readonly options: object;
  /** Lends the connection, as a pool of `pg` does. */
  connect<Client>(): Promise<Client>;
  /** Lends the connection, as a pool of `mysql2` does. */
  getConnection<Client>(callback: (error: unknown, connection: Client) => void): void;
  /** Does nothing: Muster releases the connection. */
  end(callback?: (error: unknown) => void): Promise<void>;
}

/**
 * Wraps an enlisted connection of `pg` or `mysql2/promise` for an ORM such as Drizzle. The ORM's
 * `BEGIN`, `COMMIT` and `ROLLBACK` act on a savepoint, and `release` and `end` do nothing. Once
 * the transaction has voted or aborted, every statement fails.
 *
 * @throws {TypeError} for anything but such a connection.
 */
export function savepointConnection<Connection extends object>(connection: Connection): Connection {
  if (dialectOf(connection) === undefined) {
    throw new TypeError(
      "Expected the pg or mysql2/promise connection that `await enlist()` returns",
    );
  }
  const branch = branchOf.get(connection);
  /** A late statement would commit on its own, or join the connection's next transaction. */
  const whileOpen = (method: string) => (...args: unknown[]): Promise<unknown> => {
    if (branch?.isOpen !== false) return Object(connection)[method](...args);
    // A cursor or stream of pg has no promise that its caller would await.
    if (typeof Object(args[0]).submit === "function") throw ended();
    const callback = args.at(-1);
    if (typeof callback !== "function") return Promise.reject(ended());
    return Promise.resolve().then(() => callback(ended()));
  };
  const driver: Queryable = { query: whileOpen("query") };
  // Wrappers can nest, and in MySQL a savepoint replaces any other of its name.
  const savepoint = `savepoint muster_${crypto.randomUUID().replaceAll("-", "")}`;
  let isOpen = false;
  let hasDeadlocked = false;

  async function begin(options: string): Promise<unknown> {
    if (options !== "") {
      throw new TypeError(
        `An inner transaction cannot be "${options}": pass an isolation level to enlist`,
      );
    }
    // The rollback of one would undo the work of the other.
    if (isOpen) throw new Error("Inner transactions cannot overlap: await each one");
    isOpen = true;
    return await driver.query(savepoint).catch((error) => {
      isOpen = false;
      throw error;
    });
  }

  function checkOpen(): void {
    if (!isOpen) throw new Error("No inner transaction is open");
  }

  async function commit(): Promise<unknown> {
    checkOpen();
    const result = await driver.query(`release ${savepoint}`);
    isOpen = false;
    return result;
  }

  async function rollback(): Promise<unknown> {
    checkOpen();
    isOpen = false;
    // A missing savepoint would hide the deadlock from the caller. The branch cannot commit.
    return hasDeadlocked ? [[]] : await driver.query(`rollback to ${savepoint}`);
  }

  function query(statement: unknown, ...rest: unknown[]): unknown {
    const { text, sql } = Object(statement);
    const [, verb = "", tail = ""] = CONTROL.exec(String(text ?? sql ?? statement)) ?? [];
    const options = tail.trim().replace(/^(?:transaction|work)\b\s*/i, "");
    const begins = /^(?:begin|start)/i.test(verb);
    if (begins || (verb !== "" && options === "")) {
      const done = begins ? begin(options) : /commit/i.test(verb) ? commit() : rollback();
      const callback = rest.at(-1) as (error: unknown, result?: unknown) => void;
      if (typeof callback !== "function") return done;
      return void done.then((result) => callback(null, result), callback);
    }
    const result = driver.query(statement, ...rest);
    if (!(result instanceof Promise)) return result;
    return result.catch((error) => {
      hasDeadlocked ||= error?.errno === DEADLOCK;
      throw error;
    });
  }

  const overrides: Record<PropertyKey, unknown> = {
    query,
    release() {},
    end: () => Promise.resolve(),
    ...dialectOf(connection) === "mysql" && {
      beginTransaction: () => begin(""),
      commit,
      rollback,
      execute: whileOpen("execute"),
      prepare: whileOpen("prepare"),
    },
  };
  return new Proxy(connection, {
    get(target, key) {
      if (Object.hasOwn(overrides, key)) return overrides[key];
      // ORMs stream from mysql2's inner connection.
      if (key === "connection" && branch?.isOpen === false) throw ended();
      const value = Reflect.get(target, key);
      return typeof value === "function" && key !== "constructor" ? value.bind(target) : value;
    },
  });
}

/**
 * Like {@linkcode savepointConnection}, for an ORM that takes a pool, such as Kysely.
 *
 * @throws {TypeError} for anything but a connection of `pg` or `mysql2/promise`.
 */
export function savepointPool(connection: object): SavepointPool {
  const wrapped = savepointConnection(connection) as Queryable & { connection: Queryable };
  const withCallbacks = {
    query(text: string, values: unknown[], done?: (error: unknown, rows?: unknown) => void) {
      // Without a callback, the caller wants the driver's stream.
      if (done === undefined) return wrapped.connection.query(text, values);
      return wrapped.query(text, values).then(
        (result) => done(null, (result as unknown[])[0]),
        done,
      );
    },
    release() {},
  };
  return {
    options: {},
    connect: () => Promise.resolve(wrapped as never),
    getConnection: (callback) => callback(null, withCallbacks as never),
    end: (callback) => Promise.resolve(callback?.(null)),
  };
}
