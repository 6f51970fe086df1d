import { createHash, X509Certificate } from "node:crypto";
import type { Socket } from "node:net";
import { connect, createSecureContext, type SecureContext, TLSSocket } from "node:tls";
import type { PeerPlan } from "../peer_plan.ts";
import { repairTls, requireCloseNotify } from "../transport/mod.ts";

/**
 * Mutual TLS 1.3 without a CA. TLS proves that the peer has its certificate's key. The caller then
 * compares the *pin* (the certificate's SHA-256) with the one that the peer's node has announced.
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
 * The pin of the peer's certificate: `null` without TLS, `undefined` if it showed none. Pinning
 * only the key is unsafe: for an X.509 version 1 certificate, Deno demands no proof of the key.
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

function repaired(socket: TLSSocket): TLSSocket {
  return requireCloseNotify(repairTls(socket));
}
