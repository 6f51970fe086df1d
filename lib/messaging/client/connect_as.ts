import { type Address, ClusterError, type Network, type Ports } from "../../base/core/mod.ts";
import type { SecuredClientPorts } from "../../cluster/security/client/mod.ts";
import { parseToken, type Token } from "../../cluster/security/rules/mod.ts";
import { Client } from "./client.ts";

/**
 * Returns a function that connects to a node of this process through `dial`, with a token that the
 * node verifies.
 *
 * @param ports called for each connection.
 * @param securedPorts called only when there is a token, so that TLS loads lazily.
 */
export function connectAs(
  ports: () => Ports,
  securedPorts: () => Promise<SecuredClientPorts>,
): (node: Address, token: string | undefined, dial: Network["dial"]) => Promise<Client> {
  return async (node, text, dial) => {
    const { clock } = ports();
    const connect = ({ token }: Pick<Network, "token">): Promise<Client> =>
      Client.connect({ clock, network: { token, dial } as Network }, [node]);
    if (text === undefined) return await connect({});
    const token = parseToken(text);
    if (token === undefined || (token.kind !== "admin" && token.kind !== "client")) {
      throw new ClusterError("TOKEN_INVALID", "That is not an access token");
    }
    // Only TLS checks the token's pin, and keeps an admin token from a non-voter.
    const secured = await portsWithToken(await securedPorts(), ports(), token);
    await (await Client.connect(secured, [node])).close();
    return await connect(secured.network);
  };
}

/** Ports that connect a client to a secured cluster with a token. */
export async function portsWithToken(
  secured: SecuredClientPorts,
  ports: Ports,
  token: Token,
): Promise<Ports> {
  const { securedClientPorts } = await import("../../cluster/security/client/mod.ts");
  return securedClientPorts(secured, ports, token);
}

/** Ports that connect to any member of the token's cluster, without presenting the token. */
export async function portsWithoutToken(
  secured: SecuredClientPorts,
  ports: Ports,
  { pin }: Token,
): Promise<Ports> {
  const { anonymousPorts } = await import("../../cluster/security/client/mod.ts");
  return anonymousPorts(secured, ports, pin);
}

/**
 * Parses a token that a program has passed.
 *
 * @throws {TypeError} unless it is a token of one of these kinds.
 */
export function tokenOf(text: string, ...kinds: readonly Token["kind"][]): Token {
  const token = parseToken(text);
  if (token !== undefined && kinds.includes(token.kind)) return token;
  // Do not quote the input: it may still be a secret.
  throw new TypeError(`Invalid token: expected a ${kinds.join(" or ")} token of 126 characters`);
}
