import { connect, type TLSSocket } from "node:tls";
import {
  ClusterError,
  type LinkFailure,
  type LinkSecurity,
  messageOf,
  type NodeId,
} from "../../core/mod.ts";
import type { JudgedConnection, Securing, SecuringHandler, TcpConnection } from "../securing.ts";
import { StreamConnection } from "../stream_connection.ts";
import { ConnDuplex } from "./conn_duplex.ts";
import { tlsOptions } from "./handshake_server.ts";
import { shownCertificates } from "./shown_certificates.ts";

/** Secures outgoing connections with TLS 1.3. `TlsSecuring` adds incoming ones, for members. */
export class TlsDialing implements Securing {
  readonly handshakes = { "done": 0, "failed": 0, "turned-away": 0 };
  /** Supplies the credentials and verifies peers. */
  protected readonly security: LinkSecurity;

  /** `security` supplies the credentials and verifies peers. */
  constructor(security: LinkSecurity) {
    this.security = security;
  }

  /** Closes the connection: a client accepts none. */
  accept(conn: TcpConnection, _judged: (connection: JudgedConnection) => void): void {
    conn.close();
  }

  /** Secures a connection that was dialled. */
  dial(conn: TcpConnection, expected: NodeId | undefined, handler: SecuringHandler): () => void {
    const duplex = new ConnDuplex(conn);
    const socket = connect({
      ...tlsOptions(this.security.credentials),
      // deno-lint-ignore no-explicit-any -- any duplex will do, which the types do not say.
      socket: duplex as any,
      // A server name is required, but certificates name ids instead of hosts.
      servername: "muster.invalid",
      checkServerIdentity: () => undefined,
    });
    let isOver = false;
    const giveUp = () => {
      isOver = true;
      socket.destroy();
      duplex.destroy();
    };
    const fail = (failure: LinkFailure) => {
      if (isOver) return;
      if (failure.kind !== "rejected") this.handshakes.failed++;
      giveUp();
      handler.failed(failure);
    };
    socket.on("error", (error: Error) => fail(handshakeFailure(error)));
    duplex.on("error", (error: Error) => fail(handshakeFailure(error)));
    socket.on("close", () => fail(handshakeFailure(undefined)));
    socket.on("secureConnect", () => {
      if (isOver) return;
      const judged = this.judged(new StreamConnection(conn, socket, duplex), socket, { expected });
      const error = judged.standing;
      if (error instanceof ClusterError) {
        return fail({ kind: "rejected", message: error.message, error });
      }
      isOver = true;
      handler.secured(judged);
    });
    return giveUp;
  }

  /** Checks the peer of a finished handshake. */
  protected judged(
    connection: TcpConnection,
    socket: TLSSocket,
    dialled: { expected: NodeId | undefined } | undefined,
  ): JudgedConnection {
    this.handshakes.done++;
    try {
      const standing = this.security.judge(shownCertificates(socket), dialled);
      return { connection, standing };
    } catch (error) {
      const reason = `Its certificates cannot be read: ${messageOf(error)}`;
      return { connection, standing: new ClusterError("BAD_MESSAGE", reason) };
    }
  }
}

/** Classifies the failure of an outgoing handshake. */
function handshakeFailure(error: Error | undefined): LinkFailure {
  const text = error === undefined ? "it closed the connection" : messageOf(error);
  const code = (error as { code?: string } | undefined)?.code ?? "";
  // A relay reports a failure to connect only when it is read.
  if (code === "ECONNREFUSED") return { kind: "refused", message: text };
  if (code === "EHOSTUNREACH") return { kind: "unreachable", message: text };
  // A plain Muster port answers with a handshake failure alert; other servers send text or close.
  const isPlain = /HANDSHAKE_?FAILURE|WRONG_VERSION|InvalidContentType|corrupt message/i
    .test(`${code} ${text}`);
  if (!isPlain) return { kind: "reset", message: `no secured connection: ${text}` };
  const refusal = new ClusterError(
    "NOT_SECURED",
    "it is not secured: omit --token to join it, or recreate it with --secure",
  );
  return { kind: "rejected", message: refusal.message, error: refusal };
}
