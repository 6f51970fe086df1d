import type { Buffer } from "node:buffer";
import type { Socket } from "node:net";
import { Duplex } from "node:stream";
import { setImmediate } from "node:timers";
import { type SecureContext, TLSSocket } from "node:tls";
import { UNDECRYPTED_BYTES } from "../../../base/core/mod.ts";
import { keepEncodings } from "../tls_strings.ts";

/** A record with the fatal alert `unrecognized_name` (RFC 6066, section 3). */
const UNRECOGNIZED_NAME = Uint8Array.of(21, 3, 3, 0, 2, 2, 112);

/**
 * Starts the server's side of a TLS handshake.
 *
 * Deno's TLS socket consumes all of its input even while paused. So it reads from a duplex of ours,
 * and the TCP socket below that is paused in its place.
 *
 * @param contextFor chooses the certificate for a server name, which is empty without SNI. If it
 * has none, the handshake fails.
 * @param whenReady calls back once that choice can be made.
 */
export function terminateTls(
  socket: Socket,
  contextFor: (name: string) => SecureContext | undefined,
  offersHttp2: boolean,
  whenReady: (name: string, proceed: () => void) => void,
): TLSSocket {
  const gate = new Duplex({
    read() {},
    write: (chunk, _encoding, done) => void socket.write(chunk, done),
    final: (done) => void socket.end(done),
    destroy(error, done) {
      socket.destroy();
      done(error);
    },
  });
  const secure = new TLSSocket(gate as Socket, {
    isServer: true,
    secureContext: contextFor(""),
    SNICallback: (sent, done) => {
      const name = sent.toLowerCase().replace(/\.$/, "");
      let hasWaited = false;
      whenReady(name, () => {
        const context = contextFor(name);
        if (context !== undefined) done(null, context);
        else socket.write(UNRECOGNIZED_NAME, () => socket.destroy());
        // Deno would send its answer only with the next input, which never comes.
        if (hasWaited) {
          (secure as { _handle?: { _flushEncOut?(): void } })._handle?._flushEncOut?.();
        }
      });
      hasWaited = true;
    },
    ALPNProtocols: [...offersHttp2 ? ["h2"] : [], "http/1.1", "http/1.0"],
  });
  keepEncodings(secure);
  // Deno destroys a socket in the middle of its failing handshake. It then throws on the missing
  // handle, and never sends the alert that tells the client why.
  const { destroy } = secure;
  const abandoned = () => secure.destroy();
  secure.destroy = () => {
    setImmediate(() => destroy.call(secure));
    return secure;
  };
  socket.once("end", abandoned);
  secure.once("secure", () => {
    secure.destroy = destroy;
    socket.off("end", abandoned);
  });
  // Without a `tls.Server`, this is the only sign of a corrupt record after the handshake.
  secure.on("_tlsError", () => setImmediate(() => secure.destroy()));
  gate.on("error", () => secure.destroy());
  secure.on("error", () => secure.destroy());
  secure.on("close", () => socket.destroy());
  secure.on("pause", () => socket.pause());
  secure.on("resume", () => secure.isPaused() || socket.resume());
  // Deno keeps all input that TLS stops accepting, silently.
  let decrypted = 0;
  let undecrypted = 0;
  socket.on("data", (chunk: Buffer) => {
    gate.push(chunk);
    const before = decrypted;
    decrypted = decryptedBytes(secure);
    undecrypted = decrypted === before ? undecrypted + chunk.length : 0;
    if (undecrypted > UNDECRYPTED_BYTES) socket.destroy();
  });
  socket.on("end", () => gate.push(null));
  socket.on("close", () => secure.destroy());
  return secure;
}

/** Includes what a paused socket has not delivered. `NaN` if the runtime does not tell. */
function decryptedBytes(secure: TLSSocket): number {
  return (secure as { _handle?: { getBytesRead?(): number } })._handle?.getBytesRead?.() ?? NaN;
}
