import {
  ClusterError,
  type LinkFailure,
  type Network,
  type NodeId,
  type Standing,
} from "../core/mod.ts";

/** What a link uses of a TCP connection. */
export interface TcpConnection extends
  Pick<
    Deno.TcpConn,
    | "read"
    | "write"
    | "closeWrite"
    | "close"
    | "setNoDelay"
    | "setKeepAlive"
    | "remoteAddr"
    | "localAddr"
  > {
  /** See `Link.trust`. */
  trust?(): void;
  /** Whether the last read emptied all buffers. If absent, a short read implies that. */
  readonly isDrained?: boolean;
}

/** A connection whose peer has been checked. */
export interface JudgedConnection {
  /** What a link reads and writes. */
  readonly connection: TcpConnection;
  /** The peer's status, or the error to refuse it with. */
  readonly standing: Standing | ClusterError;
}

/** The outcome of an outgoing handshake. Exactly one method is called. */
export interface SecuringHandler {
  /** The handshake succeeded with the expected peer. */
  secured(judged: JudgedConnection): void;
  /** The handshake failed, and the connection is closed. */
  failed(failure: LinkFailure): void;
}

/** Secures a network's connections, taking ownership of each. */
export interface Securing {
  /** Handshake counts by outcome. */
  readonly handshakes: NonNullable<Network["handshakes"]>;
  /**
   * Secures an incoming connection.
   *
   * @param judged called once, unless the connection closes before its peer is checked.
   * @param closed aborts the handshake when the listener closes.
   */
  accept(
    conn: TcpConnection,
    judged: (connection: JudgedConnection) => void,
    closed?: AbortSignal,
  ): void;
  /** Secures an outgoing connection. Returns a function that cancels without a callback. */
  dial(conn: TcpConnection, expected: NodeId | undefined, handler: SecuringHandler): () => void;
}

/** Whether a peer is not an authenticated member. Always `false` without TLS. */
export function isStranger(standing: Standing | ClusterError | undefined): boolean {
  if (standing === undefined) return false;
  return standing instanceof ClusterError || standing.standing !== "member";
}
