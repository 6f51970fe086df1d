import mysql from "npm:mysql2@3.27.0";
import type { TLSSocket } from "node:tls";
import { CONNECT_MS, type DriverConnection } from "./driver.ts";
import { secureOptionsOf } from "./tls.ts";
import type { DatabaseUrl } from "./url.ts";

/** The capability flag of a server that offers TLS. */
const CLIENT_SSL = 0x800;

/** A connection, with what the driver's types omit. */
type Connection = mysql.Connection & {
  readonly config: { readonly host: string };
  readonly serverCapabilityFlags: number;
  readonly stream: TLSSocket;
  readonly _handshakePacket?: { readonly serverVersion: string };
  startTLS(onSecure: (error?: Error) => void): void;
  _handleNetworkError(error: { code?: string }): void;
};

/** Opens a connection to MySQL or MariaDB. */
export async function connect(url: DatabaseUrl, onClosed: () => void): Promise<DriverConnection> {
  const inner = await logIn(url);
  const connection = inner.promise();
  connection.on("error", onClosed);
  connection.on("end", onClosed);
  return {
    hasBlocks: inner._handshakePacket?.serverVersion.includes("MariaDB") === true,
    async query(text, parameters = []) {
      const [result] = parameters.length > 0
        ? await connection.execute(text, parameters as never[])
        : await connection.query(text);
      return Array.isArray(result)
        ? { rows: result as never[], rowCount: result.length }
        : { rows: [], rowCount: result.affectedRows };
    },
    close: () => Promise.resolve(connection.destroy()),
  };
}

function logIn({ base, options, tls }: DatabaseUrl): Promise<Connection> {
  const secure = secureOptionsOf(tls.trustsRds ? { ca: { text: rdsBundle() }, ...tls } : tls);
  const { username, password } = new URL(base);
  const connection = mysql.createConnection({
    uri: `${base}?${new URLSearchParams([...options])}`,
    ...username === "" && { user: options.get("user") ?? "" },
    ...password === "" && { password: options.get("password") ?? "" },
    ...secure && { ssl: secure },
    connectTimeout: CONNECT_MS,
    supportBigNumbers: true,
    maxPreparedStatements: 64,
    trace: false,
  }) as Connection;
  // The driver has no "prefer", and a server blocks a host that abandons many handshakes.
  if (tls.mode === "prefer") {
    const { ssl } = connection.config;
    const get = () => (connection.serverCapabilityFlags & CLIENT_SSL) !== 0 && ssl;
    Object.defineProperty(connection.config, "ssl", { get });
  }
  // The driver takes no check of ours, and its own takes an IP address for "localhost". This runs
  // between the TLS handshake and the password.
  const startTls = connection.startTLS.bind(connection);
  connection.startTLS = (onSecure) =>
    startTls((error) => {
      const { config, stream } = connection;
      onSecure(error ?? secure?.checkServerIdentity(config.host, stream.getPeerCertificate(true)));
    });
  // When a server refuses a login and closes, a cancelled TLS write can overtake its reason.
  const fail = connection._handleNetworkError.bind(connection);
  let isLoggedIn = false;
  connection._handleNetworkError = (error) => {
    if (isLoggedIn || error.code !== "ECANCELED") fail(error);
  };
  return new Promise((resolve, reject) => {
    connection.once("connect", () => {
      isLoggedIn = true;
      resolve(connection);
    });
    connection.on("error", (error) => {
      if (isLoggedIn) return;
      connection.stream.destroy();
      reject(error);
    });
  });
}

function rdsBundle(): string {
  const { ConnectionConfig } = mysql as unknown as {
    ConnectionConfig: { getSSLProfile(name: string): { ca: string[] } };
  };
  return ConnectionConfig.getSSLProfile("Amazon RDS").ca.join("\n");
}
