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
  /** As of `Link`. */
  trust?(): void;
  /**
   * Whether the last read left nothing behind, so that the next waits for bytes. For a connection
   * without it, the room that was left in the buffer tells that.
   */
  readonly isDrained?: boolean;
}

/** A connection whose other end was judged. */
export interface JudgedConnection {
  /** What a link reads and writes. */
  readonly connection: TcpConnection;
  /** What the other end is taken for, or why it is refused. */
  readonly standing: Standing | ClusterError;
}

/** What came of securing a connection that was dialled. Exactly one of the two is called. */
export interface SecuringHandler {
  /** It is secured, and leads to whom it should. */
  secured(judged: JudgedConnection): void;
  /** It is closed. */
  failed(failure: LinkFailure): void;
}

/** Secures the connections of a network; each is its own from the moment that it gets it. */
export interface Securing {
  /** How many handshakes there were, by what came of them. */
  readonly handshakes: NonNullable<Network["handshakes"]>;
  /**
   * Secures one that was accepted.
   *
   * @param judged called once, unless the connection was closed before anybody knew who it is.
   * @param closed ends an unfinished handshake: the listener was closed.
   */
  accept(
    conn: TcpConnection,
    judged: (connection: JudgedConnection) => void,
    closed?: AbortSignal,
  ): void;
  /**
   * Secures one that was dialled.
   *
   * @param expected whom it is to lead to, where that is known.
   * @returns gives it up, without a call back.
   */
  dial(conn: TcpConnection, expected: NodeId | undefined, handler: SecuringHandler): () => void;
}

/**
 * Whether it is not known who is at the other end of a secured link. Where links are plain,
 * everybody is who they say.
 */
export function isStranger(standing: Standing | ClusterError | undefined): boolean {
  if (standing === undefined) return false;
  return standing instanceof ClusterError || standing.standing !== "member";
}
