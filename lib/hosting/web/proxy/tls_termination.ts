import type { Socket } from "node:net";
import { type SecureContext, TLSSocket } from "node:tls";
import { closeOnReset, repairTls, stopReading } from "../transport/mod.ts";

/** A record with the fatal alert `unrecognized_name` (RFC 6066, section 3). */
const UNRECOGNIZED_NAME = Uint8Array.of(21, 3, 3, 0, 2, 2, 112);

/**
 * Starts the server's side of a TLS handshake, with the input that a paused socket has buffered.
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
  stopReading(socket);
  const secure: TLSSocket = new TLSSocket(socket, {
    isServer: true,
    secureContext: contextFor(""),
    SNICallback: (sent, done) => {
      const name = sent.toLowerCase().replace(/\.$/, "");
      whenReady(name, () => {
        const context = contextFor(name);
        if (context !== undefined) done(null, context);
        else socket.write(UNRECOGNIZED_NAME, () => secure.destroy());
      });
    },
    ALPNProtocols: [...offersHttp2 ? ["h2"] : [], "http/1.1", "http/1.0"],
  });
  const abandoned = () => secure.destroy();
  secure.once("end", abandoned).once("secure", () => secure.off("end", abandoned));
  return closeOnReset(repairTls(secure));
}
