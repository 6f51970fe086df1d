import { Buffer } from "node:buffer";
import {
  type ClientRequest,
  type IncomingMessage,
  type ServerResponse,
  STATUS_CODES,
} from "node:http";
import type { Socket } from "node:net";
import {
  BODY_LEAST_BYTES,
  ENDLESS_RESPONSE_MS,
  FIRST_WORKER_MS,
  HOP_GRACE_MS,
  JOINED_BODY_BYTES,
  MAINTENANCE_RETRY_SECONDS,
  RESPONSE_MS,
} from "../limits.ts";
import { assetResponse, unconditional } from "./asset_response.ts";
import type { Asset } from "./assets.ts";
import { removeCredentials, withPrivateCaching } from "./basic_auth.ts";
import type { ClientConnection, InFlight } from "./client_connection.ts";
import { asIncoming, type FileResponse } from "./file_response.ts";
import {
  addForwardedPrefix,
  forwardedHeaders,
  type ProxyRequest,
  readHead,
  type RequestHead,
  requestHeaders,
  responseHeaders,
  trailersOf,
} from "./headers.ts";
import { refusalOf, REFUSED_STREAM_HEADER } from "./hop.ts";
import { Http2Response } from "./http2_response.ts";
import { RefusedStream } from "./http2_upstream.ts";
import type { ListeningPort } from "./listening_port.ts";
import type { ProxyLimits } from "./proxy_limits.ts";
import type { ProxyRoute } from "./proxy_route.ts";
import { redirectOrChallenge } from "./redirects.ts";
import { logAccess, logProblem } from "./request_log.ts";
import { workerTarget } from "./request_path.ts";
import { awaitsRoute } from "./starting_sites.ts";
import type { StaticSite } from "./static_site.ts";
import { Upstream, type WorkerConnection } from "./upstream.ts";
import { readinessOf, TOO_LARGE, WorkerChoice } from "./worker_choice.ts";

const UP_PATH = /^\/\.muster\/up(?:\?|$)/;
/** What is logged for a client that left before the response, as in nginx. */
const CLIENT_LEFT = 499;
const STARTING = "The program is starting";
const MALFORMED_BODY = "The request body is malformed";
const INVALID_RESPONSE = "The worker sent an invalid response";
const UNASKED_UPGRADE = `${INVALID_RESPONSE} (an upgrade that was not requested)`;

/** What a request needs from its server. */
export interface ExchangeContext {
  readonly limits: ProxyLimits;
  readonly isStopping: boolean;
  readonly isDrained: boolean;
  readonly ports: Iterable<ListeningPort>;
}

/**
 * One request and its response.
 *
 * A request goes to another worker only if it was not sent, or if it is a GET or HEAD without a
 * body and the client has none of the response. Nothing is sent until a connection is established,
 * so "not sent" is certain. No connection is chosen until the body begins, because workers wait
 * only a few seconds for it. Another member can take the place of a worker: see `hop.ts`.
 */
export class Exchange implements InFlight {
  readonly #context: ExchangeContext;
  readonly #port: ListeningPort;
  readonly #client: ClientConnection;
  readonly #request: ProxyRequest;
  readonly #response: ServerResponse | Http2Response;
  /** The client's socket, if it asked for an upgrade. */
  readonly #tunnel: Socket | undefined;
  readonly #choice: WorkerChoice;
  #head!: RequestHead;
  #startedAt = 0;
  #isAwaitingBody = false;
  /** Set while it waits for a starting program to open its route. */
  #isAwaitingRoute = false;
  /** Whether its body is a stream to an HTTP/2 worker, in which either side may be silent. */
  #isDuplex = false;
  #isTruncated = false;
  #isFinished = false;
  /** Set once the worker is asked for the headers of a file like this asset, in its place. */
  #probe: { readonly asset: Asset; readonly path: string } | undefined;

  // The current attempt. Events of an earlier one are ignored.
  #upstream: Upstream | undefined;
  #socket: Socket | undefined;
  #outgoing: ClientRequest | undefined;
  /** The worker's response. Its head is held back until its body begins, or the next sweep. */
  #incoming: IncomingMessage | undefined;
  /** A static site's file, or what is sent instead of the worker's 404. */
  #file: IncomingMessage | undefined;
  #isReused = false;
  /** Whether a worker may have any of the request. */
  #wasSent = false;
  /** When the worker last accepted a part of the request. */
  #sentAt = 0;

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
  #servedBy: Upstream | undefined;

  constructor(
    context: ExchangeContext,
    port: ListeningPort,
    client: ClientConnection,
    request: ProxyRequest,
    response: ServerResponse | Http2Response,
    tunnel?: Socket,
  ) {
    this.#context = context;
    this.#port = port;
    this.#client = client;
    this.#request = request;
    this.#response = response;
    this.#tunnel = tunnel;
    this.#choice = new WorkerChoice(context.limits, port, client, tunnel);
  }

  start(): void {
    this.#startedAt = performance.now();
    this.#response.on("finish", () => this.finish());
    const head = readHead(this.#request);
    if (typeof head === "string") return this.#answer(400, head);
    this.#head = head;
    if (this.#isTruncated) return this.truncate();
    this.#route(this.#startedAt);
  }

  #route(now: number): void {
    this.#stopAwaitingRoute();
    const head = this.#head;
    const own = this.#port.number === 80 &&
      redirectOrChallenge(this.#port, head, this.#client.localAddress, this.#context.ports);
    if (own) return this.#answer(own.status, own.body, own.headers);
    const isStarting = !!this.#port.facts.startingSites?.length && !this.#client.hop &&
      awaitsRoute(this.#port, head, this.#client.localAddress);
    if (UP_PATH.test(head.path)) return this.#answerProbe(isStarting);
    if (isStarting) return this.#awaitRoute(now);
    this.#isDuplex = head.hasBody && head.bodyBytes === undefined && this.#choice.isForHttp2(head);
    if (this.#isDuplex) this.#head = { ...head, waitsForBody: false };
    else if (head.hasBody && !head.expectsContinue && !this.#client.hop) this.#awaitBody();
    this.#dispatch(now);
  }

  #awaitRoute(now: number): void {
    const { limits, isStopping } = this.#context;
    const isFull = this.#port.awaitingRoute >= limits.waiting;
    const isLate = now - this.#startedAt >= FIRST_WORKER_MS;
    if (isFull || isLate || isStopping) return this.#answer(503, STARTING);
    this.#isAwaitingRoute = true;
    this.#port.awaitingRoute++;
  }

  #stopAwaitingRoute(): void {
    if (this.#isAwaitingRoute) this.#port.awaitingRoute--;
    this.#isAwaitingRoute = false;
  }

  isServedBy(route: ProxyRoute): boolean {
    if (route.forwarding !== undefined) return false;
    return this.#choice.route === route && !this.#choice.isWaiting && !this.#isAwaitingBody;
  }

  cut(): void {
    if (this.#response instanceof Http2Response) this.#response.reset();
    else this.#client.cut();
  }

  truncate(): void {
    if (this.#request.complete || this.#response.writableEnded) return;
    this.#isTruncated = true;
    if (this.#startedAt > 0) this.#answer(400, MALFORMED_BODY);
  }

  wake(now: number = performance.now()): void {
    if (!this.#choice.isWaiting) return;
    this.#choice.forgive(now);
    this.#dispatch(now);
  }

  sweep(now: number): void {
    const { limits } = this.#context;
    if (this.#isAwaitingRoute) return this.#route(now);
    if (this.#choice.isWaiting) return this.wake(now);
    if (this.#response instanceof Http2Response && this.#response.isQueued) {
      this.#blockedSince &&= now;
    }
    if (now - (this.#blockedSince ?? now) > limits.sendMs) return this.cut();
    if (this.#isAwaitingBody && now - this.#startedAt > limits.bodyMs) {
      return this.#answer(408, "The request body is too slow");
    }
    if (this.#delaysHandover(now)) return this.cut();
    if (this.#upstream === undefined || this.#status === 101) return;
    if (this.#incoming !== undefined && this.#begin(this.#incoming)) this.#response.flushHeaders();
    const isClientsTurn = this.#head.hasBody && this.#wasSent &&
      !this.#request.complete && !this.#request.isPaused();
    if (!isClientsTurn || this.#bodyBytes >= BODY_LEAST_BYTES) {
      this.#bodySince = now;
      this.#bodyBytes = 0;
    }
    if (isClientsTurn) {
      this.#sentAt = now;
      // Some servers, such as uWSGI, ignore `Expect` and wait for the body.
      if (this.#head.expectsContinue && now - this.#bodySince > limits.continueMs) this.#continue();
      if (!this.#isDuplex && now - this.#bodySince > limits.bodyMs) {
        this.#answer(408, "The request body is too slow");
      }
    } else if (this.#status === 0) {
      const timeoutMs = this.#choice.route?.options.responseTimeoutMs ?? RESPONSE_MS;
      if (now - this.#sentAt <= timeoutMs + (this.#upstream.peer ? HOP_GRACE_MS : 0)) return;
      const problem = "The worker did not respond in time";
      this.#logProblem(problem);
      this.#answer(504, problem);
    }
  }

  /**
   * Whether this is a WebSocket or an event stream of a worker that stops for a handover. It would
   * last until the drain timeout, while all other requests wait. Such clients reconnect.
   */
  #delaysHandover(now: number): boolean {
    const { route } = this.#choice;
    if (route === undefined || route.forwarding !== undefined || route.hasWorkers) return false;
    if (this.#port.moveOf(route)?.stage !== "stopping") return false;
    const isSubscription = this.#head.isRepeatable && isEventStream(this.#incoming);
    return this.#status === 101 || (isSubscription && now - this.#startedAt > ENDLESS_RESPONSE_MS);
  }

  finish(): void {
    if (this.#isFinished) return;
    this.#isFinished = true;
    const now = performance.now();
    this.#abandon();
    const status = this.#status || CLIENT_LEFT;
    const { route, traffic } = this.#choice;
    if (traffic !== undefined) {
      traffic.inFlight--;
      traffic.count(this.#status, this.#status === 0 ? now - this.#startedAt : this.#latencyMs);
    } else if (route !== undefined) route.traffic.forwarded++;
    if (traffic !== undefined && route?.options.accessLog === true) {
      const bytes = this.#responseBytes;
      const ms = now - this.#startedAt;
      const upstream = this.#servedBy;
      logAccess(route, this.#client, this.#request, this.#head, { status, bytes, ms, upstream });
    }
    if (route !== undefined) this.#client.idleMs = route.options.idleTimeoutMs;
    this.#client.remove(this, now);
  }

  #logProblem(problem: string): void {
    logProblem(this.#choice.route, this.#request, this.#head, this.#upstream, problem);
  }

  #answerProbe(isStarting: boolean): void {
    this.#port.probedAt = this.#startedAt;
    if (this.#context.isStopping) return this.#answer(503, "The node is stopping");
    if (this.#context.isDrained) return this.#answer(503, "The node is drained");
    if (isStarting) return this.#answer(503, STARTING);
    const { status, reason } = readinessOf(this.#port, this.#head.host, this.#client.localAddress);
    this.#answer(status, reason);
  }

  #awaitBody(): void {
    // An empty body may have ended while the request waited for its route.
    if (this.#request.readableEnded) return;
    this.#isAwaitingBody = true;
    const begun = () => {
      this.#request.off("readable", begun).off("end", begun);
      if (!this.#isAwaitingBody) return;
      this.#isAwaitingBody = false;
      this.#dispatch(performance.now());
    };
    this.#request.on("readable", begun).on("end", begun);
  }

  /** Sends the request to a worker, lets it wait for one, or refuses it. */
  #dispatch(now: number): void {
    const chosen = this.#choice.choose(this.#head, now, !this.#isAwaitingBody);
    if (chosen instanceof Upstream) {
      this.#attempt(chosen, chosen.takeIdle(now, this.#head), now);
    } else if (chosen !== undefined) {
      if (chosen.isLogged) this.#logProblem(chosen.reason);
      this.#answer(chosen.status, chosen.reason, chosen.headers, chosen.page);
    }
  }

  #attempt(upstream: Upstream, idle: WorkerConnection | undefined, now: number): void {
    upstream.inFlight++;
    this.#upstream = upstream;
    this.#isReused = idle !== undefined;
    this.#sentAt = this.#bodySince = now;
    const site = this.#choice.route?.site;
    if (site !== undefined) return this.#serveSite(site);
    if (idle !== undefined) {
      idle.usedAt = now;
      return this.#send(idle);
    }
    const socket: Socket = this.#socket = upstream.connect(
      (connection) => this.#send(connection),
      (error) => this.#failWith(socket, error),
    );
  }

  #send(connection: WorkerConnection): void {
    const request = this.#request;
    const socket = this.#socket = connection.socket;
    const route = this.#choice.route as ProxyRoute;
    const isTrusted = this.#client.isTrustedBy(route);
    const headers = this.#client.hop === undefined
      ? requestHeaders(request, this.#head, this.#client, isTrusted)
      : forwardedHeaders(request);
    if (this.#choice.isProtected && route.forwarding === undefined) removeCredentials(headers);
    if (this.#tunnel !== undefined) {
      headers.push("Connection", "Upgrade", "Upgrade", request.headers.upgrade as string);
    }
    let { path } = this.#probe ?? this.#head;
    if (route.prefix !== "" && route.forwarding === undefined) {
      path = workerTarget(path, route.prefix, route.options.stripPath === true);
      if (route.options.stripPath) addForwardedPrefix(headers, route.prefix);
    }
    let outgoing: ClientRequest;
    try {
      outgoing = this.#outgoing = this.#probe
        ? connection.request("HEAD", path, unconditional(headers))
        : connection.request(request.method as string, path, headers);
    } catch {
      return this.#answer(400, "The request cannot be forwarded");
    }
    this.#servedBy = this.#upstream;
    this.#wasSent = this.#upstream?.peer === undefined || !this.#head.waitsForBody;
    outgoing.maxHeadersCount = 0;
    outgoing.on("error", (error) => this.#failWith(socket, error));
    outgoing.on("response", (incoming) => this.#receive(socket, incoming));
    if (this.#tunnel !== undefined) {
      outgoing.on("upgrade", (incoming, _socket, rest) => this.#upgrade(socket, incoming, rest));
    } else {
      // An upgrade that nobody asked for closes the request without an error.
      outgoing.on("close", () => {
        if (this.#incoming === undefined) this.#fail(socket, UNASKED_UPGRADE, true);
      });
    }
    if (!this.#head.hasBody) outgoing.end();
    else if (this.#upstream?.peer === undefined) this.#sendBody(outgoing);
    else outgoing.once("information", () => this.#sendBody(outgoing)).flushHeaders();
  }

  #sendBody(outgoing: ClientRequest): void {
    if (this.#outgoing !== outgoing) return;
    const request = this.#request;
    this.#wasSent = true;
    if (this.#client.hop) (this.#response as ServerResponse).writeProcessing();
    if (this.#head.expectsContinue) {
      outgoing.once("continue", () => this.#continue()).flushHeaders();
    }
    // In HTTP/2, frames end a body. A worker would read any excess as another request.
    const { bodyBytes } = this.#head;
    let bytes = 0;
    const end = () => bytes < (bodyBytes ?? 0) ? this.#answer(400, MALFORMED_BODY) : outgoing.end();
    if (request.readableEnded) return void end();
    const limit = this.#choice.route?.options.maxBodyBytes ?? Infinity;
    // Once the attempt is over, the rest of the body is discarded.
    request.on("data", (chunk: Buffer) => {
      this.#bodyBytes += chunk.length;
      if (this.#outgoing !== outgoing) return;
      bytes += chunk.length;
      if (bytes > (bodyBytes ?? Infinity)) this.#answer(400, MALFORMED_BODY);
      else if (bytes > limit) this.#answer(TOO_LARGE.status, TOO_LARGE.reason);
      else if (!outgoing.write(chunk)) request.pause();
    });
    request.on("end", () => this.#outgoing === outgoing && end());
    outgoing.on("drain", () => {
      this.#sentAt = performance.now();
      request.resume();
    });
  }

  #continue(): void {
    if (this.#status !== 0 || this.#hasContinued) return;
    this.#hasContinued = true;
    this.#response.writeContinue();
  }

  #receive(socket: Socket, incoming: IncomingMessage): void {
    incoming.on("error", (error) => this.#failWith(socket, error));
    if (this.#socket !== socket) return;
    const { headers, statusCode = 0 } = incoming;
    const encoding = headers["transfer-encoding"]?.toLowerCase() ?? "chunked";
    if (statusCode < 200 || encoding !== "chunked") {
      const what = statusCode < 200 ? `status ${statusCode}` : "unsupported Transfer-Encoding";
      return this.#fail(socket, `${INVALID_RESPONSE} (${what})`, true);
    }
    if (this.#upstream?.peer && REFUSED_STREAM_HEADER in headers) return this.#refuse();
    const refusal = this.#upstream?.peer && refusalOf(incoming);
    if (refusal && !this.#request.readableDidRead) {
      this.#choice.exclude(this.#upstream as Upstream, refusal === "lost");
      this.#abandon();
      return this.#dispatch(performance.now());
    }
    this.#upstream?.responded(headers);
    const assets = statusCode === 404 ? this.#choice.route?.assets : undefined;
    const asset = this.#probe?.asset ?? assets?.find(this.#request.method, this.#head.path);
    if (asset === undefined) this.#relay(incoming);
    else this.#serveAsset(socket, asset, incoming);
  }

  #serveAsset(socket: Socket, asset: Asset, { headers }: IncomingMessage): void {
    // Static file servers such as WhiteNoise add CORS headers only to the files that they have.
    const lacksCors = this.#request.headers.origin && !headers["access-control-allow-origin"];
    const path = lacksCors && !this.#probe && this.#head.isRepeatable && asset.sibling();
    if (path) {
      this.#probe = { asset, path };
      this.#abandon();
      return this.#dispatch(performance.now());
    }
    this.#streamFile(assetResponse(asset, this.#request, headers), "an asset of another release");
    socket.destroy();
  }

  #serveSite(site: StaticSite): void {
    const reply = site.respond(this.#request, this.#head.path);
    if ("reason" in reply) return this.#answer(reply.status, reply.reason, reply.headers);
    const { status, headers, body } = reply;
    if (body !== undefined && !Buffer.isBuffer(body)) return this.#streamFile(reply, "a file");
    this.#responseBytes = body?.length ?? 0;
    this.#writeHead(status, STATUS_CODES[status], headers);
    this.#end(body);
  }

  #streamFile(reply: FileResponse, what: string): void {
    const file: IncomingMessage = this.#file = asIncoming(reply).on("error", (error) => {
      if (this.#incoming !== file) return;
      this.#logProblem(`Cannot read ${what} (${error.message})`);
      this.#answer(502, "The file cannot be read");
    });
    this.#relay(file);
  }

  #relay(incoming: IncomingMessage): void {
    const response = this.#response;
    this.#incoming = incoming;
    const isLive = this.#isDuplex || isEventStream(incoming);
    if (isLive && this.#begin(incoming)) response.flushHeaders();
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
      const isClean = this.#request.method !== "HEAD" || this.#upstream?.peer !== undefined;
      if (this.#outgoing?.writableEnded && isClean) this.#socket = undefined;
      this.#abandon();
      if (incoming.rawTrailers.length > 0) response.addTrailers(trailersOf(incoming));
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
      this.#logProblem(`${INVALID_RESPONSE} (a forbidden character in its head)`);
      this.#answer(502, INVALID_RESPONSE);
      return false;
    }
  }

  #writeHead(status: number, message: string | undefined, headers: string[]): void {
    // Without a 100, nobody knows whether the client's next bytes are the body or a new request.
    const isAmbiguous = this.#request.headers.expect !== undefined && !this.#hasContinued;
    if (isAmbiguous || this.#context.isStopping || !this.#port.isListening) {
      this.#response.shouldKeepAlive = false;
    }
    const sent = this.#choice.isProtected ? withPrivateCaching(headers) : headers;
    this.#response.writeHead(status, message, sent);
    this.#status = status;
    this.#latencyMs = performance.now() - this.#startedAt;
  }

  /** Ends the response, and discards the rest of the request. */
  #end(body?: Buffer | string): void {
    if (!this.#request.complete) this.#request.removeAllListeners("readable").on("data", () => {});
    this.#request.resume();
    this.#blockedSince ??= performance.now();
    this.#response.end(body);
  }

  #upgrade(socket: Socket, incoming: IncomingMessage, rest: Buffer): void {
    const client = this.#tunnel as Socket;
    const protocol = incoming.headers.upgrade ?? "";
    if (this.#socket !== socket) return;
    if (!this.#begin(incoming, "Connection", "Upgrade", "Upgrade", protocol)) return;
    this.#response.flushHeaders();
    (this.#response as ServerResponse).detachSocket(client);
    if (rest.length > 0) socket.unshift(rest);
    socket.pipe(client).pipe(socket);
    // A worker may never close its half.
    client.on("end", () => this.#blockedSince ??= performance.now());
    socket.on("close", () => {
      // The client still gets what the worker sent, but it cannot keep the connection.
      this.#abandon();
      this.#blockedSince = performance.now();
      this.#client.close();
    });
  }

  /**
   * Tells the client that the worker refused its HTTP/2 stream. The proxy cannot retry the request
   * itself, since it does not keep the body.
   */
  #refuse(): void {
    if (!(this.#response instanceof Http2Response)) {
      const mark = this.#client.hop ? [REFUSED_STREAM_HEADER, "refused"] : [];
      return this.#answer(503, "The worker refused the request", mark);
    }
    this.#abandon();
    this.#status = 503;
    this.#latencyMs = performance.now() - this.#startedAt;
    this.#response.refuse();
  }

  #failWith(socket: Socket, error: Error & { code?: string }): void {
    if (error instanceof RefusedStream && this.#socket === socket) {
      if (this.#head.hasBody) return this.#refuse();
      this.#wasSent = false;
    }
    const { code, message } = error;
    const isInvalid = code?.startsWith("HPE_") === true;
    const problem = `${isInvalid ? INVALID_RESPONSE : "The worker failed"} (${message})`;
    this.#fail(socket, problem, isInvalid);
  }

  /** Handles the failure of an attempt. What follows a complete response does not matter. */
  #fail(socket: Socket, problem: string, isInvalidResponse: boolean): void {
    if (this.#socket !== socket || this.#incoming?.complete) return;
    const upstream = this.#upstream as Upstream;
    const wasSent = this.#wasSent;
    const isFinal = this.#status !== 0 || (wasSent && !this.#head.isRepeatable);
    const hasResponded = this.#incoming !== undefined || isInvalidResponse;
    if (this.#isReused && !hasResponded) upstream.distrust();
    if (isFinal || (wasSent && !this.#isReused)) this.#logProblem(problem);
    if (isFinal) return this.#answer(502, "The worker failed");
    this.#abandon();
    // The worker may be well, and have closed only its idle connections.
    if (this.#isReused) upstream.closeIdle();
    else this.#choice.exclude(upstream, wasSent);
    this.#dispatch(performance.now());
  }

  /** Ends the current attempt or wait, if there is one. */
  #abandon(): void {
    const socket = this.#socket;
    this.#choice.stopWaiting();
    this.#stopAwaitingRoute();
    this.#isAwaitingBody = this.#wasSent = false;
    this.#upstream?.release();
    this.#upstream =
      this.#socket =
      this.#outgoing =
      this.#incoming =
        undefined;
    socket?.destroy();
    this.#file?.destroy();
  }

  /** Responds in the proxy's own name. If a response has begun, a cut shows it to be incomplete. */
  #answer(status: number, reason: string, more: readonly string[] = [], page?: Buffer): void {
    this.#abandon();
    if (this.#status !== 0) return this.cut();
    this.#choice.countHere();
    const body = page ?? `${reason}\n`;
    const type = page ? "text/html; charset=utf-8" : "text/plain";
    const headers = ["Content-Type", type, "Cache-Control", "no-store", ...more];
    if (status === 503) headers.push("Retry-After", `${page ? MAINTENANCE_RETRY_SECONDS : 1}`);
    if (status === 400 || status === 408 || status === 413) this.#response.shouldKeepAlive = false;
    this.#writeHead(status, STATUS_CODES[status], [...headers, "Content-Length", `${body.length}`]);
    this.#end(body);
  }
}

function isEventStream(response: IncomingMessage | undefined): boolean {
  return response?.headers["content-type"]?.startsWith("text/event-stream") === true;
}
