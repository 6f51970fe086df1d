/**
 * Secured links: mutual TLS 1.3 below the same frames, queues and limits.
 *
 *     TcpNetwork ─ each connection ─► TlsSecuring ─ handshake, certificates as facts ─► judge
 *                                          └─► StreamConnection ─► TcpLink, as for a plain one
 *
 * Nothing outside of this folder loads it but for a node or client that is secured.
 *
 * | owns                                                    | file                    |
 * |---------------------------------------------------------|-------------------------|
 * | a connection until it is judged                         | `tls_securing.ts`       |
 * | which connections may begin a handshake, and when it goes on | `handshakes.ts`         |
 * | a stream of `node:tls` whose reading can be held        | `conn_duplex.ts`        |
 * | the accepting side, one handshake at a time             | `handshake_server.ts`   |
 * | whether TLS of this runtime may be trusted at all       | `self_check.ts`         |
 * | certificates as facts for a judge                       | `shown_certificates.ts` |
 * | public keys, of the one kind that is read at all        | `public_key.ts`         |
 * | the machine's cryptography, and the authority that signs certificates | `system_cryptography.ts`, `authority.ts` |
 * | how much of each there may be                           | `limits.ts`             |
 *
 * @module
 */
import type { LinkSecurity } from "../../core/mod.ts";
import { TcpNetwork } from "../tcp_network.ts";
import { SystemCryptography } from "./system_cryptography.ts";
import { TlsSecuring } from "./tls_securing.ts";

export type { JudgedConnection, Securing, SecuringHandler } from "../securing.ts";
export { factsOf } from "./shown_certificates.ts";
export * from "./system_cryptography.ts";
export { TlsSecuring } from "./tls_securing.ts";

/** What a node of a secured cluster uses of this machine, beside what every node does. */
export function securedPorts(): {
  cryptography: SystemCryptography;
  network: (security: LinkSecurity, token?: string) => TcpNetwork;
} {
  return {
    cryptography: new SystemCryptography(),
    network: (security, token) =>
      new TcpNetwork({}, { securing: new TlsSecuring(security), token }),
  };
}
