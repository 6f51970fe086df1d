import { ClusterError, type SqlConnection, type SqlDialect, type SqlPool } from "../../core/mod.ts";
import type { Connect, DriverConnection } from "./driver.ts";
import { connectFailure, isTlsUnusable } from "./failures.ts";
import { type DatabaseUrl, dialectOf, parseDatabaseUrl } from "./url.ts";

/** Idle connections kept. Callers bound those in use, and so does the server. */
const IDLE_CONNECTIONS = 32;

/** See `OpenSqlPool`. */
export async function openSqlPool(
  url: string,
  onNotification?: (payload: string) => void,
): Promise<SqlPool> {
  const dialect = dialectOf(url);
  // The drivers read these. On a terminal, Deno's permission prompt would stop the node.
  const variable = dialect === "mysql" ? "TZ" : "PGPASSFILE";
  if (Deno.permissions.querySync({ name: "env", variable }).state !== "granted") {
    throw new TypeError(`its driver needs --allow-env=${dialect === "mysql" ? "TZ" : "'PG*'"}`);
  }
  const parsed = parseDatabaseUrl(url, (name) => Deno.env.get(name));
  if (dialect === "mysql") return new Pool(parsed, (await import("./mysql.ts")).connect);
  const { connect } = await import("./postgres.ts");
  return new Pool(parsed, (url, onClosed) => connect(url, onClosed, onNotification));
}

/** Unlike the drivers' pools, it can close one connection in the middle of a statement. */
class Pool implements SqlPool {
  readonly dialect: SqlDialect;
  readonly ignoredOptions: readonly string[];
  readonly #url: DatabaseUrl;
  readonly #connect: Connect;
  readonly #idle = new Set<DriverConnection>();
  /** The open connections, each with the functions that fail its statements in flight. */
  readonly #open = new Map<DriverConnection, Set<(error: Error) => void>>();
  /** Connections that are being opened or closed. */
  readonly #pending = new Set<Promise<unknown>>();
  #isClosed = false;

  constructor(url: DatabaseUrl, connect: Connect) {
    this.dialect = url.dialect;
    this.ignoredOptions = url.ignored;
    this.#url = url;
    this.#connect = connect;
  }

  async connect(): Promise<SqlConnection> {
    if (this.#isClosed) throw closed();
    const [idle] = this.#idle;
    const connection = idle ?? await this.#track(this.#dial());
    this.#idle.delete(connection);
    let isReleased = false;
    return {
      dialect: this.dialect,
      backend: connection.backend,
      hasBlocks: connection.hasBlocks,
      isNew: idle === undefined,
      watchName: (listener) => connection.watchName?.(listener),
      query: (text, parameters) =>
        new Promise((resolve, reject) => {
          const inFlight = this.#open.get(connection);
          if (isReleased || inFlight === undefined) return reject(closed());
          inFlight.add(reject);
          connection.query<never>(text, parameters).then(resolve, reject)
            .then(() => inFlight.delete(reject));
        }),
      release: (shouldClose) => {
        if (isReleased) return;
        isReleased = true;
        if (shouldClose || this.#idle.size >= IDLE_CONNECTIONS) this.#discard(connection);
        else if (this.#open.has(connection)) this.#idle.add(connection);
      },
    };
  }

  closeIdle(): void {
    for (const connection of this.#idle) this.#discard(connection);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    for (const connection of this.#open.keys()) this.#discard(connection);
    while (this.#pending.size > 0) await Promise.allSettled(this.#pending);
  }

  async #dial(): Promise<DriverConnection> {
    let connection: DriverConnection | undefined;
    const open = (url: DatabaseUrl): Promise<DriverConnection> =>
      this.#connect(url, () => connection && this.#discard(connection));
    try {
      connection = await open(this.#url).catch((error) => {
        if (this.#url.tls.mode !== "prefer" || !isTlsUnusable(error)) throw error;
        return open({ ...this.#url, tls: { mode: "disable" } });
      });
    } catch (error) {
      throw connectFailure(error, this.#url.secrets);
    }
    this.#open.set(connection, new Set());
    if (this.#isClosed) this.#discard(connection);
    return connection;
  }

  #discard(connection: DriverConnection): void {
    for (const fail of this.#open.get(connection) ?? []) fail(closed());
    this.#idle.delete(connection);
    if (this.#open.delete(connection)) void this.#track(connection.close());
  }

  #track<T>(work: Promise<T>): Promise<T> {
    const forget = (): boolean => this.#pending.delete(work);
    this.#pending.add(work);
    work.then(forget, forget);
    return work;
  }
}

function closed(): ClusterError {
  return new ClusterError("UNAVAILABLE", "the database connection is closed");
}
