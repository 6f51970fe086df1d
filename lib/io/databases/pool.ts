import { ClusterError, type SqlConnection, type SqlDialect, type SqlPool } from "../../core/mod.ts";
import type { Connect, DriverConnection } from "./driver.ts";

/** Idle connections kept. Callers bound those in use, and so does the server. */
const IDLE_CONNECTIONS = 32;

const DIALECTS: ReadonlyMap<string | undefined, SqlDialect> = new Map([
  ["postgres:", "postgres"],
  ["postgresql:", "postgres"],
  ["mysql:", "mysql"],
  ["mariadb:", "mysql"],
]);

/** The fixes for errors that waiting does not cure, by their codes. */
const REFUSALS: readonly (readonly [RegExp, string])[] = [
  [/^28P01$|^ER_ACCESS_DENIED/, "the login was refused: check the user and password in its URL"],
  [/^28000$|^ER_HOST_NOT/, "the login was refused: allow its user from this host, or enable TLS"],
  [
    /^3D000$|^42501$|^ER_BAD_DB|^ER_DBACCESS/,
    "check the database name in its URL, and its user's grants",
  ],
  [
    /CERT|SSL|SECURE_TRANSPORT|^UNABLE_TO_VERIFY|^ENOENT$/,
    "TLS failed: check the TLS options in its URL",
  ],
  [
    /^PUBLIC_KEY_|^AUTH_SWITCH_/,
    "MySQL's login needs TLS: add ?ssl={} to its URL, or on a trusted network " +
    "?allowPublicKeyRetrieval=true",
  ],
  [/^42704$/, "its URL has an unknown option"],
  [/^NotCapable$/, "Deno needs --allow-net for its host, and --allow-read for its TLS files"],
];

/** See `OpenSqlPool`. */
export async function openSqlPool(
  url: string,
  onNotification?: (payload: string) => void,
): Promise<SqlPool> {
  const parsed = URL.parse(url);
  const dialect = DIALECTS.get(parsed?.protocol);
  if (
    dialect === undefined || !parsed?.hostname || !parsed.username || /%(?![\da-f]{2})/i.test(url)
  ) {
    throw new TypeError(
      "expected postgres://USER:PASSWORD@HOST:PORT/DATABASE or mysql://…, with special " +
        "characters percent-encoded",
    );
  }
  // The drivers read these. On a terminal, Deno's permission prompt would stop the node.
  const variable = dialect === "mysql" ? "TZ" : "PGPASSFILE";
  if (Deno.permissions.querySync({ name: "env", variable }).state !== "granted") {
    throw new TypeError(`its driver needs --allow-env=${dialect === "mysql" ? "TZ" : "'PG*'"}`);
  }
  if (dialect === "mysql") return new Pool(dialect, url, (await import("./mysql.ts")).connect);
  const { connect } = await import("./postgres.ts");
  return new Pool(dialect, url, (url, onClosed) => connect(url, onClosed, onNotification));
}

/** Unlike the drivers' pools, it can close one connection in the middle of a statement. */
class Pool implements SqlPool {
  readonly dialect: SqlDialect;
  readonly #url: string;
  readonly #connect: Connect;
  readonly #idle = new Set<DriverConnection>();
  /** The open connections, each with the functions that fail its statements in flight. */
  readonly #open = new Map<DriverConnection, Set<(error: Error) => void>>();
  /** Connections that are being opened or closed. */
  readonly #pending = new Set<Promise<unknown>>();
  #isClosed = false;

  constructor(dialect: SqlDialect, url: string, connect: Connect) {
    this.dialect = dialect;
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
      isNew: idle === undefined,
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
    try {
      connection = await this.#connect(this.#url, () => connection && this.#discard(connection));
    } catch (error) {
      // Only the code is reported, because a driver's message may quote the URL.
      const { name, code = name } = error as { name: string; code?: string };
      const fix = REFUSALS.find(([codes]) => codes.test(code))?.[1];
      throw fix !== undefined
        ? new ClusterError("NOT_PERMITTED", `${fix} (${code})`)
        : new ClusterError(
          "UNAVAILABLE",
          `cannot connect (${code}): check that the server is running at the host and port in its URL`,
        );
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
