import type { Socket } from "node:net";
import { Duplex } from "node:stream";
import { type SecureContext, TLSSocket } from "node:tls";

/**
 * Starts the server's side of a TLS handshake.
 *
 * Deno's TLS socket consumes all of its input even while paused. So it reads from a duplex of ours,
 * and the TCP socket below that is paused in its place.
 *
 * @param contextFor chooses the certificate for a server name, which is empty without SNI.
 */
export function terminateTls(
  socket: Socket,
  contextFor: (name: string) => SecureContext | undefined,
  offersHttp2: boolean,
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
    SNICallback: (name, done) => done(null, contextFor(name.toLowerCase())),
    ALPNProtocols: [...offersHttp2 ? ["h2"] : [], "http/1.1", "http/1.0"],
  });
  gate.on("error", () => secure.destroy());
  secure.on("error", () => secure.destroy());
  secure.on("close", () => socket.destroy());
  secure.on("pause", () => socket.pause());
  secure.on("resume", () => secure.isPaused() || socket.resume());
  socket.on("data", (chunk) => gate.push(chunk));
  socket.on("end", () => gate.push(null));
  socket.on("close", () => secure.destroy());
  return secure;
}
