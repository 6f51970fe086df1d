import type { Buffer } from "node:buffer";
import {
  type Agent,
  type ClientRequest,
  type IncomingMessage,
  request as httpRequest,
  type ServerResponse,
  STATUS_CODES,
} from "node:http";
import type { Socket } from "node:net";
import {
  BODY_LEAST_BYTES,
  JOINED_BODY_BYTES,
  RESPONSE_HEADER_BYTES,
  RESPONSE_MS,
} from "../limits.ts";
import type { ClientConnection, InFlight } from "./client_connection.ts";
import { readHead, type RequestHead, requestHeaders, responseHeaders } from "./headers.ts";
import type { ListeningPort } from "./listening_port.ts";
import type { ProxyLimits } from "./proxy_limits.ts";
import type { ProxyRoute } from "./proxy_route.ts";
import type { Traffic } from "./traffic.ts";
import type { Upstream, UpstreamConnection } from "./upstream.ts";

const UP_PATH = /^\/\.muster\/up(?:\?|$)/;
/** What is counted and logged for a client that left before the response, as in nginx. */
const CLIENT_LEFT = 499;
const NONE: readonly Upstream[] = [];

/** What a request needs from its server. */
export interface ExchangeContext {
  readonly limits: ProxyLimits;
  readonly isStopping: boolean;
}

/**
 * One request and its response.
 *
 * A request goes to another worker only if it was not sent, or if it is a GET or HEAD without a
 * body and the client has none of the response. Nothing is sent until a connection is established,
 * so "not sent" is certain.
 */
export class Exchange implements InFlight {
  route: ProxyRoute | undefined;
  readonly #context: ExchangeContext;
  readonly #port: ListeningPort;
  readonly #client: ClientConnection;
  readonly #request: IncomingMessage;
  readonly #response: ServerResponse;
  /** The client's socket, if it asked for an upgrade. */
  readonly #tunnel: Socket | undefined;
  #head!: RequestHead;
  #traffic: Traffic | undefined;
  #startedAt = 0;
  #waitingSince: number | undefined;
  #isWaiting = false;
  #isFinished = false;

  // The current attempt. Events of an earlier one are ignored.
  #upstream: Upstream | undefined;
  #socket: Socket | undefined;
  #outgoing: ClientRequest | undefined;
  /** The worker's response. Its head is held back until its body begins, or the next sweep. */
  #incoming: IncomingMessage | undefined;
  #isReused = false;
  /** When the worker last accepted a part of the request. */
  #sentAt = 0;
  /** The workers that failed this request. */
  #failed = NONE;
  #wasLost = false;

  /** The start of the period in which the body must advance, and its bytes since. */
  #bodySince = 0;
  #bodyBytes = 0;
  #hasContinued = false;
  /** Since when the client has not read, while the response is waiting for it. */
  #blockedSince: number | undefined;
  /** 0 until the response has begun. */
  #status = 0;
  #latencyMs = 0;
  #responseBytes = 0;
  #servedBy: number | undefined;

  constructor(
    context: ExchangeContext,
    port: ListeningPort,
    client: ClientConnection,
    request: IncomingMessage,
    response: ServerResponse,
    tunnel?: Socket,
  ) {
    this.#context = context;
    this.#port = port;
    this.#client = client;
    this.#request = request;
    this.#response = response;
    this.#tunnel = tunnel;
  }

  start(): void {
    this.#startedAt = performance.now();
    this.#response.on("finish", () => this.finish());
    const head = readHead(this.#request);
    if (typeof head === "string") return this.#answer(400, head);
    this.#head = head;
    if (UP_PATH.test(this.#request.url as string)) this.#answerProbe();
    else this.#dispatch(this.#startedAt);
  }

  wake(): void {
    if (!this.#isWaiting) return;
    this.#failed = NONE;
    this.#dispatch(performance.now());
  }

  sweep(now: number): void {
    const { limits } = this.#context;
    if (this.#isWaiting) return this.wake();
    if (now - (this.#blockedSince ?? now) > limits.sendMs) return this.#client.cut();
    if (this.#upstream === undefined || this.#status === 101) return;
    if (this.#incoming !== undefined && this.#begin(this.#incoming)) this.#response.flushHeaders();
    const isClientsTurn = this.#head.hasBody && this.#outgoing !== undefined &&
      !this.#request.complete && !this.#request.isPaused();
    if (!isClientsTurn || this.#bodyBytes >= BODY_LEAST_BYTES) {
      this.#bodySince = now;
      this.#bodyBytes = 0;
    }
    if (isClientsTurn) {
      this.#sentAt = now;
      if (now - this.#bodySince > limits.bodyMs) this.#answer(408, "The request body is too slow");
    } else if (this.#status === 0) {
      const timeoutMs = this.route?.options.responseTimeoutMs ?? RESPONSE_MS;
      if (now - this.#sentAt > timeoutMs) this.#answer(504, "The worker did not respond in time");
    }
  }

  finish(): void {
    if (this.#isFinished) return;
    this.#isFinished = true;
    const now = performance.now();
    this.#setWaiting(false);
    this.#abandon();
    if (this.#traffic !== undefined) {
      this.#traffic.inFlight--;
      const status = this.#status || CLIENT_LEFT;
      this.#traffic.count(status, this.#status === 0 ? now - this.#startedAt : this.#latencyMs);
      this.route?.log?.add(() => ({
        client: this.#client.address,
        forwarded_for: this.#client.isTrustedBy(this.route as ProxyRoute)
          ? this.#request.headers["x-forwarded-for"]?.toString().replaceAll(" ", "")
          : undefined,
        host: this.#head.authority,
        method: this.#request.method,
        path: this.#request.url,
        status,
        bytes: this.#responseBytes,
        ms: (now - this.#startedAt).toFixed(1),
        upstream: this.#servedBy,
        traceparent: this.#request.headers["traceparent"]?.toString(),
      }));
    }
    this.#client.remove(this, now);
  }

  /** Without a matching host name, the port is up if any of its programs is. */
  #answerProbe(): void {
    this.#port.probedAt = this.#startedAt;
    const matches = this.#port.match(this.#head.host, this.#client.localAddress);
    const routes = matches.length > 0 ? matches : this.#port.routes;
    if (this.#context.isStopping) this.#answer(503, "The node is stopping");
    else if (routes.some((route) => route.hasWorkers)) this.#answer(200, "Ready");
    else this.#answer(503, "No worker is ready");
  }

  /** Sends the request to the best worker that has not failed it, or waits for one. */
  #dispatch(now: number): void {
    this.#setWaiting(false);
    const { isSecure, localAddress } = this.#client;
    const matches = this.#port.match(this.#head.host, localAddress);
    if (matches.length === 0) {
      if (this.route !== undefined) return this.#answer(503, "The program has stopped");
      return this.#answer(404, "No program serves this host");
    }
    const routes = matches.filter((route) => (route.secureContext !== undefined) === isSecure);
    this.route = routes[0];
    if (this.route === undefined) return this.#answer(400, `Use ${isSecure ? "HTTP" : "HTTPS"}`);
    if (this.#traffic === undefined) (this.#traffic = this.route.traffic).inFlight++;
    for (let pass = 0; pass < 2; pass++) {
      for (const route of routes) {
        const upstream = route.leastBusy(pass === 0 ? route.active : route.standby, this.#failed);
        if (upstream === undefined) continue;
        this.route = route;
        return this.#attempt(upstream, upstream.takeIdle(now), now);
      }
    }
    // The request may be what kills the workers, so it does not wait for their replacements.
    if (this.#wasLost) return this.#answer(502, "The worker failed");
    const { waitMs, waiting } = this.#context.limits;
    const until = Math.max((this.#waitingSince ??= now) + waitMs, this.route.startingUntil);
    if (now < until && this.#traffic.waiting < waiting) this.#setWaiting(true);
    else this.#answer(503, "No worker is ready");
  }

  #setWaiting(isWaiting: boolean): void {
    if (isWaiting === this.#isWaiting) return;
    this.#isWaiting = isWaiting;
    (this.#traffic as Traffic).waiting += isWaiting ? 1 : -1;
  }

  #attempt(upstream: Upstream, idle: UpstreamConnection | undefined, now: number): void {
    const connection = idle ?? upstream.connect();
    const { socket } = connection;
    upstream.inFlight++;
    this.#upstream = upstream;
    this.#socket = socket;
    this.#isReused = idle !== undefined;
    this.#sentAt = this.#bodySince = connection.usedAt = now;
    if (idle !== undefined) return this.#send(connection);
    const refused = () => this.#fail(socket);
    socket.once("error", refused);
    socket.once("connect", () => {
      socket.off("error", refused);
      if (this.#socket === socket) this.#send(connection);
    });
  }

  #send(connection: UpstreamConnection): void {
    const request = this.#request;
    const { socket } = connection;
    const isTrusted = this.#client.isTrustedBy(this.route as ProxyRoute);
    const headers = requestHeaders(request, this.#head, this.#client, isTrusted);
    if (this.#tunnel !== undefined) {
      headers.push("Connection", "Upgrade", "Upgrade", request.headers.upgrade as string);
    }
    let outgoing: ClientRequest;
    try {
      outgoing = this.#outgoing = httpRequest({
        agent: connection as unknown as Agent,
        method: request.method,
        path: request.url,
        headers,
        maxHeaderSize: RESPONSE_HEADER_BYTES,
      });
    } catch {
      return this.#answer(400, "The request cannot be forwarded");
    }
    this.#servedBy = this.#upstream?.port;
    outgoing.maxHeadersCount = 0;
    outgoing.on("error", () => this.#fail(socket));
    outgoing.on("response", (incoming) => this.#receive(socket, incoming));
    if (this.#tunnel !== undefined) {
      outgoing.on("upgrade", (incoming, _socket, rest) => this.#upgrade(socket, incoming, rest));
    } else {
      // An upgrade that nobody asked for closes the request without an error.
      outgoing.on("close", () => this.#incoming === undefined && this.#fail(socket));
    }
    if (this.#head.hasBody) this.#sendBody(outgoing);
    else outgoing.end();
  }

  #sendBody(outgoing: ClientRequest): void {
    const request = this.#request;
    if (request.headers.expect !== undefined && request.httpVersion === "1.1") {
      outgoing.once("continue", () => {
        if (this.#status !== 0) return;
        this.#hasContinued = true;
        this.#response.writeContinue();
      });
      outgoing.flushHeaders();
    }
    // Once the attempt is over, the rest of the body is discarded.
    request.on("data", (chunk: Buffer) => {
      this.#bodyBytes += chunk.length;
      if (this.#outgoing === outgoing && !outgoing.write(chunk)) request.pause();
    });
    request.on("end", () => this.#outgoing === outgoing && outgoing.end());
    outgoing.on("drain", () => {
      this.#sentAt = performance.now();
      request.resume();
    });
  }

  #receive(socket: Socket, incoming: IncomingMessage): void {
    incoming.on("error", () => this.#fail(socket));
    if (this.#socket !== socket) return;
    const { headers, statusCode = 0 } = incoming;
    const encoding = headers["transfer-encoding"]?.toLowerCase() ?? "chunked";
    if (statusCode < 200 || encoding !== "chunked") return this.#fail(socket);
    const response = this.#response;
    this.#incoming = incoming;
    if (headers["content-type"]?.startsWith("text/event-stream") && this.#begin(incoming)) {
      response.flushHeaders();
    }
    incoming.on("data", (chunk: Buffer) => {
      if (this.#incoming === incoming) this.#begin(incoming);
      if (this.#incoming !== incoming) return;
      const isSmall = this.#responseBytes === 0 && chunk.length <= JOINED_BODY_BYTES;
      this.#responseBytes += chunk.length;
      const hasRoom = response.write(isSmall ? chunk.toString("latin1") : chunk, "latin1");
      if (hasRoom || this.#blockedSince !== undefined) return;
      incoming.pause();
      this.#blockedSince = performance.now();
      response.once("drain", () => {
        this.#blockedSince = undefined;
        incoming.resume();
      });
    });
    incoming.on("end", () => {
      if (this.#incoming === incoming) this.#begin(incoming);
      if (this.#incoming !== incoming) return;
      // The connection returns to its pool by itself, unless the request is still being sent. Some
      // servers send a body after a HEAD, which would be read as the response to the next request.
      if (this.#outgoing?.writableEnded && this.#request.method !== "HEAD") {
        this.#socket = undefined;
      }
      this.#abandon();
      if (incoming.rawTrailers.length > 0) response.addTrailers(incoming.trailers);
      this.#end();
    });
  }

  /** Writes the head of the worker's response. Returns false if it is written or invalid. */
  #begin(incoming: IncomingMessage, ...extra: string[]): boolean {
    if (this.#status !== 0) return false;
    try {
      const headers = responseHeaders(incoming);
      headers.push(...extra);
      this.#writeHead(incoming.statusCode as number, incoming.statusMessage, headers);
      return true;
    } catch {
      this.#answer(502, "The worker sent an invalid response");
      return false;
    }
  }

  #writeHead(status: number, message: string | undefined, headers: string[]): void {
    // Without a 100, nobody knows whether the client's next bytes are the body or a new request.
    const isAmbiguous = this.#request.headers.expect !== undefined && !this.#hasContinued;
    if (isAmbiguous || this.#context.isStopping || !this.#port.isListening) {
      this.#response.shouldKeepAlive = false;
    }
    this.#response.writeHead(status, message, headers);
    this.#status = status;
    this.#latencyMs = performance.now() - this.#startedAt;
  }

  #end(body?: string): void {
    this.#blockedSince ??= performance.now();
    this.#response.end(body);
  }

  #upgrade(socket: Socket, incoming: IncomingMessage, rest: Buffer): void {
    const client = this.#tunnel as Socket;
    const protocol = incoming.headers.upgrade ?? "";
    if (this.#socket !== socket) return;
    if (!this.#begin(incoming, "Connection", "Upgrade", "Upgrade", protocol)) return;
    this.#response.flushHeaders();
    this.#response.detachSocket(client);
    if (rest.length > 0) socket.unshift(rest);
    socket.pipe(client).pipe(socket);
    // A worker may never close its half.
    client.on("end", () => this.#blockedSince ??= performance.now());
    socket.on("close", () => {
      // The client still gets what the worker sent, but it cannot keep the connection.
      this.#abandon();
      this.#blockedSince = performance.now();
      client.destroySoon();
    });
  }

  /** Handles the failure of an attempt. What follows a complete response does not matter. */
  #fail(socket: Socket): void {
    if (this.#socket !== socket || this.#incoming?.complete) return;
    const upstream = this.#upstream as Upstream;
    const { method } = this.#request;
    const wasSent = this.#outgoing !== undefined;
    const isSafe = (method === "GET" || method === "HEAD") && !this.#head.hasBody;
    if (this.#status !== 0 || (wasSent && !isSafe)) return this.#answer(502, "The worker failed");
    this.#abandon();
    // The worker may be well, and have closed only its idle connections.
    if (this.#isReused) upstream.closeIdle();
    else {
      this.#failed = [...this.#failed, upstream];
      this.#wasLost ||= wasSent;
    }
    this.#dispatch(performance.now());
  }

  /** Ends the current attempt, if there is one. */
  #abandon(): void {
    const socket = this.#socket;
    this.#upstream?.release();
    if (this.#outgoing !== undefined && this.#head.hasBody) this.#request.resume();
    this.#upstream =
      this.#socket =
      this.#outgoing =
      this.#incoming =
        undefined;
    socket?.destroy();
  }

  /** Responds in the proxy's own name. If a response has begun, a cut shows it to be incomplete. */
  #answer(status: number, reason: string): void {
    this.#abandon();
    if (this.#status !== 0) return this.#client.cut();
    const body = `${reason}\n`;
    const headers = ["Content-Type", "text/plain", "Cache-Control", "no-store"];
    if (status === 503) headers.push("Retry-After", "1");
    if (status === 400 || status === 408) this.#response.shouldKeepAlive = false;
    this.#writeHead(status, STATUS_CODES[status], [...headers, "Content-Length", `${body.length}`]);
    this.#end(body);
  }
}
