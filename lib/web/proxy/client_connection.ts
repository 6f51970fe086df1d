import type { Socket } from "node:net";
import { formatAddress } from "../../core/mod.ts";
import type { Origin } from "./headers.ts";
import type { ProxyLimits } from "./proxy_limits.ts";
import type { ProxyRoute } from "./proxy_route.ts";

/** What a connection and its server need from a request in flight. */
export interface InFlight {
  /** The route that serves it. */
  readonly route: ProxyRoute | undefined;
  /** Begins, once the requests before it on the connection have finished. */
  start(): void;
  /** Enforces its timeouts. */
  sweep(now: number): void;
  /** Looks for a worker again, if it is waiting for one. */
  wake(): void;
  /** Ends it, because its response is complete or its connection has closed. */
  finish(): void;
}

/** A client's connection. */
export class ClientConnection implements Origin {
  readonly address: string;
  readonly localAddress: string;
  readonly authority: string;
  readonly port: string;
  isSecure = false;
  /** In order of arrival. Only the first has started. */
  readonly requests: InFlight[] = [];
  /** The TCP socket, also below TLS. */
  readonly socket: Socket;
  /** The socket that carries HTTP: the same, or the TLS socket above it. */
  carrier: Socket;
  #idleSince = performance.now();
  #hasServed = false;
  #trust: readonly [ProxyRoute, boolean] | undefined;

  constructor(socket: Socket) {
    this.socket = this.carrier = socket;
    this.address = unmapped(socket.remoteAddress);
    this.localAddress = unmapped(socket.localAddress);
    this.authority = formatAddress({ host: this.localAddress, port: socket.localPort ?? 0 });
    this.port = String(socket.localPort);
    socket.on("error", () => socket.destroy());
    socket.on("close", () => {
      for (const request of this.requests.splice(0)) request.finish();
    });
  }

  /** Whether it can carry another response. */
  get isOpen(): boolean {
    return this.carrier.writable && this.socket.writable;
  }

  add(request: InFlight): void {
    if (this.requests.push(request) === 1) request.start();
  }

  /** Removes the request that has finished, and starts the next. */
  remove(request: InFlight, now: number): void {
    if (this.requests[0] !== request) return;
    this.requests.shift();
    this.#idleSince = now;
    this.#hasServed = true;
    // A response may have ended the connection. The client then knows that the rest was not run.
    if (this.isOpen) this.requests[0]?.start();
  }

  /** Closes it, with a reset if a request is in flight: a FIN completes an HTTP/1.0 response. */
  cut(): void {
    if (this.requests.length > 0 && this.socket.writable) this.socket.resetAndDestroy();
    else this.socket.destroy();
  }

  isTrustedBy(route: ProxyRoute): boolean {
    if (route.options.trustedProxies === undefined) return false;
    if (this.#trust?.[0] !== route) this.#trust = [route, route.trusts(this.address)];
    return this.#trust[1];
  }

  sweep(now: number, limits: ProxyLimits, isClosing: boolean): void {
    const [request] = this.requests;
    if (request !== undefined) return request.sweep(now);
    const limitMs = this.#hasServed ? limits.idleMs : limits.headersMs;
    if (now - this.#idleSince > (isClosing ? limits.closingIdleMs : limitMs)) this.socket.destroy();
  }
}

/** A dual-stack socket reports an IPv4 address as `::ffff:10.0.0.1`. */
function unmapped(address = ""): string {
  return address.replace(/^::ffff:(?=\d+\.)/, "");
}
