import { ClusterError, LatencyHistogram } from "../../../../lib/base/core/mod.ts";
import type { HttpOptions, Route, WebProxy } from "../../../../lib/hosting/web/mod.ts";
import type { WebPorts } from "../../../../lib/hosting/workers/programs/mod.ts";

const statuses = { "1xx": 0, "2xx": 0, "3xx": 0, "4xx": 0, "5xx": 0, aborted: 0 };
const latency = new LatencyHistogram();
const NO_TRAFFIC = {
  requests: 0,
  forwarded: 0,
  statuses,
  latency,
  recent: () => ({ perSecond: statuses, latency }),
};

/** A proxy and health checks without sockets. Workers get the ports 1, 2 and so on. */
export class FakeWeb implements WebPorts {
  /** The ports of workers that fail their checks, and the public ports that cannot be bound. */
  readonly broken = new Set<number>();
  /** The ports of workers that listen on all interfaces. */
  readonly exposed = new Set<number>();
  /** The requests in flight to all workers; a worker is drained only after `finishRequests`. */
  inFlight = 0;
  /** The finished requests. */
  readonly statuses = { ...statuses };
  readonly #routes = new Set<{ active: readonly number[]; standby: readonly number[] }>();
  readonly #waiting: (() => void)[] = [];
  readonly #told: string[];
  #lastPort = 0;

  /** Opened and closed ports are added to `told`. */
  constructor(told: string[]) {
    this.#told = told;
  }

  readonly proxy: WebProxy = {
    peerStatus: undefined,
    setPeers() {},
    pid: 1,
    restarts: 0,
    relays: {
      isNeeded: false,
      redirects: [],
      hold: () => Promise.reject(new Error("no relays")),
      setReady() {},
      drained: () => Promise.resolve(),
      expect: () => new DisposableStack(),
    },
    open: (program, options) => this.#open(program, options),
    drain: () => Promise.resolve(void this.#told.push("drain")),
    describe: () => Promise.resolve(0),
    resume: () => void this.#told.push("resume"),
    stop: () => Promise.resolve(),
  };
  readonly isExposed = (port: number): Promise<boolean> => Promise.resolve(this.exposed.has(port));
  readonly workerPorts = { reserve: () => Promise.resolve(++this.#lastPort), release() {} };
  readonly check = (port: number): Promise<string | undefined> =>
    Promise.resolve(this.broken.has(port) ? "GET /up answered 503" : undefined);

  /** The ports of the active workers, and of those on standby. */
  get rotation(): number[][] {
    const routes = [...this.#routes];
    return [routes.flatMap(({ active }) => active), routes.flatMap(({ standby }) => standby)];
  }

  finishRequests(): void {
    this.inFlight = 0;
    for (const resolve of this.#waiting.splice(0)) resolve();
  }

  #open(program: string, { port }: HttpOptions): Promise<Route> {
    if (this.broken.has(port)) {
      return Promise.reject(new ClusterError("ADDRESS_TAKEN", `${port} is in use`));
    }
    const state = { active: [], standby: [] };
    this.#routes.add(state);
    this.#told.push(`open ${program}`);
    return Promise.resolve({
      host: "here",
      port,
      isServed: true,
      setUpstreams: (active, standby) =>
        Promise.resolve(void Object.assign(state, { active, standby })),
      drained: () =>
        new Promise((resolve) => this.inFlight === 0 ? resolve() : this.#waiting.push(resolve)),
      reloadTls: () => Promise.resolve(),
      statistics: () => ({ ...NO_TRAFFIC, statuses: this.statuses, inFlight: this.inFlight }),
      close: () => {
        this.#routes.delete(state);
        return Promise.resolve(void this.#told.push(`close ${program}`));
      },
    });
  }
}
