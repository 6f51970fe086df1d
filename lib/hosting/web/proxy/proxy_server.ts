import type { Buffer } from "node:buffer";
import { lookup } from "node:dns/promises";
import { isIP, type Socket } from "node:net";
import { ClusterError, messageOf } from "../../../base/core/mod.ts";
import {
  CLIENT_FILES_PERCENT,
  FIRST_WORKER_MS,
  HOP_HEADER_BYTES,
  HOP_STALL_MS,
  PROBED_MS,
  PROXY_RETRY_MS,
  REQUEST_HEADER_BYTES,
  SHUTDOWN_DELAY_MS,
} from "../limits.ts";
import type { Certificate, Command, ProxyPhase, Reply, Report, RouteState } from "../messages.ts";
import { type FindUser, type IncomingStream, PeerNetwork } from "../peers/mod.ts";
import type { MemberFacts } from "../types.ts";
import { Assets } from "./assets.ts";
import { secureContextOf } from "./certificate.ts";
import { ClientConnection } from "./client_connection.ts";
import { Compression } from "./compression/mod.ts";
import { Drains } from "./drains.ts";
import { Exchange, type ExchangeContext } from "./exchange.ts";
import { Forwarding } from "./forwarding.ts";
import { HopConnection, localInstances } from "./hop.ts";
import { Http1Connection } from "./http1_connection.ts";
import { Http2Connection } from "./http2_connection.ts";
import { Http2Streams } from "./http2_streams.ts";
import { ListeningPort } from "./listening_port.ts";
import { LoginService } from "./login_service.ts";
import type { ProxyLimits } from "./proxy_limits.ts";
import { readProxyHeader } from "./proxy_protocol.ts";
import { ProxyRoute } from "./proxy_route.ts";
import { RelayServer } from "./relay_server.ts";
import { ReleaseFiles } from "./site_files.ts";
import { type AskNode, StandbyWaits } from "./standby_waits.ts";
import { awaitsCertificate } from "./starting_sites.ts";
import { StaticSite } from "./static_site.ts";
import { StoredFiles } from "./stored_files.ts";
import { terminateTls } from "./tls_termination.ts";
import { Traffic } from "./traffic.ts";
import { WaitingUploads } from "./waiting_uploads.ts";

/** The first byte of a TLS handshake, with which no HTTP request begins. */
const TLS_HANDSHAKE = 0x16;
/** The start of the HTTP/2 preface. Its method is reserved, but others may begin with `PRI`. */
const HTTP2_PREFACE = /^PRI(?: |$)/;
/** Milliseconds of silence before TCP probes whether a client, as of a WebSocket, still exists. */
const TCP_KEEPALIVE_MS = 60_000;

/** The proxy's routes, ports and connections. */
export class ProxyServer implements ExchangeContext {
  /** The limits on clients. */
  readonly limits: ProxyLimits;
  /** The request bodies that wait for workers. */
  readonly uploads: WaitingUploads;
  /** The other members' proxies. */
  readonly peers: PeerNetwork;
  /** The responses that wait for standbys. */
  readonly standbys: StandbyWaits;
  readonly #warn: (message: string) => void;
  readonly #forwarding: Forwarding;
  #facts: MemberFacts = {};
  readonly #routes = new Map<number, { route: ProxyRoute; port: ListeningPort }>();
  readonly #ports = new Set<ListeningPort>();
  /** Ports that had to be bound again and could not, with the time of the next attempt. */
  readonly #unbound = new Map<ListeningPort, number>();
  /** Why ports became unbound, since the last report. */
  readonly #bindFailures: string[] = [];
  readonly #relays: RelayServer;
  readonly #files = new StoredFiles();
  #compression: Compression | undefined;
  readonly #drains = new Drains();
  /** The limit on client connections, which is lowered if file descriptors run out first. */
  #capacity: number;
  readonly #streams = new Http2Streams(() => this.#capacity);
  #phase: ProxyPhase = "serving";
  /** Commands take effect one at a time, in order. */
  #queue: Promise<unknown> = Promise.resolve();

  /** Starts without routes. The owner calls `sweep` periodically. */
  constructor(
    limits: ProxyLimits,
    warn: (message: string) => void,
    findUser?: FindUser,
    askNode?: AskNode,
  ) {
    this.standbys = new StandbyWaits(askNode);
    this.peers = new PeerNetwork(findUser);
    this.#relays = new RelayServer(this.peers, this.standbys);
    this.limits = limits;
    this.uploads = new WaitingUploads(limits.uploadsBytes);
    this.#capacity = limits.connections;
    this.#warn = warn;
    this.#forwarding = new Forwarding(this.peers, () => this.#ports.forEach(wakeRequests));
    this.peers.serve("http", {
      ready: () => localInstances(this.#listening().map(({ route }) => route), this.isStopping),
      receive: (incoming) => this.#acceptMember(incoming),
    });
  }

  /** Whether the node is stopping. */
  get isStopping(): boolean {
    return this.#phase !== "serving";
  }

  /** Whether the node is drained. */
  get isDrained(): boolean {
    return this.#facts.isDrained === true;
  }

  /** Executes a command, after those before it have taken effect. Never rejects. */
  async execute(command: Command): Promise<Reply> {
    try {
      const { done, ...reply } = await this.#inTurn(() => this.#apply(command));
      this.peers.announce();
      await done;
      return reply;
    } catch (error) {
      const failure = error instanceof ClusterError
        ? error
        : new ClusterError("UNAVAILABLE", `The HTTP proxy failed: ${messageOf(error)}`);
      return { error: failure.toJSON() };
    }
  }

  /** Enforces all timeouts. */
  sweep(now: number = performance.now()): void {
    for (const { route } of this.#routes.values()) route.sweep(now);
    if ([...this.#ports].some((port) => port.connections.size > 0 && port.isOutOfFiles())) {
      this.#lowerCapacity();
    }
    for (const port of this.#ports) {
      port.resume();
      port.completeMoves();
      if (!port.offersHttp2) {
        for (const { http2, isSecure } of port.connections) if (isSecure) http2?.close();
      }
      for (const client of port.connections) client.sweep(now, this.limits, !port.isListening);
      if (port.routes.length + port.connections.size === 0) this.#ports.delete(port);
    }
    this.#streams.sweep();
    this.standbys.sweep(now);
    this.#forwarding.sweep(now);
    this.#relays.retry(now);
    this.peers.sweep(now);
    for (const [port, retryAt] of this.#unbound) {
      if (now >= retryAt) void this.#inTurn(() => this.#listen(port));
    }
    this.#drains.sweep();
  }

  /** The traffic and the log lines since the last call. */
  takeReport(): Omit<Report, "replies"> {
    const routes = [...this.#routes];
    // A closed route is kept until this report, which has its last requests.
    for (const [id, { route }] of routes) if (route.isClosed) this.#routes.delete(id);
    const programs = new Map(routes.map(([, { route }]) => [route.program, route.traffic]));
    const logs = routes.filter(([, { route }]) => !route.log.isEmpty).length;
    return {
      traffic: [...programs].map(([program, traffic]) => traffic.take(program)),
      served: routes.filter(([, { port }]) => port.isListening && !this.#unbound.has(port))
        .map(([id]) => id),
      bindFailures: this.#bindFailures.splice(0),
      relayFailures: this.#relays.failures,
      peers: this.peers.status(),
      log: routes.flatMap(([id, { route }]) =>
        route.log.take(logs).map((line) => [id, line] as const)
      ),
    };
  }

  #inTurn<T>(task: () => Promise<T>): Promise<T> {
    const result = this.#queue.then(task);
    this.#queue = result.catch(() => {});
    return result;
  }

  /** `done` delays the reply, but not the next command. */
  async #apply(command: Command): Promise<Reply & { done?: Promise<void> }> {
    if ("state" in command) return await this.#open(command.state, command.type === "restore");
    if (command.type === "peers") return await this.peers.follow(command.plan).then(() => ({}));
    if (command.type === "relays") {
      await this.#relays.apply(command);
      return {};
    }
    if (command.type === "relays-drained") return { done: this.#relays.drain(command.ports) };
    if (command.type === "phase") return await this.#enter(command.phase, command.timeoutMs);
    if (command.type === "member") {
      this.#facts = command.facts;
      for (const port of this.#ports) port.facts = command.facts;
      this.#relays.moves = command.facts.moves ?? [];
      this.standbys.apps = command.facts.awaitedStandbys ?? [];
      return { delayMs: this.#shutdownDelayMs() };
    }
    const { route, port } = this.#routes.get(command.route) ?? {};
    if (route === undefined || port === undefined) return {};
    switch (command.type) {
      case "upstreams":
        route.setRotation(command);
        wakeRequests(port);
        return {};
      case "certificate":
        await this.#secure(route, command.certificate, [route]);
        return {};
      case "issued":
        route.issued.set(command.host, await secureContextOf(route.program, command.certificate));
        return {};
      case "fetched":
        route.isFetchingCertificates = false;
        return {};
      case "challenge":
        route.challenge = command.challenge;
        return {};
      case "drained":
        return { done: route.drained(command.upstream) };
      case "close":
        route.isClosing = true;
        await this.#listen(port);
        return { done: this.#close(route, port, command.timeoutMs) };
    }
  }

  async #open(state: RouteState, isRestored: boolean): Promise<Reply> {
    checkRuntime(state.program);
    const address = await addressOf(state);
    const siblings = [...this.#routes.values()].filter(({ route }) =>
      route.program === state.program
    );
    const traffic = siblings[0]?.route.traffic ?? new Traffic();
    const route = new ProxyRoute(state, address, traffic, this.#forwarding);
    const { forwardAuth } = state.options;
    route.loginService = forwardAuth && new LoginService(forwardAuth, this.#relays);
    const { store, options: { assets }, static: plan } = state;
    route.assets = store && assets && new Assets(store, assets, this.#files);
    if (plan !== undefined) {
      const files = store && plan.index
        ? await ReleaseFiles.open(store.directory, plan, this.#files)
        : await (await import("./project_files.ts")).ProjectFiles.open(this.#facts.project, plan);
      route.site = new StaticSite(plan, route.prefix, files, route.assets);
    }
    if (state.options.compress && !state.isForwarder) {
      route.compression = this.#compression ??= new Compression(this.#warn);
      route.compression.start();
    }
    const replaced = isRestored ? [] : siblings.map(({ route }) => route);
    if (state.certificate !== undefined) await this.#secure(route, state.certificate, replaced);
    for (const [host, files] of Object.entries(state.issued ?? {})) {
      await (files && secureContextOf(state.program, files, this.#warn))
        ?.then(
          (context) => route.issued.set(host, context),
          (error) => this.#warn(messageOf(error)),
        );
    }
    const shared = state.port === 0
      ? siblings.find(({ route }) => route.options.port === 0 && !route.isClosing)?.port
      : [...this.#ports].find(({ number }) => number === state.port);
    const port = shared ?? new ListeningPort(state.port, (...told) => this.#accept(...told));
    if (!isRestored) port.check(route);
    port.facts = this.#facts;
    port.add(route);
    this.#ports.add(port);
    try {
      await (isRestored ? this.#listen(port) : port.listen(this.#phase !== "closed"));
    } catch (error) {
      port.remove(route);
      await this.#listen(port);
      throw error;
    }
    this.#routes.set(state.route, { route, port });
    return { host: address, port: port.number };
  }

  /** Refuses a damaged chain only if it would replace another: it may still suit the clients. */
  async #secure(route: ProxyRoute, files: Certificate, replaced: ProxyRoute[]): Promise<void> {
    const inUse = replaced.flatMap(({ chain, isClosing }) => isClosing ? [] : chain ?? []);
    const warn = inUse.length === 0 || inUse.includes(files.cert) ? this.#warn : undefined;
    route.secureContext = await secureContextOf(route.program, files, warn);
    route.chain = files.cert;
  }

  /** Adjusts a port's sockets where nobody can be refused: after a failure, the sweep retries. */
  async #listen(port: ListeningPort): Promise<void> {
    try {
      await port.listen(this.#phase !== "closed");
      this.#unbound.delete(port);
    } catch (error) {
      if (!this.#unbound.has(port)) this.#bindFailures.push(messageOf(error));
      this.#unbound.set(port, performance.now() + PROXY_RETRY_MS);
    }
  }

  async #close(route: ProxyRoute, port: ListeningPort, ms: number): Promise<void> {
    // The last route of a port goes on serving the established connections, until they close.
    if (port.isListening) port.remove(route);
    await this.#drains.wait(
      ms,
      () =>
        port.isListening
          ? [...port.connections].flatMap(({ requests }) =>
            requests.filter((each) => each.isServedBy(route))
          )
          : [...port.connections],
    );
    port.remove(route);
    route.setRotation({ active: [], standby: [] });
    route.sweep(Infinity);
    route.loginService?.close();
    route.isClosed = true;
    const open = [...this.#routes.values()].filter(({ route }) => !route.isClosed);
    if (!open.some(({ route }) => route.compression)) this.#compression?.stop();
  }

  async #enter(phase: ProxyPhase, timeoutMs: number): Promise<Reply & { done?: Promise<void> }> {
    this.#phase = phase;
    for (const port of this.#ports) await this.#listen(port);
    if (phase === "closed") {
      const left = () =>
        this.#phase === "closed" ? [...this.#ports].flatMap((port) => [...port.connections]) : [];
      return { done: this.#drains.wait(timeoutMs, left) };
    }
    return { delayMs: this.#shutdownDelayMs() };
  }

  /** How long load balancers may take to notice that `/.muster/up` fails. */
  #shutdownDelayMs(): number {
    const delays = [...this.#routes.values()].map(({ route, port }) =>
      route.options.shutdownDelayMs ??
        (performance.now() - port.probedAt < PROBED_MS ? SHUTDOWN_DELAY_MS : 0)
    );
    return Math.max(0, ...delays);
  }

  #accept(socket: Socket, port: ListeningPort): void {
    const client = new ClientConnection(socket);
    if (!this.#makeRoom()) return void socket.destroy();
    port.connections.add(client);
    socket.on("close", () => port.connections.delete(client));
    socket.setKeepAlive(true, TCP_KEEPALIVE_MS);
    if (!port.readsProxyHeaders) return this.#detectProtocol(port, client);
    readProxyHeader(socket, (header) => {
      const isTrusted = port.routes.some((route) => route.trusts(client.address));
      if (header !== undefined) client.acceptProxyHeader(header, isTrusted);
      this.#detectProtocol(port, client);
    });
  }

  #detectProtocol(port: ListeningPort, client: ClientConnection): void {
    const { socket } = client;
    const isPlain = !port.hasHttp2Workers && port.routes.every((route) => !route.isSecure) &&
      !port.facts.startingSites?.length;
    if (isPlain) return this.#serveHttp1(port, client);
    // Routes with and without TLS may share a port, as when a reload turns it on.
    const ended = () => socket.destroy();
    socket.once("end", ended).once("data", (first: Buffer) => {
      socket.off("end", ended).pause().unshift(first);
      client.isSecure = first[0] === TLS_HANDSHAKE;
      if (client.isSecure) return this.#acceptTls(port, client);
      if (port.hasHttp2Workers && HTTP2_PREFACE.test(first.toString("latin1", 0, 4))) {
        this.#serveHttp2(port, client);
      } else this.#serveHttp1(port, client);
    }).resume();
  }

  #acceptTls(port: ListeningPort, client: ClientConnection): void {
    const { socket, localAddress } = client;
    // A load balancer may send any server name, and name the site only in `Host`.
    const mayUseAnyCertificate = (name: string) =>
      !port.isSiteName(name) || port.routes.some((route) => client.isTrustedBy(route));
    const contextFor = (name: string) =>
      port.secureContext(name, localAddress) ??
        (mayUseAnyCertificate(name) ? port.secureContext("", localAddress) : undefined);
    const giveUpAt = performance.now() + FIRST_WORKER_MS;
    const whenReady = (name: string, proceed: () => void) =>
      client.holdHandshake(
        (now) => now < giveUpAt && awaitsCertificate(port, name, localAddress),
        proceed,
      );
    whenReady("", () => {
      if (contextFor("") === undefined) return void socket.destroy();
      const secure = client.carrier = terminateTls(socket, contextFor, port.offersHttp2, whenReady);
      secure.once("secure", () => {
        if (secure.alpnProtocol === "h2") this.#serveHttp2(port, client);
        else this.#serveHttp1(port, client);
      });
    });
  }

  /** The routes whose ports are open, oldest first. */
  #listening(): { route: ProxyRoute; port: ListeningPort }[] {
    return [...this.#routes.values()].filter(({ port }) => port.isListening);
  }

  #acceptMember(incoming: IncomingStream): void {
    const { program, peer } = incoming;
    const { route, port } =
      this.#listening().findLast(({ route }) =>
        route.program === program && route.takesForwarded && route.hasWorkers
      ) ?? {};
    if (route === undefined || port === undefined) return incoming.refuse("no worker is ready");
    if (!this.#makeRoom()) return incoming.refuse("it has too many connections");
    const socket = incoming.accept();
    if (socket === undefined) return;
    const client = new HopConnection(socket, peer, route);
    port.connections.add(client);
    socket.on("close", () => port.connections.delete(client));
    const limits = { ...this.limits, sendMs: HOP_STALL_MS, bodyMs: HOP_STALL_MS };
    // A stopping node keeps these connections until its ports close.
    const context = {
      limits,
      isStopping: false,
      isDrained: false,
      ports: this.#ports,
      uploads: this.uploads,
      standbys: this.standbys,
    };
    this.#serveHttp1(port, client, context);
  }

  #serveHttp1(
    port: ListeningPort,
    client: ClientConnection,
    context: ExchangeContext = this,
  ): void {
    client.http1 = new Http1Connection(
      client,
      client.hop === undefined ? REQUEST_HEADER_BYTES : HOP_HEADER_BYTES,
      (request, response) => new Exchange(context, port, client, request, response),
    );
  }

  #serveHttp2(port: ListeningPort, client: ClientConnection): void {
    client.http2 = new Http2Connection(
      client,
      this.#streams,
      (request, response) => new Exchange(this, port, client, request, response),
    );
  }

  /** The ports of all routes. */
  get ports(): Iterable<ListeningPort> {
    return this.#ports;
  }

  get #clientCount(): number {
    let count = 0;
    for (const { connections } of this.#ports) count += connections.size;
    return count;
  }

  /** At the limit, the oldest connection without a request gives way, so idle ones block nobody. */
  #makeRoom(): boolean {
    let excess = this.#clientCount - this.#capacity;
    if (excess < 0) return true;
    for (const { connections } of this.#ports) {
      for (const client of connections) {
        if (client.requests.length > 0 || client.hop !== undefined) continue;
        client.destroy();
        connections.delete(client);
        if (--excess < 0) return true;
      }
    }
    return false;
  }

  /** Fits the limit to the file descriptors, all of which are in use now. */
  #lowerCapacity(): void {
    let sockets = this.#clientCount + this.#forwarding.connections;
    for (const { route } of this.#routes.values()) sockets += route.connections;
    const capacity = Math.ceil(sockets * CLIENT_FILES_PERCENT / 100);
    if (this.#capacity === this.limits.connections) {
      this.#warn(
        `out of file descriptors, so it now serves at most ${capacity} connections; ` +
          "start the node with a higher limit (ulimit -n)",
      );
    }
    this.#capacity = Math.min(this.#capacity, capacity);
    this.#makeRoom();
  }
}

/** Lets the requests that wait at a port look for a worker again. */
function wakeRequests({ routes, connections }: ListeningPort): void {
  if (routes.every(({ traffic }) => traffic.waiting === 0)) return;
  for (const { requests } of connections) for (const each of requests) each.wake();
}

/** An older Deno lacks the native handles of sockets. */
function checkRuntime(program: string): void {
  const [major = 0, minor = 0] = Deno.version.deno.split(".").map(Number);
  if (major > 2 || (major === 2 && minor >= 9)) return;
  const why = `the HTTP proxy needs Deno 2.9, and this is ${Deno.version.deno}`;
  throw new ClusterError("NOT_SUPPORTED", `Cannot serve ${program}: ${why}`);
}

/** The IP address to bind, in the form in which sockets report it. */
async function addressOf({ host, program }: RouteState): Promise<string> {
  if (isIP(host) === 4) return host;
  if (URL.canParse(`http://[${host}]`)) return new URL(`http://[${host}]`).hostname.slice(1, -1);
  try {
    const found = await lookup(host, { all: true });
    return (found.find(({ family }) => family === 4) ?? found[0] as { address: string }).address;
  } catch (error) {
    const message = `Cannot listen on ${host} for ${program}: ${messageOf(error)}`;
    throw new ClusterError("UNREACHABLE", message);
  }
}
