import { type Address, ClusterError, type Ports } from "../core/mod.ts";
import type { SecuredPorts, Token } from "../security/mod.ts";
import { Client } from "./client.ts";

/**
 * Connects to a node with a token: the node judges what that allows.
 *
 * @param ports of programs without a token, made when one of them connects.
 * @param securedPorts the ports of secured links; loaded with the first token.
 */
export function connectAs(
  ports: () => Ports,
  securedPorts: () => Promise<SecuredPorts>,
): (node: Address, token: string | undefined) => Promise<Client> {
  return async (node, text) => {
    if (text === undefined) return await Client.connect(ports(), [node]);
    const { parseToken } = await import("../security/rules/mod.ts");
    const token = parseToken(text);
    if (token === undefined || (token.kind !== "admin" && token.kind !== "client")) {
      throw new ClusterError("TOKEN_INVALID", "That is not an access token");
    }
    return await Client.connect(await portsWithToken(await securedPorts(), ports(), token), [node]);
  };
}

/**
 * The ports of a program that uses a secured cluster with a token, and is not a member of it.
 *
 * @param secured the ports of secured links.
 */
export async function portsWithToken(
  secured: SecuredPorts,
  ports: Ports,
  token: Token,
): Promise<Ports> {
  const { securedClientPorts } = await import("../security/mod.ts");
  return securedClientPorts(secured, ports, token);
}

/** Ports that connect to any member of the token's cluster, without presenting the token. */
export async function portsWithoutToken(
  secured: SecuredPorts,
  ports: Ports,
  { pin }: Token,
): Promise<Ports> {
  const { anonymousPorts } = await import("../security/mod.ts");
  return anonymousPorts(secured, ports, pin);
}
