import { parseAddress, type Processes } from "../../../base/core/mod.ts";
import type { HostNode } from "../../../base/part/mod.ts";
import type { HttpOptions, Maintenance, MemberFacts, Move, WebProxy } from "../../web/mod.ts";

/** The IO that web programs need. */
export interface WebPorts {
  /** The node's proxy. */
  readonly proxy: WebProxy;
  /** The loopback ports of workers. */
  readonly workerPorts: { reserve(): Promise<number>; release(port: number): void };
  /** Checks the worker on a port. Resolves with the reason if it fails; never rejects. */
  check(port: number, options: HttpOptions): Promise<string | undefined>;
  /** Whether the worker on a port is known to be open to other machines. */
  isExposed(port: number): Promise<boolean>;
}

/** Loads the proxy and the health checks, which most nodes never need. */
export async function loadWebPorts(node: HostNode, processes: Processes): Promise<WebPorts> {
  const { createProxy } = await import("../../web/mod.ts");
  const { checkWorker, isExposed } = await import("./loopback.ts");
  const { WorkerPorts } = await import("./worker_ports.ts");
  const { clock } = node.ports;
  const { host } = parseAddress(node.local.ownAddress.bound);
  const proxy = createProxy({
    clock,
    processes,
    host,
    apps: node.store.directory && `${node.store.directory}/apps`,
    // Only a node with a data directory has a proxy port.
    checksUsers: node.store.isDurable && node.ports.userCheck?.isOn,
    warn: (message, code = "WORKER_LOST") => node.events.emit({ event: "warning", code, message }),
  });
  return {
    proxy,
    workerPorts: new WorkerPorts(),
    isExposed: (port) => isExposed(clock, port, host),
    check: async (port, options) =>
      options.upstream === "h2c" && options.health !== undefined
        ? await (await import("./http2_check.ts")).checkHttp2Worker(clock, port, options)
        : await checkWorker(clock, port, options),
  };
}

/** What a node's web programs share: the proxy and the loopback ports. */
export class WebHost {
  readonly #load: () => Promise<WebPorts>;
  #loading: Promise<WebPorts> | undefined;
  #loaded: WebPorts | undefined;
  #facts: MemberFacts = {};

  constructor(load: () => Promise<WebPorts>) {
    this.#load = load;
  }

  /** The proxy, once a web program has started. */
  get proxy(): WebProxy | undefined {
    return this.#loaded?.proxy;
  }

  /** Loads the IO on first use. */
  async ports(): Promise<WebPorts> {
    const ports = await (this.#loading ??= this.#load());
    if (this.#loaded === undefined) void ports.proxy.describe(this.#facts);
    this.#loaded = ports;
    return ports;
  }

  /** Changes some of what the proxy knows of this member, without loading it. */
  async describe(facts: MemberFacts): Promise<number> {
    this.#facts = { ...this.#facts, ...facts };
    return await this.proxy?.describe(this.#facts) ?? 0;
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

  /** Reserves a free loopback port until `release`. */
  async reserve(): Promise<number> {
    return await (await this.ports()).workerPorts.reserve();
  }

  release(port: number): void {
    this.#loaded?.workerPorts.release(port);
  }
}
