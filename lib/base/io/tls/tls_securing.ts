import { ClusterError, HANDSHAKE_MS, onAbort, TOKEN_REQUIRED } from "../../core/mod.ts";
import type { JudgedConnection, TcpConnection } from "../securing.ts";
import { StreamConnection } from "../stream_connection.ts";
import { ConnDuplex, type RawConnection } from "./conn_duplex.ts";
import { HandshakeServers } from "./handshake_server.ts";
import { Handshakes, HandshakeThrottle } from "./handshakes.ts";
import { TLS_FIRST_BYTE_MS } from "./limits.ts";
import { TlsDialing } from "./tls_dialing.ts";

/** The first byte of every TLS connection: a record of the handshake (RFC 8446, 5.1). */
const TLS_FIRST_BYTE = 0x16;
/** Bytes read to detect the protocol: a ClientHello has about 300. */
const FIRST_READ_BYTES = 4_096;

/**
 * Secures connections with mutual TLS 1.3.
 *
 *     accepted ─ first byte ─ 0x16 ──► handshake ──► judge ──► a link with a standing, or refused
 *                           └ else ──► a plain link that is refused with `SECURED`
 *     dialled ───────────────────────► handshake ──► judge ──► a link, or closed silently
 */
export class TlsSecuring extends TlsDialing {
  readonly #servers = new HandshakeServers();
  readonly #underWay = new Handshakes();
  readonly #throttle = new HandshakeThrottle();

  /** Secures a connection that was accepted. */
  override accept(
    conn: TcpConnection,
    judged: (connection: JudgedConnection) => void,
    closed?: AbortSignal,
  ): void {
    const host = conn.remoteAddr.hostname;
    const isMember = this.security.isMemberHost(host);
    // A node that has not been admitted yet has no certificate to present.
    const mayBegin = closed?.aborted !== true && this.security.credentials.key !== undefined &&
      this.#underWay.begin(host, isMember);
    if (!mayBegin) {
      this.handshakes["turned-away"]++;
      return close(conn);
    }
    let duplex: ConnDuplex | undefined;
    let isOver = false;
    const end = (connection?: JudgedConnection) => {
      if (isOver) return;
      isOver = true;
      clearTimeout(timer);
      stopListening();
      this.#underWay.heard(giveUp);
      this.#underWay.ended(host);
      if (connection !== undefined) return judged(connection);
      this.handshakes.failed++;
      duplex?.destroy();
      close(conn);
    };
    const giveUp = () => end();
    let timer = setTimeout(end, TLS_FIRST_BYTE_MS);
    const stopListening = onAbort(closed, giveUp);
    const word = async <Read>(read: Promise<Read>): Promise<Read> => {
      if (!isMember && !isOver) this.#underWay.waitFor(giveUp);
      return await read.finally(() => this.#underWay.heard(giveUp));
    };
    const turn = async () => {
      if (!isMember && !isOver) await this.#throttle.wait(host);
    };
    // A non-member's reads are throttled during the handshake only.
    const raw: RawConnection = {
      read: async (into) => {
        const bytes = await (isOver ? conn.read(into) : word(conn.read(into)));
        await turn();
        return bytes;
      },
      write: (chunk) => conn.write(chunk),
      closeWrite: () => conn.closeWrite(),
      close: () => conn.close(),
    };
    word(firstBytes(conn)).then(async (begun) => {
      if (isOver || begun === undefined) return end();
      if (begun[0] !== TLS_FIRST_BYTE) {
        return end({ connection: withFirstBytes(conn, begun), standing: plainSpeech() });
      }
      // `node:tls` keeps a failed handshake until its timeout, so do not start one for garbage.
      if (!beginsAsHello(begun)) return end();
      clearTimeout(timer);
      timer = setTimeout(end, HANDSHAKE_MS);
      await turn();
      if (isOver) return;
      const stream = duplex = new ConnDuplex(raw, begun);
      // A stream that ends before its handshake does is left open by `node:tls`.
      for (const over of ["error", "end", "close"]) stream.on(over, () => end());
      this.#servers.begin(this.security.credentials, stream, (socket) => {
        if (socket === undefined) end();
        else if (isOver) socket.destroy();
        else end(this.judged(new StreamConnection(conn, socket, stream), socket, undefined));
      });
    });
  }
}

/** The peer's first bytes; `undefined` if it closes without sending any. */
async function firstBytes(conn: TcpConnection): Promise<Uint8Array | undefined> {
  const buffer = new Uint8Array(FIRST_READ_BYTES);
  const bytes = await conn.read(buffer).catch(() => null);
  return bytes === null ? undefined : buffer.subarray(0, bytes);
}

/** Whether the first bytes of a TLS record are those of a ClientHello (RFC 8446, 4.1.2 and 5.1). */
function beginsAsHello(bytes: Uint8Array): boolean {
  const isRecord = (bytes[1] ?? 3) === 3;
  const isHello = (bytes[5] ?? 1) === 1;
  // TLS 1.3 keeps the version of 1.2 in this field.
  return isRecord && isHello && (bytes[9] ?? 3) === 3 && (bytes[10] ?? 3) === 3;
}

function plainSpeech(): ClusterError {
  return new ClusterError("SECURED", TOKEN_REQUIRED);
}

function close(conn: TcpConnection): void {
  try {
    conn.close();
  } catch {
    // It is gone already.
  }
}

/** Wraps a connection so that it first returns bytes that were already read. */
export function withFirstBytes(conn: TcpConnection, first: Uint8Array): TcpConnection {
  let rest = first;
  return {
    remoteAddr: conn.remoteAddr,
    localAddr: conn.localAddr,
    read: (into) => {
      if (rest.length === 0) return conn.read(into);
      const part = rest.subarray(0, into.length);
      into.set(part);
      rest = rest.subarray(part.length);
      return Promise.resolve(part.length);
    },
    write: (chunk) => conn.write(chunk),
    closeWrite: () => conn.closeWrite(),
    close: () => conn.close(),
    setNoDelay: (isOn) => conn.setNoDelay(isOn),
    setKeepAlive: (isOn) => conn.setKeepAlive(isOn),
  };
}
