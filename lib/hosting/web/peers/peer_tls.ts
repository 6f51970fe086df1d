import { createHash, X509Certificate } from "node:crypto";
import type { Socket } from "node:net";
import { setImmediate } from "node:timers";
import { connect, createSecureContext, type SecureContext, TLSSocket } from "node:tls";
import { UNDECRYPTED_BYTES } from "../../../base/core/mod.ts";
import type { PeerPlan } from "../peer_plan.ts";
import { keepEncodings } from "../tls_strings.ts";

/** What is used of Deno's native TCP handle. */
interface TcpHandle {
  readStart(): number;
  readStop(): number;
}

/** What is used of its TLS handle, which gets the TCP handle's input through `receive`. */
interface TlsHandle {
  readonly _parent: TcpHandle;
  readStart(): number;
  readStop(): number;
  receive(input: Uint8Array): void;
  emitEof(): void;
  getBytesRead(): number;
}

/** The private fields of a TLS socket. */
interface Internals {
  readonly _handle: TlsHandle;
  readonly _readableState: { readonly ended: boolean };
}

/**
 * Mutual TLS 1.3 without a CA. TLS proves that the peer has its certificate's key, and the caller
 * compares {@linkcode pinOf} with what that member's node has said.
 */
export class PeerTls {
  /** The pin of this side's certificate. */
  readonly pin: string;
  readonly #context: SecureContext;

  constructor({ cert, key }: NonNullable<PeerPlan["certificate"]>) {
    this.pin = digestOf(new X509Certificate(cert).raw);
    // Without a `ca`, Deno would load the public ones for each connection.
    this.#context = createSecureContext({ cert, key, ca: [cert], minVersion: "TLSv1.3" });
  }

  /** Starts the server's side of a handshake. */
  accept(socket: Socket): TLSSocket {
    const options = { secureContext: this.#context, requestCert: true, rejectUnauthorized: false };
    return repaired(new TLSSocket(socket, { ...options, isServer: true }));
  }

  /** Starts the client's side, on a connected socket. */
  dial(socket: Socket): TLSSocket {
    return repaired(connect({
      socket,
      secureContext: this.#context,
      rejectUnauthorized: false,
      servername: "muster.invalid",
      checkServerIdentity: () => undefined,
    }));
  }
}

/**
 * The pin of the peer's certificate: `null` without TLS, `undefined` if it showed none. It covers
 * the whole certificate, because Deno demands no proof of the key in one of X.509 version 1.
 */
export function pinOf(socket: Socket): string | null | undefined {
  if (!(socket instanceof TLSSocket)) return null;
  try {
    return digestOf(socket.getPeerCertificate().raw);
  } catch {
    return undefined;
  }
}

function digestOf(certificate: Uint8Array): string {
  return createHash("sha256").update(certificate).digest("hex");
}

/**
 * Works around the faults of Deno's TLS socket on its native handles. A duplex below the socket, as
 * in `tls_termination.ts`, would about double the CPU time of each message.
 */
function repaired(socket: TLSSocket): TLSSocket {
  keepEncodings(socket);
  const { _handle: tls, _readableState: state } = socket as unknown as Internals;
  const { _parent: tcp, readStart, receive, emitEof } = tls;
  const { destroy, _write: write, _writev: writev } = socket;
  let isReceiving = false;
  let isStopped = false;
  let hasFailed = false;
  let undecrypted = 0;

  // A paused socket would go on reading without bound.
  tls.readStop = (): number => {
    isStopped = true;
    tcp.readStop();
    return 0;
  };
  tls.readStart = (): number => {
    if (isStopped && !state.ended) tcp.readStart();
    isStopped = false;
    return readStart.call(tls);
  };
  // Deno keeps all input that TLS stops accepting, silently.
  tls.receive = (input: Uint8Array): void => {
    if (hasFailed) return;
    const before = tls.getBytesRead();
    isReceiving = true;
    receive.call(tls, input);
    isReceiving = false;
    undecrypted = tls.getBytesRead() === before ? undecrypted + input.length : 0;
    if (undecrypted > UNDECRYPTED_BYTES) socket.destroy(new Error("its TLS input is invalid"));
  };
  // Without `close_notify` the stream was cut, which must not look like its end (RFC 8446, 6.1).
  // But Deno drops an unsent alert if the other direction has ended already.
  tls.emitEof = (): void => {
    if (state.ended || socket.writableFinished) return emitEof.call(tls);
    socket.destroy(Object.assign(new Error("it reset the connection"), { code: "ECONNRESET" }));
  };
  // An empty write, as at the end of an HTTP message, may never finish.
  socket._write = (chunk, encoding, done): void =>
    chunk.length === 0 ? done() : write.call(socket, chunk, encoding, done);
  socket._writev = (chunks, done): void =>
    chunks.every(({ chunk }) => chunk.length === 0) ? done() : writev?.call(socket, chunks, done);
  // Deno destroys a socket in the middle of its failing handshake, and then throws on its handle.
  socket.destroy = (error?: Error): TLSSocket => {
    hasFailed = true;
    if (!isReceiving || tls.getBytesRead() > 0) return destroy.call(socket, error);
    setImmediate(() => destroy.call(socket, error));
    return socket;
  };
  // Without a `tls.Server`, this is the only sign of a corrupt record.
  socket.on("_tlsError", (error: Error) => setImmediate(() => socket.destroy(error)));
  return socket.on("error", (error: Error) => setImmediate(() => socket.destroy(error)));
}
