/**
 * Mutual TLS 1.3, below the same frames, queues and limits as plain links. Only secured nodes and
 * clients load this.
 *
 *     TcpNetwork ─ each connection ─► TlsSecuring ─ handshake, parsed certificates ─► judge
 *                                          └─► StreamConnection ─► TcpLink
 *
 * | owns                                   | file                                     |
 * |----------------------------------------|------------------------------------------|
 * | a connection until its peer is checked | `tls_securing.ts`                        |
 * | the dialling side of that              | `tls_dialing.ts`                         |
 * | admitting and throttling handshakes    | `handshakes.ts`                          |
 * | back-pressure below `node:tls`         | `conn_duplex.ts`                         |
 * | the server side of a handshake         | `handshake_server.ts`                    |
 * | checking the runtime's TLS             | `self_check.ts`                          |
 * | parsing a peer's certificates          | `shown_certificates.ts`                  |
 * | parsing P-256 public keys              | `public_key.ts`                          |
 * | cryptography; issuing certificates     | `system_cryptography.ts`, `authority.ts` |
 * | what a client needs                    | `client/mod.ts`                          |
 * | limits                                 | `limits.ts`                              |
 *
 * @module
 */
import type { LinkSecurity, Millis } from "../../core/mod.ts";
import { type Sockets, SYSTEM_SOCKETS } from "../sockets.ts";
import { TcpNetwork } from "../tcp_network.ts";
import { SystemCryptography } from "./system_cryptography.ts";
import { TlsSecuring } from "./tls_securing.ts";

export type { JudgedConnection, Securing, SecuringHandler } from "../securing.ts";
export { factsOf } from "./shown_certificates.ts";
export * from "./system_cryptography.ts";
export { TlsDialing } from "./tls_dialing.ts";
export { TlsSecuring };

/** The additional ports of a secured node or client. A `relay` makes its outgoing connections. */
export function securedPorts(relay?: Pick<Sockets, "connect"> & { readonly delayMs: Millis }): {
  cryptography: SystemCryptography;
  network: (security: LinkSecurity, token?: string) => TcpNetwork;
} {
  const sockets = { ...SYSTEM_SOCKETS, ...relay };
  return {
    cryptography: new SystemCryptography(),
    network: (security, token) =>
      Object.assign(
        new TcpNetwork({}, { securing: new TlsSecuring(security), token, sockets }),
        relay && { dialDelayMs: relay.delayMs },
      ),
  };
}
