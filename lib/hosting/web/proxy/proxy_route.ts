import { isWildcard } from "../../../base/core/mod.ts";
import { siteHosts, sitePrefix } from "../../routes/mod.ts";
import { FIRST_WORKER_MS } from "../limits.ts";
import type { Rotation, RouteState } from "../messages.ts";
import type { Challenge, HttpOptions, WebRole } from "../types.ts";
import { AddressRanges } from "./address_ranges.ts";
import { Affinity } from "./affinity.ts";
import type { Assets } from "./assets.ts";
import { BasicAuth } from "./basic_auth.ts";
import type { ServerContext } from "./certificate.ts";
import type { Compression } from "./compression/mod.ts";
import type { Forwarding } from "./forwarding.ts";
import { type SiteHeaders, siteHeaders } from "./header_rules.ts";
import { Http2Upstream } from "./http2_upstream.ts";
import type { LoginService } from "./login_service.ts";
import { siteRank } from "./site_rank.ts";
import type { StaticSite } from "./static_site.ts";
import { AccessLog, type Traffic } from "./traffic.ts";
import { Upstream } from "./upstream.ts";

/** One instance of a program, as the proxy sees it. */
export class ProxyRoute {
  readonly program: string;
  readonly owner: string | undefined;
  readonly release: number | undefined;
  /** Set for a forwarder: a route that has other members' instances instead of workers. */
  readonly forwarding: Forwarding | undefined;
  readonly options: HttpOptions;
  /** The IP address that it listens on. */
  readonly address: string;
  readonly isWildcard: boolean;
  /** In lower case, with those that it redirects; empty if it serves any host. */
  readonly hosts: readonly string[];
  readonly redirectedHosts: readonly string[] | undefined;
  /** Empty if it serves any path. */
  readonly prefix: string;
  readonly traffic: Traffic;
  readonly affinity: Affinity | undefined;
  readonly allowFrom: AddressRanges | undefined;
  readonly basicAuth: BasicAuth | undefined;
  loginService: LoginService | undefined;
  /** Whether it has any of those three, and so admits only some visitors. */
  readonly isProtected: boolean;
  readonly headers: SiteHeaders | undefined;
  compression: Compression | undefined;
  assets: Assets | undefined;
  /** Set if it serves files in the place of its workers. */
  site: StaticSite | undefined;
  readonly log: AccessLog = new AccessLog();
  /** See `RouteState.redirectsTo`. */
  readonly redirectsTo: number | undefined;
  challenge: Challenge | undefined;
  /** With `"tls": "auto"`: the certificates by host name. */
  readonly issued: Map<string, ServerContext> = new Map();
  /** Whether the node has yet to find out which of those exist. */
  isFetchingCertificates: boolean;
  /** Without `"auto"`: the certificate for all of its names. */
  secureContext: ServerContext | undefined;
  /** The `cert` file from which that was made. */
  chain: string | undefined;
  active: readonly Upstream[] = [];
  standby: readonly Upstream[] = [];
  role: WebRole = "active";
  /** How long requests may wait while it is being replaced; otherwise 0. */
  holdMs = 0;
  /** Whether it has a worker, or has had one since it has been held. */
  isUp = false;
  /** The id of the last move after which its program has served. */
  completedMove: number | undefined;
  /** A closing route keeps no port open. */
  isClosing = false;
  isClosed = false;
  /** Until when requests wait for its first worker; 0 once it has had one. */
  startingUntil: number = performance.now() + FIRST_WORKER_MS;
  /** The active and standby workers, and removed ones that still have requests. */
  readonly #upstreams = new Map<number, Upstream>();
  readonly #trusted: AddressRanges | undefined;
  #turn = 0;

  constructor(state: RouteState, address: string, traffic: Traffic, forwarding: Forwarding) {
    const { program, owner, options } = state;
    this.program = program;
    this.owner = owner;
    this.release = state.release;
    this.forwarding = state.isForwarder ? forwarding : undefined;
    this.redirectsTo = state.redirectsTo;
    this.challenge = state.challenge;
    this.isFetchingCertificates = state.isFetchingCertificates === true;
    this.options = options;
    this.address = address;
    this.isWildcard = isWildcard(address);
    this.hosts = siteHosts(options);
    this.redirectedHosts = options.redirectFrom?.map((host) => host.toLowerCase());
    this.prefix = sitePrefix(options);
    this.traffic = traffic;
    this.affinity = options.affinity && new Affinity();
    this.basicAuth = options.basicAuth === undefined ? undefined : new BasicAuth(state.logins);
    this.allowFrom = options.allowFrom && new AddressRanges(options.allowFrom);
    this.isProtected = Boolean(options.allowFrom ?? options.basicAuth ?? options.forwardAuth);
    this.#trusted = options.trustedProxies && new AddressRanges(options.trustedProxies);
    this.headers = options.headers && siteHeaders(options.headers);
    this.isUp = state.isUp === true;
    this.setRotation(state);
  }

  /** Whether it serves HTTPS, even if it has no certificate yet. */
  get isSecure(): boolean {
    return this.secureContext !== undefined || this.options.tls === "auto";
  }

  get hasWorkers(): boolean {
    return this.active.length + this.standby.length > 0;
  }

  /** Names its port in the same way on all members. With port 0, each program has its own. */
  get listener(): string {
    return `${this.options.bind ?? ""}:${this.options.port || this.program}`;
  }

  /** Whether other members may send requests to its workers. */
  get takesForwarded(): boolean {
    return this.options.forward === true && this.forwarding === undefined && !this.isClosing;
  }

  /** Whether its host names are its own. Any other route gets only what none of these matches. */
  get claimsHosts(): boolean {
    return this.role === "active" ? !this.isClosing : this.role === "standby" && this.holdMs > 0;
  }

  /** Whether a new route may have the same host names, because it takes this one's place. */
  givesWayTo(next: ProxyRoute): boolean {
    if (this.redirectsTo !== undefined) return true;
    if (next.program === this.program || this.isClosing) return true;
    if (next.owner !== this.owner) return false;
    // The master has checked a forwarder against the programs of its own release.
    if (this.forwarding !== undefined || next.forwarding !== undefined) return true;
    return this.role === "standby" || (this.holdMs > 0 && next.role === "unused");
  }

  /** The open connections to its workers and its login service. */
  get connections(): number {
    return [...this.#upstreams.values(), this.loginService]
      .reduce((sum, each) => sum + (each?.connections ?? 0), 0);
  }

  setRotation({ active, standby, standing }: Rotation): void {
    const upstreamAt = (port: number) => {
      const upstream = this.#upstreams.get(port) ??
        (this.options.upstream === "h2c" ? new Http2Upstream(port) : new Upstream(port));
      this.#upstreams.set(port, upstream);
      return upstream;
    };
    this.active = active.map(upstreamAt);
    this.standby = standby.map(upstreamAt);
    this.role = standing?.role ?? "active";
    this.holdMs = standing?.holdMs ?? 0;
    this.isUp = this.hasWorkers || (this.isUp && this.holdMs > 0);
    if (this.hasWorkers) this.startingUntil = 0;
  }

  /** Resolves when a worker has no request and no connection, which could delay its exit. */
  async drained(port: number): Promise<void> {
    const upstream = this.#upstreams.get(port);
    await upstream?.drained();
    upstream?.closeIdle();
  }

  /** The worker with the fewest requests in flight. Equals take turns. */
  leastBusy(among: readonly Upstream[], except: readonly Upstream[]): Upstream | undefined {
    let best: Upstream | undefined;
    if (among.length > 1) this.#turn = (this.#turn + 1) % among.length;
    for (let index = 0; index < among.length; index++) {
      const each = among[(index + this.#turn) % among.length] as Upstream;
      if ((best === undefined || each.inFlight < best.inFlight) && !except.includes(each)) {
        best = each;
      }
    }
    return best;
  }

  /** Its `siteRank`. A route that only redirects matches nothing. */
  rank(host: string, path?: string): number {
    return this.redirectsTo === undefined ? siteRank(this, host, path) : 0;
  }

  trusts(address: string): boolean {
    return this.#trusted?.has(address) === true;
  }

  /** Closes expired connections, and forgets the removed workers that have finished. */
  sweep(now: number): void {
    if (this.forwarding?.instancesOf(this).ready.length) this.startingUntil = 0;
    this.loginService?.closeIdle(now);
    for (const [port, upstream] of this.#upstreams) {
      const isUsed = upstream.inFlight > 0 || this.active.includes(upstream) ||
        this.standby.includes(upstream);
      upstream.closeIdle(isUsed ? now : Infinity);
      if (!isUsed) this.#upstreams.delete(port);
    }
  }
}
