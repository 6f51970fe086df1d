/**
 * The node's side of the traffic between hosts: it tells its proxy whom to trust, and with what.
 *
 *     the master ── directory: members and rights; stored ──► ProxyPeers ── plan ──► the proxy
 *     each other member ── its proxy's address and pin ─────►
 *
 * No CA signs a proxy's certificate, so it is good for nothing else, and needs no renewal. Its key
 * is made anew in each run of the node, and is never stored.
 *
 * | owns                                          | file             |
 * |-----------------------------------------------|------------------|
 * | deriving a member's directory, on the master  | `directory.ts`   |
 * | fetching the other proxies' addresses and pins | `contacts.ts`   |
 * | the proxy's plan, and the port's problems     | `proxy_peers.ts` |
 * | which programs have no host that is up        | `outages.ts`     |
 * | limits                                        | `limits.ts`      |
 *
 * @module
 */
export * from "./directory.ts";
export { PORT_PROBLEM_CHARACTERS, PORT_PROBLEMS } from "./limits.ts";
export * from "./proxy_peers.ts";
