/**
 * The ports inside the image of a program with `ports`. Each worker gets a port of the host for
 * each of them. The proxy relays connections to it by a *route*, which names the program and port.
 */
import { type Clock, type OwnNetwork, sleep } from "../../../base/core/mod.ts";
import { portRoute, publishedRoute } from "../../routes/mod.ts";
import type { WebRole } from "../../web/mod.ts";
import { PORT_POLL_LONGEST_MS, PORT_POLL_SHORTEST_MS } from "../limits.ts";
import type { ProgramPlan } from "../program_options.ts";
import type { WorkerNumber } from "../supervision/mod.ts";
import { networkOf } from "./own_network.ts";
import type { WebHost } from "./web_host.ts";
import type { WebWorkers } from "./web_workers.ts";

/** What `RelayedWorkers` needs from its program. */
export interface RelayedProgram {
  readonly plan: ProgramPlan;
  /** The owner of the `listen` port, if the program also has `http` or `tcp`. */
  readonly main: Pick<WebWorkers, "prepare" | "setRouted" | "ended"> | undefined;
  /** The ports that a worker listens on, if that can be told. Never rejects. */
  listeningPorts(worker: WorkerNumber): Promise<ReadonlySet<number> | undefined>;
}

interface RelayedWorker {
  /** The host's port for each port inside the image. */
  readonly ports: Map<number, number>;
  /** The ports inside the image that it is known to listen on. */
  readonly open: Set<number>;
  /** Set while it is ready. Aborting it ends the search for its other ports. */
  routing?: AbortController | undefined;
  /** Set while the proxy makes new connections wait, because this worker starts or stops. */
  expectation?: Disposable | undefined;
  isRetiring?: true;
}

/** The routes of one version of a program. It passes each event on to the program's `main`. */
export class RelayedWorkers {
  readonly #host: WebHost;
  readonly #clock: Clock;
  readonly #program: RelayedProgram;
  /** The port that a ready worker listens on for certain. */
  readonly #listen: number | undefined;
  readonly #workers = new Map<WorkerNumber, RelayedWorker>();
  #role: WebRole;
  /** Whether the last worker that ended has crashed, instead of being stopped. */
  #hasCrashed = false;

  constructor(host: WebHost, clock: Clock, program: RelayedProgram, role: WebRole) {
    this.#host = host;
    this.#clock = clock;
    this.#program = program;
    this.#listen = networkOf(program.plan)?.listen;
    this.#role = role;
  }

  /** Reserves a new worker's ports until `ended`. Resolves to the one for `listen`, if any. */
  async prepare(number: WorkerNumber): Promise<number | undefined> {
    const { plan, main } = this.#program;
    const worker: RelayedWorker = { ports: new Map(), open: new Set() };
    this.#workers.set(number, worker);
    const mainPort = await main?.prepare(number);
    if (this.#listen !== undefined) {
      worker.ports.set(this.#listen, mainPort ?? await this.#host.reserve());
      worker.open.add(this.#listen);
    }
    for (const inside of plan.ports?.numbers ?? []) {
      if (inside !== this.#listen) worker.ports.set(inside, await this.#host.reserve());
    }
    if (!this.#hasCrashed) this.#expectIfGrouped(worker);
    return this.#listen && worker.ports.get(this.#listen);
  }

  /** The ports to forward into a worker's sandbox, besides `listen`. */
  inboundOf(number: WorkerNumber): NonNullable<OwnNetwork["inbound"]> {
    return [...this.#workers.get(number)?.ports ?? []]
      .filter(([listen]) => listen !== this.#listen)
      .map(([listen, published]) => ({ listen, published }));
  }

  /** Takes the new connections, or leaves them to another version. */
  setActive(isActive: boolean): void {
    if (isActive) this.#role = "active";
    else if (this.#role === "active") this.#role = "standby";
    for (const worker of this.#workers.values()) this.#updateRoutes(worker);
  }

  setRouted(number: WorkerNumber, isRouted: boolean): void {
    this.#program.main?.setRouted(number, isRouted);
    const worker = this.#workers.get(number);
    if (worker === undefined) return;
    worker.routing?.abort();
    worker.routing = isRouted ? new AbortController() : undefined;
    this.#updateRoutes(worker);
    worker.expectation?.[Symbol.dispose]();
    worker.expectation = undefined;
    if (worker.routing) void this.#findOpenPorts(number, worker, worker.routing.signal);
  }

  /** Keeps new connections waiting for a worker of any version, until it is disposed of. */
  hold(): Disposable | undefined {
    return this.#host.proxy?.relays.expect(this.#program.plan.name);
  }

  /** Resolves when a worker that is no longer routed has finished its requests. */
  async drained(number: WorkerNumber): Promise<void> {
    const worker = this.#workers.get(number);
    if (worker === undefined) return;
    worker.isRetiring = true;
    this.#expectIfGrouped(worker);
    await this.#host.proxy?.relays.drained([...worker.ports.values()]);
  }

  ended(number: WorkerNumber): void {
    this.setRouted(number, false);
    this.#program.main?.ended(number);
    const worker = this.#workers.get(number);
    for (const port of worker?.ports.values() ?? []) this.#host.release(port);
    this.#hasCrashed = worker?.isRetiring !== true;
    this.#workers.delete(number);
  }

  /** A group's programs move between members, so clients wait while one stops or starts. */
  #expectIfGrouped(worker: RelayedWorker): void {
    if (this.#program.plan.group !== undefined && !worker.routing) {
      worker.expectation ??= this.hold();
    }
  }

  /**
   * Routes each port once the worker listens on it. pasta, the sandbox's port forwarder, accepts
   * and drops connections before that. Images also expose ports that never open, so polling backs
   * off.
   */
  async #findOpenPorts(
    number: WorkerNumber,
    worker: RelayedWorker,
    signal: AbortSignal,
  ): Promise<void> {
    const closed = () => this.#program.plan.ports?.numbers.filter((port) => !worker.open.has(port));
    let pauseMs = PORT_POLL_SHORTEST_MS;
    while (!signal.aborted && closed()?.length) {
      const listening = await this.#program.listeningPorts(number);
      const opened = closed()?.filter((port) => listening?.has(port)) ?? [];
      if (signal.aborted) return;
      for (const port of opened) worker.open.add(port);
      if (opened.length > 0) this.#updateRoutes(worker);
      await sleep(this.#clock, pauseMs, signal);
      pauseMs = Math.min(1.25 * pauseMs, PORT_POLL_LONGEST_MS);
    }
  }

  #updateRoutes({ ports, open, routing }: RelayedWorker): void {
    const isRouted = routing !== undefined && this.#role !== "unused";
    const isStandby = this.#role === "standby";
    for (const [inside, port] of ports) {
      const isReady = isRouted && open.has(inside);
      for (const program of this.#routesTo(inside)) {
        this.#host.proxy?.relays.setReady({ program, port, isStandby }, isReady);
      }
    }
  }

  #routesTo(inside: number): string[] {
    const { name, ports } = this.#program.plan;
    const published = ports?.published.filter(({ listen = this.#listen }) => listen === inside);
    const outside = published?.map(({ port }) => publishedRoute(name, port)) ?? [];
    return [portRoute(name, ports?.project, inside), ...outside];
  }
}
