import {
  type ConnectionOptions,
  createServer,
  type Server,
  type TlsOptions,
  type TLSSocket,
} from "node:tls";
import { HANDSHAKE_MS, type LinkCredentials, type Millis } from "../../core/mod.ts";
import type { ConnDuplex } from "./conn_duplex.ts";

/**
 * Accepts one handshake at a time. A `node:tls` server does not say which stream a finished
 * handshake belongs to, so each gets its own server, which takes 0.3 ms to create.
 */
class HandshakeServer {
  readonly credentials: LinkCredentials;
  readonly #server: Server;
  #done: ((socket: TLSSocket | undefined) => void) | undefined;

  constructor(credentials: LinkCredentials, handshakeMs: Millis) {
    this.credentials = credentials;
    this.#server = createServer({
      ...tlsOptions(credentials),
      // A failed handshake stays in memory until this timeout, two minutes by default.
      handshakeTimeout: handshakeMs,
    });
    this.#server.on("secureConnection", (socket: TLSSocket) => this.#end(socket));
    this.#server.on("tlsClientError", (_error: Error, socket: TLSSocket) => {
      socket.on("error", () => {});
      this.#end(undefined);
      // Otherwise it keeps the handshake's memory long after the connection is gone.
      socket.destroy();
    });
  }

  begin(duplex: ConnDuplex, done: (socket: TLSSocket | undefined) => void): void {
    this.#done = done;
    this.#server.emit("connection", duplex);
  }

  #end(socket: TLSSocket | undefined): void {
    const done = this.#done;
    this.#done = undefined;
    done?.(socket);
  }
}

/** A pool of handshake servers. */
export class HandshakeServers {
  readonly #handshakeMs: Millis;
  #idle: HandshakeServer[] = [];

  constructor(handshakeMs: Millis = HANDSHAKE_MS) {
    this.#handshakeMs = handshakeMs;
  }

  /**
   * Starts a handshake. `done` receives the socket, or `undefined` on failure. It is not called if
   * the peer stays silent, so the caller needs its own timeout.
   */
  begin(
    credentials: LinkCredentials,
    duplex: ConnDuplex,
    done: (socket: TLSSocket | undefined) => void,
  ): void {
    let server = this.#idle.pop();
    if (server?.credentials !== credentials) {
      // The others have the old credentials as well.
      this.#idle = [];
      server = new HandshakeServer(credentials, this.#handshakeMs);
    }
    const serving = server;
    serving.begin(duplex, (socket) => {
      // A failed handshake may still emit events, so its server is not reused.
      if (socket !== undefined) this.#idle.push(serving);
      done(socket);
    });
  }
}

/** The ALPN protocol id (RFC 7301). */
const ALPN = "muster/1";

/**
 * The TLS options of both sides. A certificate is requested but not required: TLS itself would
 * refuse a peer without a reason, and new machines could not request admission. `judge` checks
 * every peer instead.
 */
export function tlsOptions(credentials: LinkCredentials): TlsOptions & ConnectionOptions {
  const { trust, chain, key } = credentials;
  return {
    minVersion: "TLSv1.3",
    ALPNProtocols: [ALPN],
    requestCert: true,
    rejectUnauthorized: false,
    // An empty list trusts no CA; omitting it would trust the system's.
    ca: [...trust],
    ...(chain === undefined || key === undefined ? {} : { cert: chain, key }),
    allowHalfOpen: true,
  };
}
