/**
 * The client side of security. It is a separate entry point so that a client loads no server code.
 *
 * @module
 */
import type { LinkSecurity, Network, Ports } from "../../../base/core/mod.ts";
import type { Cryptography } from "../cryptography.ts";
import { LinkGuard } from "../link_guard.ts";
import type { Token } from "../rules/mod.ts";

/** The additional ports of a client of a secured cluster. */
export interface SecuredClientPorts {
  /** Parses certificates. */
  readonly cryptography: Pick<Cryptography, "factsOf">;
  /** Creates a TLS network. `token` is the credential that the client sends to members. */
  network(security: LinkSecurity, token?: string): Network;
}

/** The ports of a client with a token, which is sent only to peers under the CA that it pins. */
export function securedClientPorts(
  { cryptography, network }: SecuredClientPorts,
  ports: Ports,
  { kind, pin, id, secret }: Token,
): Ports {
  const guard = new LinkGuard(cryptography, () => ports.clock.wallTime(), pin);
  guard.isForVoters = kind === "admin";
  return { ...ports, network: network(guard, `${id}-${secret}`) };
}

/** Ports that connect to any member of the cluster with that authority, and present no token. */
export function anonymousPorts(
  { cryptography, network }: SecuredClientPorts,
  ports: Ports,
  pin: string,
): Ports {
  const guard = new LinkGuard(cryptography, () => ports.clock.wallTime(), pin);
  return { ...ports, network: network(guard) };
}
