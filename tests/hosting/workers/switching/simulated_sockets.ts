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
 * TCP on virtual time, in place of `node:net`, and of the health checks' `node:http`.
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
    socket.on("response", (text: string, written: () => void) => {
      const status = text.slice(9, 12);
      resolve(status === "200" ? text.slice(text.indexOf("\r\n\r\n") + 4) : status);
      this.#world.after(LOOPBACK_MS, () => {
        written();
        socket.destroy();
      });
    });
    listener.server.emit("connection", socket);
    socket.push(Buffer.from(`${method} / HTTP/1.1\r\nHost: ${host}\r\n\r\n`));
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
  }

  #listen(server: net.Server, at: Place, owner?: object): void {
    const port = at.port || ++this.#lastPort;
    const listener = { host: at.host, port, reusePort: at.reusePort, server, owner };
    if (this.#isTaken(listener)) {
      return queueMicrotask(() => server.emit("error", socketError("EADDRINUSE")));
    }
    if (!["0.0.0.0", this.#address].includes(at.host) && !at.host.startsWith("127.")) {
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
      const [{ port, host = "127.0.0.1" }, connected] = Array.isArray(first)
        ? first
        : [{ port: first }];
      if (connected) socket.once("connect", connected);
      socket._read = () => {};
      socket._write = (head, _encoding, written) => {
        written();
        this.#sendRequest(socket, port, String(head));
      };
      this.#world.after(LOOPBACK_MS, () => {
        if (socket.destroyed) return;
        if (host === "127.0.0.1" && this.workers.has(port)) socket.emit("connect");
        else socket.emit("error", socketError("ECONNREFUSED"));
      });
      return socket;
    });
    this.#patchMethod(http.Agent, "addRequest", (_agent, request, options) => {
      this.#sendCheck(request as http.ClientRequest, (options as { port: number }).port);
    });
  }

  #sendRequest(socket: net.Socket, port: number, head: string): void {
    const fail = () => socket.destroyed || socket.emit("error", socketError("ECONNRESET"));
    const request = { method: head.slice(0, head.indexOf(" ")), isCheck: false };
    this.#send(port, request, fail, (status, body) => {
      const headers = `Connection: close\r\nContent-Length: ${body.length}\r\n`;
      socket.push(Buffer.from(`HTTP/1.1 ${status} \r\n${headers}\r\n${body}`));
    });
  }

  #sendCheck(request: http.ClientRequest, port: number): void {
    const fail = (code: string) => request.destroyed || request.emit("error", socketError(code));
    this.#send(port, { method: request.method, isCheck: true }, fail, (statusCode, body) => {
      if (request.destroyed) return;
      const fields = { statusCode, headers: {}, complete: true, resume() {} };
      const response = Object.assign(new EventEmitter(), fields);
      request.emit("response", response);
      response.emit("data", Buffer.from(body));
      response.emit("end");
    });
  }

  #send(
    port: number,
    request: Parameters<WorkerServer>[0],
    fail: (code: string) => void,
    receive: (status: number, body: string) => void,
  ): void {
    this.#world.after(LOOPBACK_MS, () => {
      const serve = this.workers.get(port);
      if (serve === undefined) return fail("ECONNREFUSED");
      serve(request, (status, body = "") => {
        const arrive = () => status === undefined ? fail("ECONNRESET") : receive(status, body);
        this.#world.after(LOOPBACK_MS, arrive);
      });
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
  readonly _readableState = { ended: false };
  /** The proxy replaces this, to get the input. */
  push: (bytes: Buffer) => void = () => {};
  writable = true;

  constructor(localAddress: string, localPort: number, owner: object | undefined) {
    super();
    this.localAddress = localAddress;
    this.localPort = localPort;
    this.owner = owner;
  }

  setKeepAlive(): void {}

  get destroyed(): boolean {
    return !this.writable;
  }

  _read(): void {}

  /** A whole response comes in one write. */
  _write(piece: string, _encoding: string, written: () => void): void {
    this.emit("response", piece, written);
  }

  _writev(pieces: { chunk: Buffer | string }[], written: () => void): void {
    this._write(pieces.map(({ chunk }) => chunk).join(""), "latin1", written);
  }

  resetAndDestroy(): void {
    this.destroy();
  }

  destroy(): void {
    if (this.writable) queueMicrotask(() => this.emit("close"));
    this.writable = false;
  }
}

function overlap(one: string, other: string): boolean {
  return one === other || one === "0.0.0.0" || other === "0.0.0.0";
}

function socketError(code: string): Error {
  return Object.assign(new Error(code), { code });
}
