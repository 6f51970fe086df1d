import type { Clock, Millis, ProgramStart, Timer } from "../../../base/core/mod.ts";
import type { HttpOptions, Route, RouteContext, WebRole } from "../../web/mod.ts";
import { exposureText } from "../../../base/wire/mod.ts";
import { TRAFFIC_SAMPLE_MS } from "../limits.ts";
import type { ProgramPlan } from "../program_options.ts";
import type { ProgramInput, WorkerNumber } from "../supervision/mod.ts";
import { FailureStreak } from "./failure_streak.ts";
import type { WebHost } from "./web_host.ts";

/** What decides a program's route. It can change while the workers run. */
export interface WebSite extends RouteContext {
  readonly http: HttpOptions;
}

/** What `WebWorkers` needs from its program. */
export interface WebProgram extends WebSite {
  readonly name: string;
  readonly drainTimeoutMs: Millis;
  /** Whether its number of workers follows the load. */
  isScaling(): boolean;
  /**
   * Returns a message if a worker is not listening. Set for workers in a network namespace, whose
   * forwarded port accepts connections even before they listen.
   */
  readonly checkListening?: ((worker: WorkerNumber) => Promise<string | undefined>) | undefined;
  /** Feeds the supervision state machine. */
  input(input: ProgramInput): void;
  /** Logs a warning about a worker, which continues a sentence that begins with the program. */
  warn(worker: WorkerNumber, text: string): void;
  /** Fails the version's trial for its exposure. Returns false if it must run all the same. */
  reject(reason: string): boolean;
}

/**
 * How long requests may have to wait during a switch between these old and new programs. Each may
 * take its time to stop and to start once, which includes going back.
 */
export function holdMsFor(plans: readonly Pick<ProgramPlan, "supervision">[]): Millis {
  return plans.reduce(
    (sum, { supervision: { drainTimeoutMs, stopTimeoutMs, startTimeoutMs } }) =>
      sum + drainTimeoutMs + stopTimeoutMs + startTimeoutMs,
    0,
  );
}

/** The ports, checks and route of one version of a web program. It decides nothing itself. */
export class WebWorkers {
  /** The address at which this version was found to be open to other machines, if it was. */
  exposedAt: string | undefined;
  readonly #host: WebHost;
  readonly #clock: Clock;
  #program: WebProgram;
  /** The workers from `prepare` until `ended`. */
  readonly #workers = new Set<WorkerNumber>();
  readonly #ports = new Map<WorkerNumber, number>();
  /** The ports in the rotation. */
  readonly #routed = new Set<number>();
  /** The switches that keep the route open. */
  readonly #holds = new Set<{ readonly ms: Millis }>();
  #role: WebRole;
  /** Whether the workers need the route: from `open` until `close`. */
  #isNeeded = false;
  #opening: Promise<Route> | undefined;
  #route: Route | undefined;
  /** From `prepareSite` until `commitSite`. It has a route only if one was open. */
  #coming: { readonly program: WebProgram; readonly route: Route | undefined } | undefined;
  /** The routes of earlier sites, while they have requests in flight, such as WebSockets. */
  readonly #former = new Set<Route>();
  #sampling: Timer | undefined;
  /** From when this version takes requests. It outlasts workers that crash. */
  #streak: FailureStreak | undefined;
  /** The test of whether the first worker that passed a check is open to other machines. */
  #probing: Promise<void> | undefined;

  constructor(host: WebHost, clock: Clock, program: WebProgram, role: WebRole) {
    this.#host = host;
    this.#clock = clock;
    this.#program = program;
    this.#role = role;
  }

  /** The route, while the program's public port is open. */
  get route(): Route | undefined {
    return this.#route;
  }

  /** Whether its latest requests have all got a 5xx, whatever its checks say. */
  get isFailing(): boolean {
    return this.#streak?.isFailing ?? false;
  }

  /** Takes the requests, or leaves them to another version. */
  setActive(isActive: boolean): void {
    if (isActive) this.#role = "active";
    else if (this.#role === "active") this.#role = "standby";
    void this.#publish();
  }

  /** Opens the public port if necessary. Throws as `WebProxy.open`. */
  async open(): Promise<void> {
    this.#isNeeded = true;
    await (this.#opening ??= this.#open());
  }

  /**
   * Keeps the public port open, if it is, until the returned function is called: also after the
   * workers have ended. Meanwhile each request waits up to `ms` for a worker of any version.
   */
  hold(ms: Millis): () => Promise<void> {
    const hold = { ms };
    this.#holds.add(hold);
    void this.#publish();
    return () => {
      this.#holds.delete(hold);
      void this.#publish();
      return this.#closeIfUnused();
    };
  }

  /**
   * Opens a route with other rules beside the current one, without workers. Disposing of the result
   * closes it again, unless it was committed. The caller must `hold` the port until then.
   *
   * @throws as `WebProxy.open`, or in a trial (`mustBeClosed`) if its workers are exposed, or would
   * no longer pass their check.
   */
  async prepareSite(site: WebSite, mustBeClosed: boolean): Promise<AsyncDisposable> {
    const program = { ...this.#program, ...site };
    // A firewall may have closed or opened the port since the workers started.
    const running = [...this.#ports].find(([, port]) => this.#routed.has(port));
    if (mustBeClosed && running && !program.static) await this.#probe(...running);
    if (mustBeClosed && this.exposedAt !== undefined && isGuarded(site.http)) {
      throw new Error(`"${program.name}" ${exposureText(this.exposedAt)}`);
    }
    // The health check sends the site's host name, which the workers may refuse.
    const failure = mustBeClosed ? await this.checkAll(site.http) : undefined;
    if (failure !== undefined && await this.checkAll() === undefined) {
      throw new Error(`"${program.name}" fails its check with the new settings: ${failure.reason}`);
    }
    this.#coming = { program, route: this.#route && await this.#openRoute(program, "unused") };
    return {
      [Symbol.asyncDispose]: async () => {
        const unused = this.#coming?.route;
        this.#coming = undefined;
        await unused?.close(0);
      },
    };
  }

  /**
   * Gives the workers to the prepared route, and resolves once new requests take it. A request
   * that has reached a worker stays with its route to the end, and so never sees rules of both.
   */
  async commitSite(): Promise<void> {
    if (this.#coming === undefined) return;
    const { program, route } = this.#coming;
    this.#coming = undefined;
    this.#program = program;
    if (this.#opening === undefined) return;
    await (this.#opening = this.#opening.catch(() => {}).then(() => this.#open(route)));
    await this.#publish();
  }

  /**
   * Opens the public port if necessary, and reserves a port for a new worker until `ended`.
   *
   * @throws {ClusterError} as `WebProxy.open`.
   */
  async prepare(worker: WorkerNumber): Promise<number> {
    this.#workers.add(worker);
    await this.open();
    const port = await this.#host.reserve();
    this.#ports.set(worker, port);
    return port;
  }

  async check(worker: WorkerNumber): Promise<void> {
    const port = this.#ports.get(worker);
    const failure = port === undefined
      ? "its port is not open yet"
      : await this.#check(worker, port) ?? await this.#checkExposure(worker, port);
    this.#program.input({ type: "checked", worker, failure });
  }

  /** Returns a failure if other machines can reach a version that may be rejected for that. */
  async #checkExposure(worker: WorkerNumber, port: number): Promise<string | undefined> {
    const program = this.#program;
    if (program.static) return undefined;
    await (this.#probing ??= this.#probe(worker, port));
    if (this.exposedAt === undefined || !isGuarded(program.http)) return undefined;
    const reason = `it ${exposureText(this.exposedAt)}`;
    return program.reject(reason) ? reason : undefined;
  }

  async #probe(worker: WorkerNumber, port: number): Promise<void> {
    const { isExposed } = await this.#host.ports();
    this.exposedAt = await isExposed(port) ? `*:${port}` : undefined;
    if (this.exposedAt !== undefined) this.#program.warn(worker, exposureText(this.exposedAt));
  }

  /** Checks all workers in the rotation now. Resolves with one that fails, if any. */
  async checkAll(
    http?: HttpOptions,
  ): Promise<{ worker: WorkerNumber; reason: string } | undefined> {
    const routed = [...this.#ports].filter(([, port]) => this.#routed.has(port));
    const failures = await Promise.all(routed.map(async ([worker, port]) => {
      const reason = await this.#check(worker, port, http);
      return reason === undefined ? undefined : { worker, reason };
    }));
    return failures.find((failure) => failure !== undefined);
  }

  async #check(
    worker: WorkerNumber,
    port: number,
    http = this.#program.http,
  ): Promise<string | undefined> {
    const { check } = await this.#host.ports();
    const { checkListening } = this.#program;
    if (this.#program.static) return undefined;
    const unreachable = checkListening && await checkListening(worker);
    return unreachable ?? await check(port, http);
  }

  setRouted(worker: WorkerNumber, isRouted: boolean): void {
    const port = this.#ports.get(worker);
    if (port === undefined || this.#routed.has(port) === isRouted) return;
    if (isRouted) this.#routed.add(port);
    else this.#routed.delete(port);
    void this.#publish();
  }

  /** Reports when a worker that has left the rotation has finished its requests. */
  async drain(worker: WorkerNumber): Promise<void> {
    const port = this.#ports.get(worker);
    const routes = [...this.#former, ...this.#route ? [this.#route] : []];
    if (port !== undefined) await Promise.all(routes.map((route) => route.drained(port)));
    this.#program.input({ type: "drained", worker });
  }

  ended(worker: WorkerNumber): void {
    this.setRouted(worker, false);
    const port = this.#ports.get(worker);
    if (port !== undefined) this.#host.release(port);
    this.#ports.delete(worker);
    this.#workers.delete(worker);
  }

  /**
   * Closes the public port, now or at the end of a hold, unless a worker has been started again.
   * The next worker opens it again.
   */
  close(): Promise<void> {
    this.#isNeeded = this.#workers.size > 0;
    if (!this.#isNeeded) this.#streak = undefined;
    return this.#closeIfUnused();
  }

  async #closeIfUnused(): Promise<void> {
    if (this.#route === undefined) await this.#opening?.catch(() => {});
    if (this.#isNeeded || this.#holds.size > 0) return;
    const route = this.#route;
    this.#route = this.#opening = undefined;
    this.#sampling?.cancel();
    this.#sampling = undefined;
    await route?.close(this.#program.drainTimeoutMs);
  }

  /** Watches the traffic, and reports the load while the number of workers depends on it. */
  sample(): void {
    const route = this.#route;
    if (this.#sampling !== undefined || route === undefined) return;
    const wasScaling = this.#program.isScaling();
    // All programs sample at the same moments, so that many of them wake the process no more often.
    const waitMs = TRAFFIC_SAMPLE_MS - Math.round(this.#clock.now()) % TRAFFIC_SAMPLE_MS;
    this.#sampling = this.#clock.setTimer(waitMs, () => {
      this.#sampling = undefined;
      const { inFlight, statuses } = (this.#route ?? route).statistics();
      this.#streak?.observe(statuses);
      const isScaling = this.#program.isScaling();
      const requests = this.#role === "active" && isScaling ? inFlight : 0;
      if (isScaling || wasScaling) this.#program.input({ type: "traffic", requests });
      this.sample();
    });
  }

  /** Takes a new route into use, in the place of any current one. */
  async #open(prepared?: Route): Promise<Route> {
    const former = this.#route;
    try {
      this.#route = prepared ?? await this.#openRoute(this.#program, this.#role);
      // The role may have changed meanwhile.
      void this.#publish();
      this.sample();
      return this.#route;
    } catch (error) {
      this.#route = this.#opening = undefined;
      throw error;
    } finally {
      if (former !== undefined) void this.#retire(former);
    }
  }

  async #openRoute(program: WebProgram, role: WebRole): Promise<Route> {
    const { proxy } = await this.#host.ports();
    return await proxy.open(program.name, program.http, { ...program, role });
  }

  /**
   * It takes no further request. Those in flight need no limit, since they end with the workers.
   */
  async #retire(route: Route): Promise<void> {
    this.#former.add(route);
    void route.setUpstreams([], [], { role: "standby" });
    await route.close(Number.MAX_SAFE_INTEGER);
    this.#former.delete(route);
  }

  async #publish(): Promise<void> {
    if (this.#role !== "active") this.#streak = undefined;
    else if (this.#route !== undefined && this.#routed.size > 0) {
      this.#streak ??= new FailureStreak(this.#route.statistics().statuses);
    }
    const portsIf = (role: WebRole) => this.#role === role ? [...this.#routed] : [];
    const holdMs = Math.max(0, ...[...this.#holds].map(({ ms }) => ms));
    const standing = { role: this.#role, ...holdMs > 0 && { holdMs } };
    await this.#route?.setUpstreams(portsIf("active"), portsIf("standby"), standing);
  }
}

/** Whether a client gains something by avoiding the proxy. */
function isGuarded({ tls, allowFrom, basicAuth, forwardAuth }: HttpOptions): boolean {
  return (tls ?? allowFrom ?? basicAuth ?? forwardAuth) !== undefined;
}

/**
 * Gives a web worker its port: in `PORT`, and wherever an argument or one of `own`, the program's
 * configured variables, has `$PORT` or `${PORT}`.
 */
export function withPort(
  start: ProgramStart,
  own: Readonly<Record<string, string>>,
  port: number,
  more: Readonly<Record<string, number>> = {},
): ProgramStart {
  const ports = { ...more, PORT: port };
  const expand = (text: string) => expandPorts(text, ports);
  const { command } = start;
  // A shell expands it by its own rules.
  const isScript = command[0] === "sh" && command[1] === "-c";
  const env = { ...start.env };
  for (const [name, value] of Object.entries(own)) {
    if (env[name] === value) env[name] = expand(value);
  }
  for (const [name, value] of Object.entries(ports)) env[name] = String(value);
  return { ...start, command: isScript ? command : command.map(expand), env };
}

/** Replaces `$NAME` and `${NAME}` for the names of these ports. */
export function expandPorts(text: string, ports: Readonly<Record<string, number>>): string {
  return text.replaceAll(
    /\$(\w+)|\$\{(\w+)\}/g,
    (whole, bare, braced) =>
      Object.hasOwn(ports, bare ?? braced) ? `${ports[bare ?? braced]}` : whole,
  );
}
