import { once } from "node:events";
import { type AddressInfo, createServer, isIP, type Server, type Socket } from "node:net";
import { ClusterError, formatAddress, isWildcard, messageOf } from "../../../base/core/mod.ts";
import { hostRank } from "../../routes/mod.ts";
import type { MemberFacts, Move, PrefixedSite } from "../types.ts";
import { certifies, type ServerContext } from "./certificate.ts";
import type { ClientConnection } from "./client_connection.ts";
import { checkBindable } from "./port_probe.ts";
import type { ProxyRoute } from "./proxy_route.ts";
import { type SiteClaim, siteRank } from "./site_rank.ts";

/** Connections that the kernel queues for us. It lowers this to its own limit. */
const BACKLOG = 4_096;

/**
 * Linux lets a wildcard socket and one for a single address share a port only with `SO_REUSEPORT`.
 * The other systems allow it anyway.
 */
const NEEDS_REUSE_PORT = Deno.build.os === "linux";
/** A loopback address that only a wildcard socket is likely to cover. */
const SPARE_ADDRESS = "127.255.255.254";

const IN_USE = "the port is in use by another process; stop that process";
const REASONS: Readonly<Record<string, string>> = {
  EADDRINUSE: `${IN_USE}, or change http.port`,
  EADDRNOTAVAIL: "this machine does not have that address; check http.bind",
  EACCES: "permission denied; ports below 1024 need root or CAP_NET_BIND_SERVICE",
};
/** For port 80 of `"tls": "auto"`, which no setting moves. */
const REDIRECT_REASONS: typeof REASONS = {
  ...REASONS,
  EADDRINUSE: `${IN_USE}, since "tls": "auto" needs this port`,
};

/** A port number, with the routes that share it and a listening socket for each address. */
export class ListeningPort {
  /** 0 until a free port has been bound. */
  number: number;
  /** Newest first. */
  routes: readonly ProxyRoute[] = [];
  readonly connections = new Set<ClientConnection>();
  /** The number of requests that wait for a starting site. */
  awaitingRoute = 0;
  /** When `/.muster/up` was last requested. */
  probedAt = -Infinity;
  /** Whether any route's workers speak HTTP/2, so that clients may do so without TLS. */
  hasHttp2Workers = false;
  /** Whether any route has `proxyProtocol`. Routes differ in that only while it is changed. */
  readsProxyHeaders = false;
  facts: MemberFacts = {};
  #hasPrefixedRoutes = false;
  readonly #servers = new Map<string, Server>();
  readonly #accept: (socket: Socket, port: ListeningPort) => void;
  /** Whether its sockets have `SO_REUSEPORT`. That changes only while it has none. */
  #reusesPort = false;
  #reuseLock: Deno.Listener | undefined;
  /** The names in the certificate of the last route without `hosts` that was removed. */
  #defaultNames: readonly string[] = [];

  constructor(number: number, accept: (socket: Socket, port: ListeningPort) => void) {
    this.number = number;
    this.#accept = accept;
  }

  get isListening(): boolean {
    return this.#servers.size > 0;
  }

  /** One route decides for all, because a browser may use one connection for several of them. */
  get offersHttp2(): boolean {
    return this.routes.every(({ options }) => options.http2 !== false);
  }

  /** Throws a `ClusterError` if another program serves one of a new route's hosts here. */
  check(route: ProxyRoute): void {
    for (const other of this.routes) {
      if (other.prefix !== route.prefix || other.givesWayTo(route)) continue;
      if (other.address !== route.address && !other.isWildcard && !route.isWildcard) continue;
      const host = route.hosts.find((each) => other.hosts.includes(each));
      if (host === undefined && route.hosts.length + other.hosts.length > 0) continue;
      const why = host === undefined
        ? `the port is in use by ${other.program}; to share it, give them different http.hosts`
        : `${other.program} already serves ${host}${route.prefix} there`;
      throw this.#cannotListen(route, why);
    }
  }

  add(route: ProxyRoute): void {
    this.#setRoutes([route, ...this.routes]);
  }

  remove(route: ProxyRoute): void {
    this.#setRoutes(this.routes.filter((each) => each !== route));
    if (route.hosts.length === 0) this.#defaultNames = route.secureContext?.names ?? [];
  }

  #setRoutes(routes: readonly ProxyRoute[]): void {
    this.routes = routes;
    this.#hasPrefixedRoutes = routes.some(({ prefix }) => prefix !== "");
    this.hasHttp2Workers = routes.some(({ options }) => options.upstream === "h2c");
    this.readsProxyHeaders = routes.some(({ options }) => options.proxyProtocol);
  }

  /**
   * Opens and closes listening sockets to suit the routes. Established connections stay open.
   *
   * Closing a socket resets the connections in its backlog. So each address gets a socket of its
   * own at once, which takes that address over from a wildcard socket long before that closes. And
   * a socket stays open for as long as a wildcard route covers it.
   *
   * @throws {ClusterError} if an address cannot be bound.
   */
  async listen(isOpen: boolean): Promise<void> {
    if (NEEDS_REUSE_PORT && !this.isListening) {
      this.#reuseLock = lockReuseOf(this.number);
      this.#reusesPort = this.#reuseLock !== undefined || this.number === 0;
    }
    try {
      await this.#listenFor(isOpen ? this.routes.filter((route) => !route.isClosing) : []);
    } finally {
      if (!this.isListening) this.#reuseLock?.close();
    }
  }

  async #listenFor(routes: readonly ProxyRoute[]): Promise<void> {
    // Where sockets cannot overlap, a wider one replaces those that it covers, with a short gap.
    const canOverlap = this.#reusesPort || !NEEDS_REUSE_PORT;
    const wanted = canOverlap
      ? routes
      : routes.filter(({ address }) =>
        routes.every((other) => other.address === address || !covers(other.address, address))
      );
    for (const [address, server] of this.#servers) {
      const keeps = (route: ProxyRoute) =>
        canOverlap ? covers(route.address, address) : route.address === address;
      if (wanted.some(keeps)) continue;
      server.close();
      this.#servers.delete(address);
    }
    for (const route of wanted.toSorted((a, b) => Number(b.isWildcard) - Number(a.isWildcard))) {
      if (this.#servers.has(route.address)) continue;
      await this.#bind(route).catch((error) => {
        // A wildcard serves a floating address that this machine does not have yet. But a new
        // version must not rely on one that it is about to replace.
        const isReplacingIt = route.role === "unused" &&
          routes.every((other) =>
            other === route || !covers(other.address, route.address) ||
            (other.isWildcard && other.holdMs > 0)
          );
        if (isReplacingIt || !this.#isCovered(route.address)) throw error;
      });
    }
  }

  /**
   * Whether the process has run out of file descriptors. Binding our own address again never
   * succeeds, but its error tells.
   */
  isOutOfFiles(): boolean {
    const [hostname] = this.#servers.keys();
    try {
      if (hostname !== undefined) Deno.listen({ hostname, port: this.number }).close();
      return false;
    } catch (error) {
      return (error as { code?: string }).code === "EMFILE";
    }
  }

  /**
   * Resumes accepting. After a failed accept, Deno stops polling the socket and reports nothing.
   * Listening again restarts that, keeps the backlog, and is otherwise harmless.
   */
  resume(): void {
    for (const server of this.#servers.values()) {
      (server as { _handle?: { listen?(backlog: number): void } })._handle?.listen?.(BACKLOG);
    }
  }

  /**
   * The route that serves a host name at an address, with its predecessors and successors, newest
   * first. A version that has not taken over yet attracts nothing that another one serves.
   *
   * @param path a decoded path. Without it, the shortest prefix matches.
   */
  match(host: string, localAddress: string, path?: string): ProxyRoute[] {
    let best: ProxyRoute | undefined;
    let bestRank = 0;
    const matches: ProxyRoute[] = [];
    for (const route of this.routes) {
      const rank = route.isWildcard || route.address === localAddress ? route.rank(host, path) : 0;
      if (rank === 0) continue;
      matches.push(route);
      // A claim decides first, then the rank, then being the current version.
      const lead = best === undefined ? 1 : Number(route.claimsHosts) - Number(best.claimsHosts) ||
        rank - bestRank || Number(route.role === "active") - Number(best.role === "active");
      if (lead <= 0) continue;
      best = route;
      bestRank = rank;
    }
    if (matches.length < 2) return matches;
    // A route may stand in only if it has this name in its own version of the file.
    const ownsHost = (route: ProxyRoute) =>
      matches.every((other) =>
        other.role !== route.role || other.rank(host, path) <= route.rank(host, path)
      );
    return matches.filter((each) =>
      each === best || each.role !== "unused" && ownsHost(each) &&
        (each.program === best?.program || each.rank(host, path) === bestRank)
    );
  }

  /** Whether the path can decide which program gets a request for this host. */
  routesByPath(host: string, localAddress: string): boolean {
    if (!this.#hasPrefixedRoutes && !this.facts.prefixedSites?.length) return false;
    const routes = this.routes.filter((route) =>
      route.redirectsTo === undefined && (route.isWildcard || route.address === localAddress)
    );
    const bestOf = (sites: readonly SiteClaim[]) =>
      sites.reduce((best, { hosts }) => Math.max(best, hostRank(hosts, host)), 0);
    const prefixed = [...routes.filter(({ prefix }) => prefix), ...this.#prefixedAt(localAddress)];
    const whole = routes.filter((route) => route.prefix === "" && route.claimsHosts);
    return bestOf(prefixed) >= Math.max(1, bestOf(whole));
  }

  /** Whether a path belongs to a program that has no route here, and not to these `matches`. */
  isReserved(
    host: string,
    localAddress: string,
    path: string,
    matches: readonly ProxyRoute[],
  ): boolean {
    const rank = Math.max(0, ...matches.map((route) => route.rank(host, path)));
    return this.#prefixedAt(localAddress).some((site) => siteRank(site, host, path) > rank);
  }

  #prefixedAt(localAddress: string): PrefixedSite[] {
    return (this.facts.prefixedSites ?? []).filter(({ port, bind = localAddress }) =>
      port === this.number && covers(bind, localAddress)
    );
  }

  /** The held routes to which a revert could give one of a route's host names. */
  heldFor(host: string, { owner }: ProxyRoute): ProxyRoute[] {
    return this.routes.filter((each) =>
      each.holdMs > 0 && each.owner === owner && each.rank(host) > 0
    );
  }

  /** The move that a route's program has yet to complete, unless its members are all down. */
  moveOf(route: ProxyRoute): Move | undefined {
    const move = this.facts.moves?.find(({ programs }) => programs.includes(route.program));
    if (move === undefined || move.id === route.completedMove) return undefined;
    return route.forwarding?.instancesOf(route).isDown ? undefined : move;
  }

  /** Notes the programs that serve again after a move, so that a later outage holds no requests. */
  completeMoves(): void {
    for (const route of this.routes) {
      const move = this.moveOf(route);
      if (move?.stage !== "starting") continue;
      const isServed = route.hasWorkers || route.forwarding?.instancesOf(route).ready[0];
      if (!isServed) continue;
      // The member that runs the program also has a route that only forwards.
      for (const each of this.routes) {
        if (each.program === route.program) each.completedMove = move.id;
      }
    }
  }

  /**
   * The certificate of the route for a server name, or else another that is valid for it. A client
   * that names no site gets the newest on this port. Active routes go first.
   */
  secureContext(name: string, localAddress: string): ServerContext | undefined {
    const contextOf = (route?: ProxyRoute) => route?.secureContext ?? route?.issued.get(name);
    const contextAmong = (routes: readonly ProxyRoute[]) => {
      const secure = routes.filter((route) => contextOf(route) !== undefined);
      return contextOf(secure.find((route) => route.role === "active") ?? secure[0]);
    };
    const matches = this.match(name, localAddress);
    const own = contextAmong(matches);
    if (own !== undefined) return own;
    if (!namesMachine(name) || matches.some(({ hosts }) => hosts.includes(name))) {
      return contextAmong(this.routes.filter((route) => certifies(route.secureContext, name)));
    }
    return contextAmong(this.routes) ??
      this.routes.find(({ issued }) => issued.size > 0)?.issued.values().next().value;
  }

  /** Whether a name belongs to a site on this port, which may be stopped or run elsewhere. */
  isSiteName(name: string): boolean {
    const here = (this.facts.secureSites ?? []).filter(({ port }) =>
      port === this.number || port === 0
    );
    const hosts = [...here, ...this.routes.filter((route) => route.isSecure)]
      .flatMap(({ hosts }) => hosts).concat(this.#defaultNames);
    return hosts.length > 0 && hostRank(hosts.map((each) => each.toLowerCase()), name) > 0;
  }

  #isCovered(address: string): boolean {
    return this.#servers.keys().some((own) => covers(own, address));
  }

  /**
   * Throws if another process listens there, with which we would share the port if it has
   * `SO_REUSEPORT` too. Beside a socket of ours, only a wildcard can be detected.
   */
  #checkFree(address: string): void {
    const isBesideOurs = this.#servers.keys().some((own) => covers(address, own));
    const hostname = isBesideOurs ? SPARE_ADDRESS : address;
    // Port 0 still checks the address, whose error Deno would hide with `reusePort`.
    checkBindable(hostname, this.#isCovered(hostname) ? 0 : this.number);
  }

  async #bind(route: ProxyRoute): Promise<void> {
    const options = { allowHalfOpen: true, noDelay: true };
    const server = createServer(options, (socket) => this.#accept(socket, this));
    try {
      if (this.#reusesPort) this.#checkFree(route.address);
      const place = { host: route.address, port: this.number };
      server.listen({ ...place, backlog: BACKLOG, reusePort: this.#reusesPort });
      await once(server, "listening");
    } catch (error) {
      const { code = "" } = error as { code?: string };
      const reasons = route.redirectsTo === undefined ? REASONS : REDIRECT_REASONS;
      // With `reusePort`, Deno reports every failure as EINVAL. `#checkFree` has found the others.
      const reason = reasons[this.#reusesPort && code === "EINVAL" ? "EADDRINUSE" : code];
      throw this.#cannotListen(route, reason ?? messageOf(error));
    }
    // A failed accept must not end the process.
    server.on("error", () => {});
    this.number = (server.address() as AddressInfo).port;
    this.#servers.set(route.address, server);
  }

  #cannotListen({ address, program }: ProxyRoute, why: string): ClusterError {
    const place = formatAddress({ host: address, port: this.number });
    return new ClusterError("ADDRESS_TAKEN", `Cannot listen on ${place} for ${program}: ${why}`);
  }
}

/** Whether a host names no site: by default, a load balancer sends what it knows the machine by. */
export function namesMachine(host: string): boolean {
  if (!host.includes(".") || host[0] === "[" || isIP(host) > 0) return true;
  return Deno.permissions.querySync({ name: "sys", kind: "hostname" }).state === "granted" &&
    host.split(".")[0] === Deno.hostname().toLowerCase().split(".")[0];
}

/**
 * Takes the right to set `SO_REUSEPORT` on a port, unless another proxy has it. The others bind
 * exclusively, so the kernel keeps any two apart, however close together they start. The lock is an
 * abstract Unix socket, which belongs to the network namespace and ends with its process.
 */
function lockReuseOf(port: number): Deno.Listener | undefined {
  if (port === 0) return undefined;
  try {
    return Deno.listen({ transport: "unix", path: `\0muster-http-${port}` });
  } catch {
    return undefined;
  }
}

/** Whether a socket on `bound` accepts connections to `address`. `::` also accepts IPv4. */
export function covers(bound: string, address: string): boolean {
  return bound === address ||
    (isWildcard(bound) && (bound.includes(":") || !address.includes(":")));
}
