/**
 * Works around the faults of Deno's TLS socket by patching its native handles. Our own `Duplex`
 * between TCP and TLS would avoid some of them, but about double the CPU time of each message.
 */
import type { Socket } from "node:net";
import { setImmediate } from "node:timers";
import type { TLSSocket } from "node:tls";
import { UNDECRYPTED_BYTES } from "../../../base/core/mod.ts";

/** Bytes of a ClientHello passed to Deno at a time. Given more, it may leave the rest unread. */
const HELLO_STEP_BYTES = 2_048;

/** What is used of Deno's native TCP handle. */
interface TcpHandle {
  reading: boolean;
  readStart(): number;
  readStop(): number;
  getpeername(address: object): number;
}

/** What is used of its TLS handle, which gets the TCP handle's input through `receive`. */
interface TlsHandle {
  readonly _parent: TcpHandle;
  readStart(): number;
  readStop(): number;
  receive(input: Uint8Array): void;
  emitEof(): void;
  getBytesRead(): number;
  setHandle(receiverOfCallbacks: object): void;
}

/** The private fields of a TLS socket. */
interface Internals {
  readonly _handle: TlsHandle;
  readonly _readableState: { readonly ended: boolean };
}

/**
 * Stops reading a TCP socket before TLS takes it over. Otherwise Deno would pass on the bytes that
 * arrive before the next tick as if they had been decrypted.
 */
export function stopReading(socket: Socket): void {
  const { _handle: tcp } = socket as Socket & { _handle: TcpHandle };
  socket._read = (): void => {};
  tcp.reading = false;
  tcp.readStop();
}

/** Bounds the memory of a new TLS socket, and makes each of its failures close it. */
export function repairTls(socket: TLSSocket): TLSSocket {
  const { _handle: tls, _readableState: state } = socket as TLSSocket & Internals;
  const { _parent: tcp, readStart, receive } = tls;
  const { destroy, _write: write, _writev: writev } = socket;
  let isStopped = false;
  let hasFailed = false;
  let isEstablished = false;
  let undecrypted = 0;
  socket.once("secure", () => isEstablished = true);

  // Pausing must also stop the TCP handle, or the socket would go on reading without bound.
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
  tls.receive = (input: Uint8Array): void => {
    const before = tls.getBytesRead();
    let rest = input;
    while (!isEstablished && !hasFailed && rest.length > HELLO_STEP_BYTES) {
      receive.call(tls, rest.subarray(0, HELLO_STEP_BYTES));
      rest = rest.subarray(HELLO_STEP_BYTES);
    }
    if (hasFailed) return;
    receive.call(tls, rest);
    // Deno keeps all input that TLS stops accepting, silently.
    undecrypted = tls.getBytesRead() === before ? undecrypted + input.length : 0;
    if (undecrypted > UNDECRYPTED_BYTES) socket.destroy(new Error("its TLS input is invalid"));
  };
  // An empty write may never finish.
  socket._write = (chunk, encoding, done): void =>
    chunk.length === 0 ? done() : write.call(socket, chunk, encoding, done);
  socket._writev = (chunks, done): void =>
    chunks.every(({ chunk }) => chunk.length === 0) ? done() : writev?.call(socket, chunks, done);
  // Deno destroys a socket in the middle of its failing handshake. It then throws on the missing
  // handle, and never sends the alert that tells the peer why.
  socket.destroy = (error?: Error): TLSSocket => {
    hasFailed = true;
    if (isEstablished || error === undefined) return destroy.call(socket, error);
    setImmediate(() => destroy.call(socket, error));
    return socket;
  };
  // Unless it has accepted a ClientHello, the handle keeps itself and the socket alive forever.
  socket.once("close", () => tls.setHandle({}));
  // Without a `tls.Server`, this is the only sign of a corrupt record.
  socket.on("_tlsError", (error: Error) => setImmediate(() => socket.destroy(error)));
  return socket.on("error", (error: Error) => setImmediate(() => socket.destroy(error)));
}

/** Closes a socket after a reset or a TCP timeout, which Deno would report as a half-close. */
export function closeOnReset(socket: TLSSocket): TLSSocket {
  const { _handle: tls } = socket as TLSSocket & Internals;
  const { _parent: tcp, emitEof } = tls;
  tls.emitEof = (): void => {
    // `getpeername` fails after a reset, but also after both sides have ended normally.
    if (socket.writableFinished || tcp.getpeername({}) === 0) emitEof.call(tls);
    else socket.destroy();
  };
  return socket;
}

/** Reports a connection that ends without `close_notify` as reset (RFC 8446, 6.1). */
export function requireCloseNotify(socket: TLSSocket): TLSSocket {
  const { _handle: tls, _readableState: state } = socket as TLSSocket & Internals;
  const { emitEof } = tls;
  tls.emitEof = (): void => {
    // Deno drops an unsent alert if the other direction has ended already.
    if (state.ended || socket.writableFinished) return emitEof.call(tls);
    socket.destroy(Object.assign(new Error("it reset the connection"), { code: "ECONNRESET" }));
  };
  return socket;
}
