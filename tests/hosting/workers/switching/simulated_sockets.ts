import { Buffer } from "node:buffer";
import { EventEmitter } from "node:events";
import http from "node:http";
import net from "node:net";
import type { Millis } from "../../../../lib/base/core/mod.ts";
import type { HostWorld } from "../../../support/simulation/mod.ts";

/** Milliseconds that a packet takes over loopback. */
const LOOPBACK_MS: Millis = 0.05;

/** A worker's HTTP server. It calls `respond` once, without a status if it drops the connection. */
export type WorkerServer = (
  request: { readonly method: string; readonly isCheck: boolean },
  respond: (status?: number, body?: string) => void,
) => void;

/** Where a client sends a request. */
export interface Site {
  readonly port: number;
  readonly host: string;
}

interface Place {
  readonly host: string;
  readonly port: number;
  readonly reusePort?: boolean | undefined;
}

interface Listener extends Place {
  readonly server: net.Server;
  readonly owner: object | undefined;
}

/**
 * TCP and HTTP parsing on virtual time, in place of `node:net` and `node:http`.
 *
 * Nothing of Muster's is replaced: the proxy's routing, waiting, retries and draining, and the
 * health checks, run unchanged on top. Not modelled: TLS, request bodies and keep-alive, so each
 * request has its own connections. Only one instance may exist at a time.
 */
export class SimulatedSockets implements Disposable {
  /** The workers' servers by their loopback ports. */
  readonly workers = new Map<number, WorkerServer>();
  /** The ports that other software on the machine has bound. */
  readonly taken = new Set<number>();
  /** The process to which new listening sockets belong. */
  owner: object | undefined;
  /** Told when a process begins or ceases to listen on a port. */
  onPort: (port: number, isOpen: boolean) => void = () => {};
  /** Told when the socket that gets a port's clients closes, which resets those in its backlog. */
  onReset: (port: number) => void = () => {};
  readonly #world: HostWorld;
  readonly #address: string;
  readonly #listeners = new Set<Listener>();
  readonly #clients = new Set<ClientSocket>();
  /** The port to which each outgoing socket is connected. */
  readonly #peers = new WeakMap<object, number>();
  readonly #closers = new WeakMap<object, () => void>();
  readonly #undo: (() => void)[] = [];
  #lastPort = 50_000;

  /** Patches the runtime until disposed. `address` is where clients reach the machine. */
  constructor(world: HostWorld, address: string) {
    this.#world = world;
    this.#address = address;
    this.#patch(performance, "now", () => world.now);
    this.#patch(Deno, "listen", ({ hostname, port }: { hostname: string; port: number }) => {
      if (this.#isTaken({ host: hostname, port })) throw socketError("EADDRINUSE");
      return { close() {} };
    });
    this.#patchServers();
    this.#patchClients();
  }

  [Symbol.dispose](): void {
    for (const undo of this.#undo.splice(0).toReversed()) undo();
  }

  /** Whether a client's connection to that port would be accepted. */
  accepts(port: number): boolean {
    return this.#listenerAt(port) !== undefined;
  }

  /** Resolves with the body of a 200, or else the status, `refused` or `reset`. */
  request({ port, host }: Site, method: string): Promise<string> {
    const listener = this.#listenerAt(port);
    if (listener === undefined) return Promise.resolve("refused");
    const { promise, resolve } = Promise.withResolvers<string>();
    const socket = new ClientSocket(this.#address, port, listener.owner);
    this.#clients.add(socket);
    socket.on("close", () => {
      this.#clients.delete(socket);
      resolve("reset");
    });
    listener.server.emit("connection", socket);
    const request = Object.assign(message({ host }), { method, url: "/", socket, complete: true });
    const response = new ClientResponse((status, body) => {
      resolve(status === 200 ? body : String(status));
      this.#world.after(LOOPBACK_MS, () => {
        response.emit("finish");
        socket.destroy();
      });
    });
    socket.parser?.emit("request", request, response);
    return promise;
  }

  /** Sets how a worker's process closes its server. */
  onRelease(owner: object, close: () => void): void {
    this.#closers.set(owner, close);
  }

  /** Closes the sockets of a process that has ended. */
  release(owner: object): void {
    this.#closers.get(owner)?.();
    for (const listener of this.#listeners) if (listener.owner === owner) this.#close(listener);
    for (const client of this.#clients) if (client.owner === owner) client.destroy();
  }

  /** A socket for the address itself goes before a wildcard. */
  #listenerAt(port: number): Listener | undefined {
    const on = (host: string) =>
      this.#listeners.values().find((each) => each.port === port && each.host === host);
    return on(this.#address) ?? on("0.0.0.0");
  }

  #isTaken({ host, port, reusePort }: Place): boolean {
    return this.taken.has(port) ||
      this.#listeners.values().some((each) =>
        each.port === port && overlap(each.host, host) && !(reusePort && each.reusePort)
      );
  }

  #patchServers(): void {
    const find = (server: net.Server) => [...this.#listeners].find((l) => l.server === server);
    this.#patchMethod(net.Server, "listen", (server, first, host, listening) => {
      if (typeof first === "object") this.#listen(server, first as Listener, this.owner);
      else {
        server.once("listening", listening as () => void);
        this.#listen(server, { port: first as number, host: host as string }, undefined);
      }
      return server;
    });
    this.#patchMethod(net.Server, "address", (server) => ({ port: find(server)?.port }));
    this.#patchMethod(net.Server, "close", (server, closed) => {
      const listener = find(server);
      if (listener !== undefined) this.#close(listener);
      if (closed !== undefined) queueMicrotask(closed as () => void);
      return server;
    });
    this.#patchMethod(http.Server, "emit", (server, event, ...rest) => {
      // The real handlers would attach a parser to the socket, and start a real timer.
      if (event === "connection") (rest[0] as ClientSocket).parser = server;
      else if (event !== "listening") {
        EventEmitter.prototype.emit.call(server, event as string, ...rest);
      }
    });
  }

  #listen(server: net.Server, at: Place, owner?: object): void {
    const port = at.port || ++this.#lastPort;
    const listener = { host: at.host, port, reusePort: at.reusePort, server, owner };
    if (this.#isTaken(listener)) {
      return queueMicrotask(() => server.emit("error", socketError("EADDRINUSE")));
    }
    if (!["0.0.0.0", "127.0.0.1", this.#address].includes(at.host)) {
      return queueMicrotask(() => server.emit("error", socketError("EADDRNOTAVAIL")));
    }
    this.#listeners.add(listener);
    if (owner !== undefined) this.onPort(port, true);
    queueMicrotask(() => server.emit("listening"));
  }

  #close(listener: Listener): void {
    if (listener === this.#listenerAt(listener.port)) this.onReset(listener.port);
    this.#listeners.delete(listener);
    if (listener.owner !== undefined) this.onPort(listener.port, false);
  }

  #patchClients(): void {
    this.#patchMethod(net.Socket, "connect", (socket, first) => {
      // `net.connect` passes its arguments as an array.
      const [{ port }, connected] = Array.isArray(first) ? first : [{ port: first }];
      if (connected) socket.once("connect", connected);
      this.#peers.set(socket, port);
      this.#world.after(LOOPBACK_MS, () => {
        if (socket.destroyed) return;
        if (this.workers.has(port)) socket.emit("connect");
        else socket.emit("error", socketError("ECONNREFUSED"));
      });
      return socket;
    });
    this.#patchMethod(http.ClientRequest, "onSocket", (request, socket) => {
      this.#send(request, this.#peers.get(socket as object)!, false);
    });
    // Only health checks go through an agent.
    this.#patchMethod(http.Agent, "addRequest", (_agent, request, options) => {
      this.#send(request as http.ClientRequest, (options as { port: number }).port, true);
    });
  }

  #send(request: http.ClientRequest, port: number, isCheck: boolean): void {
    const fail = (code: string) => {
      if (!request.destroyed) request.emit("error", socketError(code));
    };
    const receive = (statusCode: number | undefined, body: string) => {
      if (statusCode === undefined || request.destroyed) return fail("ECONNRESET");
      const response = Object.assign(message({}), { statusCode, complete: true });
      request.emit("response", response);
      response.emit("data", Buffer.from(body));
      response.emit("end");
    };
    this.#world.after(LOOPBACK_MS, () => {
      const serve = this.workers.get(port);
      if (serve === undefined) return fail(isCheck ? "ECONNREFUSED" : "ECONNRESET");
      serve(
        { method: request.method, isCheck },
        (status, body = "") => this.#world.after(LOOPBACK_MS, () => receive(status, body)),
      );
    });
  }

  #patchMethod<Self extends object>(
    { prototype }: { prototype: Self },
    name: string,
    method: (self: Self, ...parameters: unknown[]) => unknown,
  ): void {
    this.#patch(prototype, name, function (this: Self, ...parameters: unknown[]) {
      return method(this, ...parameters);
    });
  }

  #patch(target: object, name: string, value: unknown): void {
    const before = Object.getOwnPropertyDescriptor(target, name);
    Object.defineProperty(target, name, { value, configurable: true, writable: true });
    this.#undo.push(() =>
      before ? Object.defineProperty(target, name, before) : Reflect.deleteProperty(target, name)
    );
  }
}

/** The proxy's end of a client's connection. */
class ClientSocket extends EventEmitter {
  readonly remoteAddress = "10.0.0.99";
  readonly localAddress: string;
  readonly localPort: number;
  readonly owner: object | undefined;
  /** The HTTP server that has taken the connection. */
  parser: http.Server | undefined;
  writable = true;

  constructor(localAddress: string, localPort: number, owner: object | undefined) {
    super();
    this.localAddress = localAddress;
    this.localPort = localPort;
    this.owner = owner;
  }

  setKeepAlive(): void {}

  setDefaultEncoding(): this {
    return this;
  }

  resetAndDestroy(): void {
    this.destroy();
  }

  destroy(): void {
    if (this.writable) queueMicrotask(() => this.emit("close"));
    this.writable = false;
  }
}

/** What the proxy writes to a client. */
class ClientResponse extends EventEmitter {
  writableEnded = false;
  readonly #ended: (status: number, body: string) => void;
  #status = 0;
  #body = "";

  constructor(ended: (status: number, body: string) => void) {
    super();
    this.#ended = ended;
  }

  writeHead(status: number): void {
    this.#status = status;
  }

  write(chunk: string): boolean {
    this.#body += chunk;
    return true;
  }

  end(chunk = ""): void {
    this.writableEnded = true;
    this.#ended(this.#status, this.#body + chunk);
  }
}

/** The parts of an `IncomingMessage` that requests and responses share. */
function message(headers: Record<string, string>): EventEmitter {
  const rawHeaders = Object.entries(headers).flat();
  const fields = { httpVersion: "1.1", headers, rawHeaders, rawTrailers: [], resume() {} };
  return Object.assign(new EventEmitter(), fields);
}

function overlap(one: string, other: string): boolean {
  return one === other || one === "0.0.0.0" || other === "0.0.0.0";
}

function socketError(code: string): Error {
  return Object.assign(new Error(code), { code });
}
