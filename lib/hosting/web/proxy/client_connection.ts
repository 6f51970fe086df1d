import { STATUS_CODES } from "node:http";
import type { Socket } from "node:net";
import { formatAddress } from "../../../base/core/mod.ts";
import type { Origin } from "./headers.ts";
import type { ProxyLimits } from "./proxy_limits.ts";
import type { ProxyRoute } from "./proxy_route.ts";

/** What a connection and its server need from a request in flight. */
export interface InFlight {
  /** Whether a route has begun to serve it. One that still waits can go to any other. */
  isServedBy(route: ProxyRoute): boolean;
  /** Begins, once the requests before it on the connection have finished. */
  start(): void;
  /** Enforces its timeouts. */
  sweep(now: number): void;
  /** Looks for a worker again, if it is waiting for one. */
  wake(): void;
  /** Fails it if it is incomplete, because the connection's further input is unreadable. */
  truncate(): void;
  /** Breaks it off, so that the client sees it fail. Other HTTP/2 streams go on. */
  cut(): void;
  /** Ends it, because its response is complete or its connection has closed. */
  finish(): void;
}

/** What a connection needs from its HTTP/2 session. */
export interface Multiplexer {
  /** The name in the TLS handshake; empty without SNI. */
  readonly serverName: string;
  /** Since when output has been waiting for the client, if any is. */
  readonly writingSince: number | undefined;
  sweep(now: number): void;
  /** Sends GOAWAY, and closes the connection after its streams have finished. */
  close(): void;
}

/** A client's connection. */
export class ClientConnection implements Origin {
  readonly address: string;
  readonly localAddress: string;
  readonly authority: string;
  readonly port: string;
  /** Set if the client is a member that forwards requests for the application `owner`. */
  readonly hop: { readonly member: string; readonly owner: string | undefined } | undefined;
  isSecure = false;
  http2: Multiplexer | undefined;
  /** In order of arrival. In HTTP/1, only the first has started. */
  readonly requests: InFlight[] = [];
  /** The TCP socket, also below TLS. */
  readonly socket: Socket;
  /** The socket that carries HTTP: the same, or the TLS socket above it. */
  carrier: Socket;
  /** The requests that arrived while it was closing. */
  discarded = 0;
  /** The `idleTimeoutMs` of the program that it last reached. */
  idleMs: number | undefined;
  #idleSince = performance.now();
  #respondedAt = -Infinity;
  #stage: "new" | "used" | "lingering" = "new";
  /** Set while its TLS handshake waits. */
  #handshake: { mustWait(now: number): boolean; proceed(): void } | undefined;
  /** The status that answers unreadable input, after the requests before it. */
  #refusal: number | undefined;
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
    if (this.requests.push(request) === 1 || this.http2 !== undefined) request.start();
  }

  /** Removes the request that has finished, and starts the next. */
  remove(request: InFlight, now: number): void {
    const index = this.requests.indexOf(request);
    if (index < 0) return;
    this.requests.splice(index, 1);
    this.#idleSince = this.#respondedAt = now;
    if (this.#stage === "new") this.#stage = "used";
    if (this.http2 !== undefined) return;
    // A response may have ended the connection. The client then knows that the rest was not run.
    if (!this.isOpen) this.requests.length = 0;
    else if (this.requests.length > 0) this.requests[0]?.start();
    else if (this.#refusal !== undefined) this.#sendRefusal(this.#refusal);
  }

  /** Answers input that the parser has given up on, and closes. */
  refuse(status: number): void {
    // `node:http` repeats a timeout until the connection is gone, and adds a listener each time.
    this.carrier.removeAllListeners("error").on("error", () => this.socket.destroy());
    if (this.#refusal !== undefined) return;
    this.#refusal = status;
    // The listeners of `node:http` would feed a parser that another connection may have by now.
    this.carrier.removeAllListeners("data").removeAllListeners("end");
    this.carrier.on("data", () => {}).on("end", () => this.carrier.end()).resume();
    if (this.requests.length === 0) this.#sendRefusal(status);
    else this.requests.at(-1)?.truncate();
  }

  /**
   * Closes our side, and discards input until the client closes too (RFC 9112, 9.6). Closing with
   * unread input would send a reset, and the client might never read the last response.
   */
  close(): void {
    if (this.#stage === "lingering") return;
    this.#stage = "lingering";
    this.#idleSince = performance.now();
    this.carrier.end().resume();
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

  /** Proceeds with its TLS handshake at once, or in the first sweep in which it need not wait. */
  holdHandshake(mustWait: (now: number) => boolean, proceed: () => void): void {
    if (mustWait(performance.now())) this.#handshake = { mustWait, proceed };
    else proceed();
  }

  sweep(now: number, limits: ProxyLimits, isClosing: boolean): void {
    const handshake = this.#handshake;
    if (handshake !== undefined) {
      if (this.socket.destroyed || (!isClosing && handshake.mustWait(now))) return;
      this.#handshake = undefined;
      this.#idleSince = performance.now();
      return handshake.proceed();
    }
    const { http2, requests } = this;
    if (http2 !== undefined) {
      if (now - (http2.writingSince ?? now) > limits.sendMs) return this.cut();
      if (isClosing && (this.#stage !== "new" || requests.length > 0)) http2.close();
      http2.sweep(now);
    }
    if (requests.length > 0) {
      for (const request of requests.slice(0, http2 === undefined ? 1 : undefined)) {
        request.sweep(now);
      }
      return;
    }
    // The last responses may still be on their way.
    if (http2?.writingSince !== undefined && this.#stage === "used") return;
    const { headersMs, lingerMs, closingIdleMs } = limits;
    // An HTTP/2 client writes while it reads. A closed socket would answer that with a reset, and
    // drop what the kernel has yet to send.
    if (isClosing && http2 !== undefined && now - this.#respondedAt <= lingerMs) return;
    const idleMs = this.idleMs ?? limits.idleMs;
    const limitMs = this.#stage === "used" ? idleMs : this.#stage === "new" ? headersMs : lingerMs;
    if (now - this.#idleSince <= (isClosing ? closingIdleMs : limitMs)) return;
    if (this.#stage === "used" && !isClosing) (http2 ?? this).close();
    else this.socket.destroy();
  }

  #sendRefusal(status: number): void {
    const head = `HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\nConnection: close\r\n`;
    if (this.isOpen) this.carrier.write(`${head}Content-Length: 0\r\n\r\n`);
    this.close();
  }
}

/** A dual-stack socket reports an IPv4 address as `::ffff:10.0.0.1`. */
function unmapped(address = ""): string {
  return address.replace(/^::ffff:(?=\d+\.)/, "");
}
