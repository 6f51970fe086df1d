/** What port 80 answers for programs with `"tls": "auto"`. */
import { certifies } from "./certificate.ts";
import type { RequestHead } from "./headers.ts";
import type { ListeningPort } from "./listening_port.ts";
import { decodePath } from "./request_path.ts";

const CHALLENGE_PATH = "/.well-known/acme-challenge/";

/** A response that needs no worker. */
export interface PlainAnswer {
  readonly status: number;
  readonly body: string;
  readonly headers: readonly string[];
}

/** The answer to the CA's challenge, or else a redirect to HTTPS unless a program serves it. */
export function redirectOrChallenge(
  port: ListeningPort,
  { host, path }: RequestHead,
  localAddress: string,
  ports: Iterable<ListeningPort>,
): PlainAnswer | undefined {
  const routes = port.routes.filter((route) =>
    route.redirectsTo !== undefined && route.hosts.includes(host) &&
    (route.isWildcard || route.address === localAddress)
  );
  for (const { challenge } of routes) {
    if (challenge === undefined || path !== CHALLENGE_PATH + challenge.token) continue;
    return { status: 200, body: challenge.answer, headers: [] };
  }
  const target = (routes.find(({ role }) => role === "active") ?? routes[0])?.redirectsTo;
  if (target === undefined) return undefined;
  if (port.match(host, localAddress, decodePath(path) ?? "/").length > 0) return undefined;
  const origin = `https://${host}${target === 443 ? "" : `:${target}`}`;
  const securePort = [...ports].find(({ number }) => number === target);
  return {
    // Browsers remember a 308, and would follow it even after a rollback to plain HTTP.
    status: certifies(securePort?.secureContext(host, localAddress), host) ? 308 : 307,
    body: "Use HTTPS",
    headers: ["Location", origin + (path[0] === "/" ? path : "/")],
  };
}
