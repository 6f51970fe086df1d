import { parseAddress, type Processes } from "../../../base/core/mod.ts";
import type { HostNode } from "../../../base/part/mod.ts";
import type { HttpOptions, Maintenance, MemberFacts, Move, WebProxy } from "../../web/mod.ts";

/** The IO that web programs need. */
export interface WebPorts {
  /** The node's proxy. */
  readonly proxy: WebProxy;
  /** Finds a free loopback port. `isForwarded`: pasta will bind it, for a worker in an image. */
  freePort(isForwarded: boolean): Promise<number>;
  /** Checks the worker on a port. Resolves with the reason if it fails; never rejects. */
  check(port: number, options: HttpOptions): Promise<string | undefined>;
  /** Whether the worker on a port is known to listen on all interfaces. */
  isExposed(port: number): boolean;
}

/** Loads the proxy and the health checks, which most nodes never need. */
export async function loadWebPorts(node: HostNode, processes: Processes): Promise<WebPorts> {
  const { createProxy } = await import("../../web/mod.ts");
  const { checkWorker, freePort, isExposed, protectedPort } = await import("./loopback.ts");
  const { clock } = node.ports;
  const proxy = createProxy({
    clock,
    processes,
    host: parseAddress(node.local.ownAddress.bound).host,
    apps: node.store.directory && `${node.store.directory}/apps`,
    warn: (message, code = "WORKER_LOST") => node.events.emit({ event: "warning", code, message }),
  });
  return {
    proxy,
    // pasta sets SO_REUSEADDR, which a user's own server may not.
    freePort: (isForwarded) => isForwarded ? protectedPort() : freePort(),
    isExposed,
    check: async (port, options) =>
      options.upstream === "h2c" && options.health !== undefined
        ? await (await import("./http2_check.ts")).checkHttp2Worker(clock, port, options)
        : await checkWorker(clock, port, options),
  };
}

/** What a node's web programs share: the proxy and the loopback ports. */
export class WebHost {
  readonly #load: () => Promise<WebPorts>;
  /** Ports that workers were given. The system sees one as free until its worker has bound it. */
  readonly #reserved = new Set<number>();
  #loading: Promise<WebPorts> | undefined;
  #proxy: WebProxy | undefined;
  #facts: MemberFacts = {};

  constructor(load: () => Promise<WebPorts>) {
    this.#load = load;
  }

  /** The proxy, once a web program has started. */
  get proxy(): WebProxy | undefined {
    return this.#proxy;
  }

  /** Loads the IO on first use. */
  async ports(): Promise<WebPorts> {
    const ports = await (this.#loading ??= this.#load());
    if (this.#proxy === undefined) void ports.proxy.describe(this.#facts);
    this.#proxy = ports.proxy;
    return ports;
  }

  /** Changes some of what the proxy knows of this member, without loading it. */
  async describe(facts: MemberFacts): Promise<number> {
    this.#facts = { ...this.#facts, ...facts };
    return await this.#proxy?.describe(this.#facts) ?? 0;
  }

  isInMaintenance(app: string | undefined): boolean {
    return this.#facts.maintenance?.some((each) => each.app === app) ?? false;
  }

  /** See `Workers.setMaintenance`. */
  async setMaintenance(app: string, pages: Maintenance["pages"] | undefined): Promise<void> {
    const others = this.#facts.maintenance?.filter((each) => each.app !== app) ?? [];
    await this.describe({ maintenance: pages ? [...others, { app, pages }] : others });
  }

  /** The applications that are moving to their standbys. */
  get moves(): readonly Move[] {
    return this.#facts.moves ?? [];
  }

  /** See `Workers.setMove`. */
  async setMove(app: string, move: Move | undefined): Promise<void> {
    const others = this.moves.filter((each) => each.app !== app);
    await this.describe({ moves: move ? [...others, move] : others });
  }

  /** Reserves a free loopback port until `release`. See `WebPorts.freePort`. */
  async reserve(isForwarded: boolean): Promise<number> {
    const { freePort } = await this.ports();
    let port = await freePort(isForwarded);
    while (this.#reserved.has(port)) port = await freePort(isForwarded);
    this.#reserved.add(port);
    return port;
  }

  release(port: number): void {
    this.#reserved.delete(port);
  }
}
