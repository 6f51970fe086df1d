/**
 * TLS for a client: it verifies certificates, and has none of the code that issues them.
 *
 * @module
 */
import type { LinkSecurity } from "../../../core/mod.ts";
import { TcpNetwork } from "../../tcp_network.ts";
import { TlsDialing } from "../tls_dialing.ts";

export { factsOf } from "../shown_certificates.ts";

/** Creates a TLS network that only dials. `token` is the credential that it sends to members. */
export function tlsNetwork(security: LinkSecurity, token?: string): TcpNetwork {
  return new TcpNetwork({}, { securing: new TlsDialing(security), token });
}
