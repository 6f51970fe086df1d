import { ClusterError, messageOf, type Millis, sleep } from "../../../base/core/mod.ts";
import { siteHosts, sitePrefix } from "../../routes/mod.ts";
import type { HostNode } from "../../../base/part/mod.ts";
import type { PrefixedSite, Route, StartingSite, WebRole } from "../../web/mod.ts";
import { FORWARDER_RETRY_MS } from "../limits.ts";
import type { ProgramPlan, ReservedSite, Site, SwitchOptions } from "../program_options.ts";
import { fetchSecrets, HeldSecrets } from "./program_secrets.ts";
import type { WebHost } from "./web_host.ts";

/** The route by which this member forwards one release of a site. */
interface Forwarder {
  readonly site: Site;
  readonly secrets: HeldSecrets | undefined;
  readonly closed: AbortController;
  route?: Route;
  /** Why it has no route. */
  problem?: string | undefined;
}

/**
 * The web programs of the deployed applications, wherever they run. One that this member forwards
 * has a route without workers, beside those of a local instance. That route keeps the port and the
 * certificate while instances come and go.
 */
export class Sites {
  readonly #node: HostNode;
  readonly #web: WebHost;
  readonly #local: () => readonly ProgramPlan[];
  /** By application, as is `#forwarders`. */
  readonly #sites = new Map<string | undefined, readonly Site[]>();
  readonly #forwarders = new Map<string | undefined, readonly Forwarder[]>();
  /** During a switch, only those of both releases: another program may serve the rest. */
  readonly #prefixes = new Map<string | undefined, readonly PrefixedSite[]>();
  /** The sites of applications that have yet to start here. */
  readonly #reserved = new Map<string, readonly ReservedSite[]>();
  readonly #stopped = new AbortController();

  /** `local` lists this node's programs. */
  constructor(node: HostNode, web: WebHost, local: () => readonly ProgramPlan[]) {
    this.#node = node;
    this.#web = web;
    this.#local = local;
  }

  /**
   * Switches an application's sites around `switchPrograms`. The new routes open before it, and the
   * old ones close after it, so a port that both have stays open. Calls must not overlap for an
   * application.
   *
   * @throws {ClusterError} `RELOAD_FAILED` if a route cannot be opened for a trial.
   */
  async switchTo<Result>(
    app: string | undefined,
    { sites = [], trial = true, signal }: SwitchOptions,
    switchPrograms: () => Promise<Result>,
  ): Promise<Result> {
    const known = this.#sites.get(app) ?? [];
    const old = this.#forwarders.get(app) ?? [];
    const next = sites.filter(({ isForwarded }) => isForwarded)
      .map((site) => old.find((each) => isSame(each.site, site)) ?? forwarderOf(site));
    const fresh = next.filter((each) => !old.includes(each));
    const keepFreshOpen = () => Promise.all(fresh.map((each) => this.#keepOpen(each)));
    const before = new Set(prefixesOf(known).map((each) => JSON.stringify(each)));
    const kept = prefixesOf(sites).filter((each) => before.has(JSON.stringify(each)));
    this.#set(app, [...known, ...sites], [...old, ...fresh], kept);
    try {
      if (trial) { for (const each of fresh) await this.#openForTrial(each, signal); }
      const opened = trial ? undefined : keepFreshOpen();
      const result = await switchPrograms();
      await (opened ?? keepFreshOpen());
      this.#set(app, sites, next);
      return result;
    } catch (error) {
      this.#set(app, known, old);
      throw error;
    }
  }

  /** See `Workers.reserveSites`. */
  reserve(app: string, sites: readonly ReservedSite[]): void {
    if (sites.length === 0) this.#reserved.delete(app);
    else this.#reserved.set(app, sites);
    this.publish();
  }

  /** Tells the proxy which sites exist. */
  publish(): void {
    const reserved = [...this.#reserved.values()].flat();
    const all = [...this.#local(), ...reserved, ...[...this.#sites.values()].flat()];
    const secureSites = all.flatMap(({ http }) =>
      http?.tls && http.hosts ? { port: http.port, hosts: siteHosts(http) } : []
    );
    const prefixedSites = [...this.#prefixes.values(), prefixesOf(reserved)].flat();
    const startingSites = reserved.flatMap(startingSitesOf);
    // This is no route option, because an unchanged program keeps its route during a deploy.
    const awaitedStandbys = [...this.#sites.values()]
      .flatMap((sites) => sites.find((site) => site.awaitedStandby)?.awaitedStandby ?? []);
    void this.#web.describe({ secureSites, prefixedSites, startingSites, awaitedStandbys });
  }

  /** The open routes of the forwarders, by program. */
  routes(): Map<string, Route> {
    return new Map(this.#all().flatMap(({ site, route }) => route ? [[site.name, route]] : []));
  }

  /** How long the requests of each may take when the node stops. */
  drainTimeouts(): Millis[] {
    return this.#all().map(({ site }) => site.drainTimeoutMs);
  }

  /** Why one of an application's sites is not forwarded here. */
  problemOf(app: string): string | undefined {
    return this.#forwarders.get(app)?.find(({ problem }) => problem)?.problem;
  }

  /** Ends all attempts to open a route. */
  stop(): void {
    this.#stopped.abort();
  }

  #all(): Forwarder[] {
    return [...this.#forwarders.values()].flat();
  }

  /** Closes the application's other forwarders. */
  #set(
    app: string | undefined,
    sites: readonly Site[],
    forwarders: readonly Forwarder[],
    prefixes: readonly PrefixedSite[] = prefixesOf(sites),
  ): void {
    for (const each of this.#forwarders.get(app) ?? []) {
      if (forwarders.includes(each)) continue;
      each.closed.abort();
      void each.route?.close(each.site.drainTimeoutMs);
    }
    if (sites.length === 0) {
      this.#sites.delete(app);
      this.#prefixes.delete(app);
      this.#forwarders.delete(app);
    } else {
      this.#sites.set(app, sites);
      this.#prefixes.set(app, prefixes);
      this.#forwarders.set(app, forwarders);
    }
    this.publish();
  }

  async #openForTrial(forwarder: Forwarder, signal: AbortSignal | undefined): Promise<void> {
    const { site: { name, runsHere }, secrets } = forwarder;
    try {
      await fetchSecrets(this.#node.ports.clock, { name, secrets }, signal, this.#stopped.signal);
      await this.#open(forwarder, "unused");
    } catch (cause) {
      // Its own trial decides then. That may first stop a daemon that has the port.
      if (runsHere) return;
      const message = `Nothing has changed: ${messageOf(cause)}`;
      throw new ClusterError("RELOAD_FAILED", message, { cause });
    }
  }

  /** Makes the route active. Resolves after the first attempt, and repeats one that fails. */
  async #keepOpen(forwarder: Forwarder): Promise<void> {
    const signal = AbortSignal.any([forwarder.closed.signal, this.#stopped.signal]);
    if (signal.aborted) return;
    try {
      await forwarder.secrets?.fetch(signal);
      if (forwarder.route === undefined) await this.#open(forwarder, "active");
      else await forwarder.route.setUpstreams([], [], { role: "active" });
      forwarder.problem = undefined;
    } catch (error) {
      if (signal.aborted) return;
      const message = `${forwarder.site.name} is not forwarded: ${messageOf(error)}`;
      if (message !== forwarder.problem) {
        this.#node.events.emit({ event: "warning", code: "UNAVAILABLE", message });
      }
      forwarder.problem = message;
      void sleep(this.#node.ports.clock, FORWARDER_RETRY_MS, signal)
        .then(() => void this.#keepOpen(forwarder));
    }
  }

  async #open(forwarder: Forwarder, role: WebRole): Promise<void> {
    const { site: { name, http, app, certify, log }, secrets, closed } = forwarder;
    const { proxy } = await this.#web.ports();
    this.#stopped.signal.throwIfAborted();
    forwarder.route = await proxy.open(name, http, {
      isForwarder: true,
      owner: app.name,
      release: app.release,
      role,
      certify,
      log,
      secrets: () => secrets?.held,
    });
    if (closed.signal.aborted) await forwarder.route.close(0);
  }
}

function prefixesOf(sites: readonly Pick<Site, "http">[]): PrefixedSite[] {
  return sites.flatMap(({ http, http: { port, bind } }) =>
    sitePrefix(http) ? { port, bind, hosts: siteHosts(http), prefix: sitePrefix(http) } : []
  );
}

function startingSitesOf({ http, starting: program }: ReservedSite): StartingSite[] {
  if (program === undefined) return [];
  const { port, bind, tls } = http;
  const hosts = siteHosts(http);
  const site = {
    program,
    port,
    bind,
    hosts,
    prefix: sitePrefix(http),
    isSecure: tls !== undefined,
  };
  return tls === "auto" ? [site, { ...site, port: 80, isSecure: false }] : [site];
}

function forwarderOf(site: Site): Forwarder {
  const secrets = site.secrets && new HeldSecrets(site.secrets);
  return { site, secrets, closed: new AbortController() };
}

function isSame(one: Site, other: Site): boolean {
  const keyOf = ({ name, app, http, secrets }: Site) =>
    JSON.stringify([name, app, http, secrets?.versions]);
  return keyOf(one) === keyOf(other);
}
