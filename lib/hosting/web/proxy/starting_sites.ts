/**
 * A port opens with its first site. Clients of the sites that are still starting wait, so that they
 * get no error, no other program and no other certificate, and no site keeps another closed.
 */
import { hostRank } from "../host_rank.ts";
import type { StartingSite } from "../types.ts";
import type { RequestHead } from "./headers.ts";
import { covers, type ListeningPort } from "./listening_port.ts";
import { decodePath } from "./request_path.ts";
import { siteRank } from "./site_rank.ts";

/** Whether a request belongs to a starting program rather than to any route. */
export function awaitsRoute(port: ListeningPort, head: RequestHead, localAddress: string): boolean {
  const sites = startingAt(port, localAddress);
  if (sites.length === 0) return false;
  const { host } = head;
  const path = decodePath(head.path) ?? "/";
  const ranks = port.match(host, localAddress, path).map((route) => route.rank(host, path));
  return sites.some((site) => siteRank(site, host, path) > Math.max(0, ...ranks));
}

/** Whether the certificate for a server name is on its way. For an empty name, any will do. */
export function awaitsCertificate(
  port: ListeningPort,
  name: string,
  localAddress: string,
): boolean {
  const sites = [
    ...startingAt(port, localAddress).filter(({ isSecure }) => isSecure),
    ...port.routes.filter(({ isFetchingCertificates }) => isFetchingCertificates),
  ];
  if (sites.length === 0) return false;
  if (name === "") return port.secureContext(name, localAddress) === undefined;
  const ranks = port.match(name, localAddress)
    .filter((route) => route.secureContext !== undefined || route.issued.has(name))
    .map(({ hosts }) => hostRank(hosts, name));
  return sites.some(({ hosts }) => hostRank(hosts, name) > Math.max(0, ...ranks));
}

/** The starting programs that have no active route on a port yet. */
function startingAt(port: ListeningPort, localAddress: string): StartingSite[] {
  return (port.facts.startingSites ?? []).filter((site) =>
    site.port === port.number && covers(site.bind ?? localAddress, localAddress) &&
    !port.routes.some(({ program, role }) => program === site.program && role === "active")
  );
}
