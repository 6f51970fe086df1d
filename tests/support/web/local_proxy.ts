import type { RouteState } from "../../../lib/hosting/web/messages.ts";
import type { HttpOptions, RouteStanding } from "../../../lib/hosting/web/mod.ts";
import { PROXY_LIMITS, type ProxyLimits } from "../../../lib/hosting/web/proxy/proxy_limits.ts";
import { ProxyServer } from "../../../lib/hosting/web/proxy/proxy_server.ts";
import { eventually } from "../eventually.ts";

/** The proxy in this process, with a fast sweep. */
export class Proxy implements AsyncDisposable {
  readonly server: ProxyServer;
  /** The ids of its queries about standbys. */
  readonly queries: number[] = [];
  isSweeping = true;
  readonly #sweep = setInterval(() => this.isSweeping && this.server.sweep(), 10);
  #routes = 0;

  constructor(limits: Partial<ProxyLimits> = {}) {
    const all = { ...PROXY_LIMITS, ...limits };
    this.server = new ProxyServer(all, () => {}, undefined, ([id]) => this.queries.push(id));
  }

  /** Opens the next route, counted from 0, and returns its port. */
  async open(
    active: number[],
    given: Partial<HttpOptions> = {},
    program = "web",
    more: Partial<RouteState> = {},
  ): Promise<number> {
    const options = { port: 0, ...given };
    const place = { host: options.bind ?? "127.0.0.1", port: options.port };
    const state = { route: this.#routes++, program, options, ...place, active, standby: [] };
    const reply = await this.server.execute({
      type: "open",
      state: { ...state, certificate: undefined, ...more },
    });
    if (reply.error !== undefined) throw new Error(reply.error.message);
    return reply.port as number;
  }

  async route(active: number[], standby: number[] = []): Promise<void> {
    await this.server.execute({ type: "upstreams", route: 0, active, standby });
  }

  /** Gives any route a role, and workers in that role. */
  async stand(route: number, standing: RouteStanding, ...ports: number[]): Promise<void> {
    const [active, standby] = standing.role === "active" ? [ports, []] : [[], ports];
    await this.server.execute({ type: "upstreams", route, active, standby, standing });
  }

  inFlight(count: number): Promise<number> {
    const holds = () =>
      this.server.takeReport().traffic.reduce((sum, { inFlight }) => sum + inFlight, 0) === count;
    return eventually(`${count} requests are in flight`, holds);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    // A route that still has a connection finishes closing only in a sweep.
    this.isSweeping = true;
    for (let route = 0; route < this.#routes; route++) {
      await this.server.execute({ type: "close", route, timeoutMs: 0 });
    }
    clearInterval(this.#sweep);
  }
}

/** The workers' `node:http` keeps a timer for as long as the process lives. */
export function test(name: string, fn: () => Promise<void>): void {
  Deno.test({ name, fn, sanitizeOps: false, sanitizeResources: false });
}
