import {
  ClusterError,
  Ending,
  maskedSecrets,
  messageOf,
  type Timer,
  withoutSecrets,
} from "../../base/core/mod.ts";
import { siteHosts } from "../routes/mod.ts";
import { readWhole } from "../../base/whole_files/mod.ts";
import {
  certifiedRoute,
  inheritedCertificates,
  type KeptRoute,
  withRedirect,
} from "./certified_route.ts";
import { PROXY_RETRY_MS } from "./limits.ts";
import { LogMasker } from "./log_masking.ts";
import { readLogins } from "./logins.ts";
import type { Certificate, Command, ProxyPhase, Reply, Report, RouteState } from "./messages.ts";
import type { PeerPlan, PeerStatus } from "./peer_plan.ts";
import { ProxyProcess } from "./proxy_process.ts";
import { RelayHandle } from "./relay_handle.ts";
import { Totals } from "./traffic_totals.ts";
import type {
  HttpOptions,
  MemberFacts,
  ProxyContext,
  Route,
  RouteContext,
  WebProxy,
} from "./types.ts";

/** These have a use after free, a socket leak and a panic: denoland/deno 35706, 35898 and 35867. */
const OUTDATED_DENO = /^2\.9\.[0-4](?!\d)/;

/** Creates a node's proxy. Its process starts with the first route. */
export function createProxy(context: ProxyContext): WebProxy {
  return new ProxyHandle(context);
}

interface OpenRoute {
  readonly state: RouteState;
  readonly context: RouteContext;
  readonly totals: Totals;
  /** Only an `open` route is restored after a restart. */
  stage: "opening" | "open" | "closing";
  isServed: boolean;
}

class ProxyHandle implements WebProxy {
  restarts = 0;
  peerStatus: PeerStatus | undefined;
  /** Set once the first process has been started. */
  outdatedRuntime: string | undefined;
  readonly relays: RelayHandle = new RelayHandle({
    start: () => {
      if (this.#isStopped) throw new ClusterError("SHUTTING_DOWN", "The node is stopping");
      if (this.#process === undefined) this.#start();
    },
    ask: (command) => this.#ask(command),
    released: () => void this.#stopIfIdle(),
    warn: (message, code) => this.#context.warn(message, code),
  });
  readonly #context: ProxyContext;
  /** Oldest first, which is the order in which they are restored. */
  readonly #routes = new Map<number, OpenRoute>();
  /** By the object that holds a program's secrets. */
  readonly #maskers = new WeakMap<object, LogMasker>();
  #nextRoute = 0;
  #peers: PeerPlan | null = null;
  #process: ProxyProcess | undefined;
  /** Resolves when the processes that are no longer needed have exited. */
  #exited: Promise<unknown> | undefined;
  #restart: Timer | undefined;
  #phase: ProxyPhase = "serving";
  #drain: { readonly cancelled: Ending; readonly done: Promise<void> } | undefined;
  #facts: MemberFacts = {};
  #isStopped = false;

  constructor(context: ProxyContext) {
    this.#context = context;
  }

  get pid(): number | undefined {
    return this.#process?.pid;
  }

  async open(program: string, options: HttpOptions, context: RouteContext = {}): Promise<Route> {
    const secure = await this.#open(program, options, context);
    if (options.tls !== "auto") return secure.route;
    const { host: bind, port } = secure.route;
    const { proxyProtocol, trustedProxies } = options;
    // The balancer of port 443 may send its header to port 80 too.
    const balancers = proxyProtocol && { proxyProtocol, trustedProxies };
    const http = { port: 80, bind, hosts: siteHosts(options), shutdownDelayMs: 0, ...balancers };
    const plain = await this.#open(program, http, context, port).catch(async (error) => {
      await secure.route.close(0);
      throw error;
    });
    const ask = (command: Command) => this.#ask(command);
    const stop = await context.certify?.(certifiedRoute(secure, plain, ask, this.#context.warn));
    return withRedirect(secure.route, plain.route, () => stop?.());
  }

  async #open(
    program: string,
    options: HttpOptions,
    context: RouteContext,
    redirectsTo?: number,
  ): Promise<KeptRoute> {
    const certificate = await readCertificate(this.#context, program, options, context);
    const logins = loginsOf(program, options, context);
    if (this.#isStopped || this.#phase === "closed") {
      throw new ClusterError("SHUTTING_DOWN", `Cannot serve ${program}: the node is stopping`);
    }
    const process = this.#process ?? this.#start();
    const id = this.#nextRoute++;
    const { apps } = this.#context;
    const { owner, release, isForwarder } = context;
    const state: RouteState = {
      route: id,
      program,
      owner,
      release,
      ...isForwarder
        ? { isForwarder }
        : apps && release && { store: { directory: `${apps}/${owner}`, release } },
      options,
      host: options.bind ?? this.#context.host,
      port: options.port,
      certificate,
      logins,
      redirectsTo,
      static: redirectsTo === undefined ? context.static : undefined,
      active: [],
      standby: [],
      standing: { role: context.role ?? "active" },
    };
    if (options.tls === "auto") {
      const others = [...this.#routes.values()].filter(({ stage }) => stage === "open");
      state.issued = inheritedCertificates(state, others.map(({ state }) => state));
      state.isFetchingCertificates = context.certify !== undefined;
    }
    const totals = this.#totalsOf(program) ?? new Totals(this.#context.clock);
    const route: OpenRoute = { state, context, totals, stage: "opening", isServed: false };
    this.#routes.set(id, route);
    // A port 80 that is taken must not fail a deploy. `restore` warns, and keeps trying.
    const type = redirectsTo === undefined ? "open" : "restore";
    const { error, host, port } = await process.ask({ type, state });
    if (error !== undefined) {
      await this.#forget(id);
      throw ClusterError.from(error);
    }
    Object.assign(state, { host, port });
    route.stage = "open";
    return { route: this.#publicRoute(route), state };
  }

  setPeers(plan: PeerPlan | null): void {
    if (this.#isStopped) return;
    this.#peers = plan && { ...plan, checksUsers: this.#context.checksUsers };
    if (plan !== null && this.#process === undefined) this.#start();
    else void this.#ask({ type: "peers", plan: this.#peers });
    void this.#stopIfIdle();
  }

  drain(timeoutMs: number): Promise<void> {
    if (this.#drain === undefined) {
      const cancelled = new Ending();
      this.#drain = { cancelled, done: this.#closePorts(timeoutMs, cancelled) };
    }
    return this.#drain.done;
  }

  async describe(facts: MemberFacts): Promise<number> {
    if (JSON.stringify(facts) === JSON.stringify(this.#facts)) return 0;
    this.#facts = facts;
    return (await this.#ask({ type: "member", facts })).delayMs ?? 0;
  }

  resume(): void {
    this.#drain?.cancelled.come();
    this.#drain = undefined;
    void this.#enter("serving");
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#drain?.cancelled.come();
    await this.#stopProcess();
  }

  #publicRoute(open: OpenRoute): Route {
    const { state, context, totals } = open;
    const { route, program, options } = state;
    let closed: Promise<void> | undefined;
    return {
      host: state.host,
      port: state.port,
      get isServed(): boolean {
        return open.isServed;
      },
      setUpstreams: async (active, standby = [], standing = state.standing) => {
        const isUp = active.length + standby.length > 0 || (state.isUp && !!standing?.holdMs);
        Object.assign(state, { active: [...active], standby: [...standby], standing, isUp });
        await this.#ask({ type: "upstreams", route, active, standby, standing });
      },
      drained: async (upstream) => void await this.#ask({ type: "drained", route, upstream }),
      reloadTls: async () => {
        const certificate = await readCertificate(this.#context, program, options, context);
        if (certificate === undefined) return;
        const { error } = await this.#ask({ type: "certificate", route, certificate });
        if (error !== undefined) throw ClusterError.from(error);
        state.certificate = certificate;
      },
      statistics: () => totals,
      close: (timeoutMs) => {
        open.stage = "closing";
        return closed ??= this.#ask({ type: "close", route, timeoutMs })
          .then(() => this.#forget(route));
      },
    };
  }

  async #closePorts(timeoutMs: number, cancelled: Ending): Promise<void> {
    const reply = await cancelled.before(this.#enter("stopping"));
    if (reply === undefined) return;
    const delay = Promise.withResolvers<true>();
    const timer = this.#context.clock.setTimer(reply.delayMs ?? 0, () => delay.resolve(true));
    if (await cancelled.before(delay.promise) === undefined) return timer.cancel();
    await cancelled.before(this.#enter("closed", timeoutMs));
  }

  #enter(phase: ProxyPhase, timeoutMs = 0): Promise<Reply> {
    this.#phase = phase;
    return this.#ask({ type: "phase", phase, timeoutMs });
  }

  /** Without a process nothing is in flight, and the next process gets the current state. */
  #ask(command: Command): Promise<Reply> {
    return this.#process?.ask(command) ?? Promise.resolve({});
  }

  #start(): ProxyProcess {
    this.#checkRuntime();
    const process = new ProxyProcess(this.#context, {
      report: (report) => this.#record(report),
      // A deploy may just have turned `wait` off.
      confirm: async (app) =>
        await this.#facts.awaitedStandbys?.find((each) => each.app === app)?.confirm(),
      lost: (why, hadStarted) => this.#lost(why, hadStarted),
    }, this.#facts.project);
    this.#restart?.cancel();
    this.#process = process;
    // No port may accept before all of its routes are back.
    void process.ask({ type: "phase", phase: "closed", timeoutMs: 0 });
    void process.ask({ type: "member", facts: this.#facts });
    if (this.relays.hasState) void this.relays.send();
    for (const { state, stage } of this.#routes.values()) {
      if (stage === "open") void process.ask({ type: "restore", state });
    }
    void this.#enter(this.#phase);
    if (this.#peers !== null) void process.ask({ type: "peers", plan: this.#peers });
    return process;
  }

  #checkRuntime(): void {
    const { deno } = Deno.version;
    if (this.outdatedRuntime !== undefined || !OUTDATED_DENO.test(deno)) return;
    this.outdatedRuntime = deno;
    const fault = `On Deno ${deno}, TLS connections can crash the HTTP proxy or leak sockets`;
    this.#context.warn(`${fault}: restart this node with Deno 2.9.5 or later`, "NOT_SUPPORTED");
  }

  #lost(why: string, hadStarted: boolean): void {
    this.#process = this.peerStatus = undefined;
    const routes = [...this.#routes.values()];
    for (const route of routes) {
      route.totals.inFlight = 0;
      route.isServed = false;
    }
    if (!this.#isNeededWithoutRoutes && !routes.some(({ stage }) => stage === "open")) return;
    this.restarts++;
    this.#context.warn(`${why}; restarting it`);
    this.#restart = this.#context.clock.setTimer(hadStarted ? 0 : PROXY_RETRY_MS, () => {
      try {
        this.#start();
      } catch (error) {
        this.#lost(messageOf(error), false);
      }
    });
  }

  #record({ traffic, served, bindFailures, relayFailures, log, peers }: Report): void {
    this.peerStatus = peers;
    this.relays.record(relayFailures);
    for (const why of bindFailures) {
      this.#context.warn(`HTTP proxy: ${why}; retrying`, "ADDRESS_TAKEN");
    }
    const servedIds = new Set(served);
    const totals = new Map<string, Totals>();
    for (const [id, route] of this.#routes) {
      route.isServed = servedIds.has(id);
      route.totals.inFlight = 0;
      totals.set(route.state.program, route.totals);
    }
    for (const each of traffic) totals.get(each.program)?.add(each);
    for (const [route, line] of log) {
      const context = this.#routes.get(route)?.context;
      if (context?.log === undefined) continue;
      const masked = this.#masked(line, context);
      // A visitor's own credential, as in `?token=`.
      context.log(masked.includes("?") ? withoutSecrets(masked) : masked);
    }
  }

  #masked(line: string, context: RouteContext): string {
    const secrets = context.secrets?.();
    if (secrets === undefined) return line;
    const masker = this.#maskers.get(secrets) ??
      new LogMasker(Object.values(maskedSecrets({ secrets, isolation: context.isolation })));
    this.#maskers.set(secrets, masker);
    return masker.mask(line);
  }

  #totalsOf(program: string): Totals | undefined {
    return [...this.#routes.values()].find(({ state }) => state.program === program)?.totals;
  }

  async #forget(route: number): Promise<void> {
    this.#routes.delete(route);
    await this.#stopIfIdle();
  }

  get #isNeededWithoutRoutes(): boolean {
    return this.#peers !== null || this.relays.isNeeded;
  }

  async #stopIfIdle(): Promise<void> {
    if (this.#routes.size === 0 && !this.#isNeededWithoutRoutes) await this.#stopProcess();
  }

  async #stopProcess(): Promise<void> {
    this.#restart?.cancel();
    this.#exited = Promise.all([this.#exited, this.#process?.stop()]).then(() => {});
    this.#process = this.peerStatus = undefined;
    await this.#exited;
  }
}

function loginsOf(
  program: string,
  { basicAuth: name }: HttpOptions,
  { secrets }: RouteContext,
): string[] | undefined {
  const secret = name === undefined ? undefined : secrets?.()?.[name];
  if (typeof secret !== "string") return undefined;
  return readLogins(secret, `the secret ${name} for http.basicAuth of ${program}`);
}

/** The node reads the files, which the proxy may not. */
async function readCertificate(
  { processes }: ProxyContext,
  program: string,
  { tls }: HttpOptions,
  { cwd, secrets, isolation }: RouteContext,
): Promise<Certificate | undefined> {
  if (tls === undefined || tls === "auto") return undefined;
  if ("certSecret" in tls) {
    const values = secrets?.() ?? {};
    return { cert: values[tls.certSecret] ?? "", key: values[tls.keySecret] ?? "" };
  }
  const read = async (field: keyof Certificate) => {
    const isAbsolute = /^(?:[A-Za-z]:)?[\\/]/.test(tls[field]);
    const path = isAbsolute || cwd === undefined ? tls[field] : `${cwd}/${tls[field]}`;
    const what = `Cannot read http.tls.${field} of ${program}`;
    if (Deno.permissions.querySync({ name: "read", path }).state !== "granted") {
      throw new ClusterError("NOT_PERMITTED", `${what}: give the permission --allow-read=${path}`);
    }
    try {
      if (isolation === undefined) return new TextDecoder().decode(await readWhole(path));
      return new TextDecoder().decode(processes.readEnvFile?.(tls[field], cwd, isolation));
    } catch (cause) {
      throw new ClusterError("BAD_REQUEST", `${what}: ${messageOf(cause)}`, { cause });
    }
  };
  return { cert: await read("cert"), key: await read("key") };
}
