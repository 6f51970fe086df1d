import { Buffer } from "node:buffer";
import {
  ENDLESS_RESPONSE_MS,
  FIRST_WORKER_MS,
  HOP_GRACE_MS,
  RESPONSE_MS,
  STANDBY_WAIT_MS,
  TURN_READ_BYTES,
  WRITE_BYTES,
} from "../limits.ts";
import { assetResponse, type CorsProbe, corsProbeFor, probeRequest } from "./asset_response.ts";
import type { Asset } from "./assets.ts";
import { Attempt } from "./attempt.ts";
import type { ClientConnection, InFlight } from "./client_connection.ts";
import type { FileResponse } from "./file_response.ts";
import { readHead, type RequestHead, responseTrailers } from "./headers.ts";
import { refusalOf, REFUSED_STREAM_HEADER } from "./hop.ts";
import type { ListeningPort } from "./listening_port.ts";
import type {
  ProxyRequest,
  ProxyResponse,
  ResponseHead,
  ResponseListener,
  WorkerFailure,
} from "./message_types.ts";
import { type OwnAnswer, type WholeAnswer, wholeAnswer } from "./own_answers.ts";
import type { ProxyLimits } from "./proxy_limits.ts";
import type { ProxyRoute } from "./proxy_route.ts";
import { redirectOrChallenge } from "./redirects.ts";
import { logProblem, recordRequest } from "./request_log.ts";
import {
  INVALID_RESPONSE,
  type ResponseContext,
  type ResponseOwner,
  ResponseRelay,
} from "./response_relay.ts";
import { ResponseWriter } from "./response_writer.ts";
import { awaitsRoute } from "./starting_sites.ts";
import type { StaticSite } from "./static_site.ts";
import { MALFORMED_BODY } from "./upload.ts";
import { Upstream } from "./upstream.ts";
import type { WaitingUpload, WaitingUploads } from "./waiting_uploads.ts";
import { type Applicant, readinessOf, WorkerChoice } from "./worker_choice.ts";
import { type WorkerRequest, workerRequest } from "./worker_request.ts";

const UP_PATH = /^\/\.muster\/up(?:\?|$)/;
const CONTINUE = /\b100-continue\b/i;
const STARTING: OwnAnswer = { status: 503, reason: "The program is starting" };
const SLOW_BODY: OwnAnswer = { status: 408, reason: "The request body is too slow" };

/** What a request needs from its server. */
export interface ExchangeContext extends ResponseContext {
  readonly limits: ProxyLimits;
  readonly isDrained: boolean;
  readonly ports: Iterable<ListeningPort>;
  readonly uploads: WaitingUploads;
}

/**
 * One request and its response. It decides what happens next, while `WorkerChoice` finds a worker,
 * an `Attempt` talks to that worker, the `ResponseRelay` lets its response through, and the
 * `ResponseWriter` talks to the client.
 *
 * A request goes to another worker only if it was not sent, or if it is a GET or HEAD without a
 * body and the client has none of the response. Nothing is sent until a connection is established,
 * so "not sent" is certain. No connection is chosen until the body begins, because workers wait
 * only a few seconds for it.
 *
 * Another member can take the place of a worker (see `hop.ts`). `upstream.peer` is set on the
 * member that forwards the request, and `client.hop` on the one that receives it.
 */
export class Exchange
  implements InFlight, ResponseListener, Applicant, ResponseOwner, WaitingUpload {
  readonly request: ProxyRequest;
  readonly #context: ExchangeContext;
  readonly #port: ListeningPort;
  readonly #client: ClientConnection;
  readonly #choice: WorkerChoice;
  readonly #writer: ResponseWriter;
  readonly #relay: ResponseRelay;
  #attempt: Attempt | undefined;
  #head!: RequestHead;
  #startedAt = 0;
  #isAwaitingBody = false;
  /** Set while it waits for a starting program to open its route. */
  #isAwaitingRoute = false;
  /** Whether its body is a stream to an HTTP/2 worker, in which either side may be silent. */
  #isDuplex = false;
  #isTruncated = false;
  #isFinished = false;
  /** Set while the worker is asked for the CORS headers to send with an asset. */
  #probe: CorsProbe | undefined;
  /** The last worker or member that got the request. */
  #servedBy: Upstream | undefined;

  constructor(
    context: ExchangeContext,
    port: ListeningPort,
    client: ClientConnection,
    request: ProxyRequest,
    response: ProxyResponse,
  ) {
    this.request = request;
    this.#context = context;
    this.#port = port;
    this.#client = client;
    this.#choice = new WorkerChoice(context.limits, port, client, this);
    this.#writer = new ResponseWriter(request, response);
    this.#relay = new ResponseRelay(context, port, this.#choice, this.#writer, this);
  }

  // Finding a worker.

  start(): void {
    this.#startedAt = performance.now();
    const { headers: { expect }, httpVersion, body } = this.request;
    if (expect !== undefined && httpVersion === "1.1" && !CONTINUE.test(expect)) {
      return this.answer({ status: 417, reason: "Only 100-continue can be expected" });
    }
    const head = readHead(this.request);
    if (typeof head === "string") return this.answer({ status: 400, reason: head });
    this.#head = head;
    if (this.#isTruncated) {
      // This only finds the route, whose log and statistics get the 400.
      this.#choice.choose(head, this.#startedAt, false);
      return this.truncate();
    }
    if (head.path === "*") return this.answer({ status: 200, reason: "OK" });
    if (head.hasBody) body.onReadable = () => this.#passBody();
    // There is no body to refuse, but Java's client waits for the 100 all the same.
    else this.#continue();
    this.#route(this.#startedAt);
    this.#countWaitingBody();
  }

  #route(now: number): void {
    this.#stopAwaitingRoute();
    const head = this.#head;
    const own = this.#port.number === 80 &&
      redirectOrChallenge(this.#port, head, this.#client.localAddress, this.#context.ports);
    if (own) return this.answer({ status: own.status, reason: own.body, headers: own.headers });
    const isStarting = !!this.#port.facts.startingSites?.length && !this.#client.hop &&
      awaitsRoute(this.#port, head, this.#client.localAddress);
    if (UP_PATH.test(head.path)) {
      this.#port.probedAt = this.#startedAt;
      return this.answer(this.#readiness(isStarting));
    }
    if (isStarting) return this.#awaitRoute(now);
    this.#isDuplex = head.hasBody && head.bodyBytes === undefined && this.#choice.isForHttp2(head);
    if (this.#isDuplex) this.#head = { ...head, waitsForBody: false };
    else if (head.hasBody && !head.expectsContinue && !this.#client.hop) {
      const { length, isComplete } = this.request.body;
      this.#isAwaitingBody = length === 0 && !isComplete;
    }
    this.#dispatch(now);
  }

  #readiness(isStarting: boolean): OwnAnswer {
    if (this.#context.isStopping) return { status: 503, reason: "The node is stopping" };
    if (this.#context.isDrained) return { status: 503, reason: "The node is drained" };
    if (isStarting) return STARTING;
    return readinessOf(this.#port, this.#head.host, this.#client.localAddress);
  }

  #awaitRoute(now: number): void {
    const { limits, isStopping } = this.#context;
    const isFull = this.#port.awaitingRoute >= limits.waiting;
    const isLate = now - this.#startedAt >= FIRST_WORKER_MS;
    if (isFull || isLate || isStopping) return this.answer(STARTING);
    this.#isAwaitingRoute = true;
    this.#port.awaitingRoute++;
  }

  #stopAwaitingRoute(): void {
    if (this.#isAwaitingRoute) this.#port.awaitingRoute--;
    this.#isAwaitingRoute = false;
  }

  wake(now: number = performance.now()): void {
    if (!this.#choice.isWaiting) return;
    this.#choice.forgive(now);
    this.#dispatch(now);
  }

  onVerdict(): void {
    this.#dispatch(performance.now());
  }

  /** Sends the request to a worker, lets it wait for one, or refuses it. */
  #dispatch(now: number): void {
    const chosen = this.#choice.choose(this.#head, now, !this.#isAwaitingBody);
    if (chosen === undefined) return;
    if (!(chosen instanceof Upstream)) {
      return "body" in chosen ? this.#respond(chosen) : this.answer(chosen);
    }
    const attempt = this.#attempt = new Attempt(chosen, this.request, this.#head, now);
    const site = this.#choice.route?.site;
    if (site !== undefined) this.#serveSite(attempt, site);
    else attempt.connect(now, () => this.#send(attempt), this);
  }

  // Sending the request.

  /** The request as the chosen worker or static site must see it. */
  get #servedRequest(): ProxyRequest {
    return this.#choice.route?.compression?.forWorker(this.request) ?? this.request;
  }

  #workerRequest(): WorkerRequest {
    const probe = this.#probe;
    const head = probe === undefined ? this.#head : { ...this.#head, path: probe.path };
    const request = workerRequest(this.#servedRequest, head, this.#client, this.#choice);
    return probe === undefined ? request : probeRequest(request);
  }

  #send(attempt: Attempt): void {
    if (!attempt.send(this.#workerRequest(), this)) {
      return this.answer({ status: 400, reason: "The request cannot be forwarded" });
    }
    this.#servedBy = attempt.upstream;
    if (this.#head.hasBody && attempt.upstream.peer === undefined) this.#sendBody(attempt);
  }

  #sendBody(attempt: Attempt): void {
    if (this.#client.hop) this.#writer.askMemberForBody();
    attempt.beginBody(
      this.#choice.route?.options.maxBodyBytes,
      (upload) =>
        this.#context.standbys.pace(this.#relay.waitingApp, upload, () => this.onWorkerDrained()),
    );
    this.#passBody();
  }

  /** Passes on what has arrived of the request's body, or of the client's side of a tunnel. */
  #passBody(): void {
    if (this.#isAwaitingBody) {
      this.#isAwaitingBody = false;
      this.#dispatch(performance.now());
    } else {
      const isTunnel = this.#writer.status === 101;
      if (isTunnel && this.request.tunnel?.isComplete) this.#writer.awaitTunnelEnd();
      const refusal = this.#attempt?.upload?.advance();
      if (refusal !== undefined) this.answer(refusal);
      else if (isTunnel) this.#joinTunnel();
    }
    this.#countWaitingBody();
  }

  /** Until the worker has agreed, nothing that follows the request may reach it. */
  #joinTunnel(): void {
    if (this.#attempt?.beginTunnel(() => this.#passBody())) this.#passBody();
  }

  onWorkerDrained(): void {
    if (!this.#attempt?.unblock()) return;
    this.#context.uploads.release(this);
    this.#passBody();
  }

  #countWaitingBody(): void {
    if (!this.#head.hasBody) return;
    let bytes = this.request.body.heldBytes;
    // Deno copies a write that cannot finish, and a paused HTTP/1 connection keeps one more read.
    if (this.#attempt?.upload?.isBlocked) bytes += 2 * WRITE_BYTES;
    if (bytes > 0 && this.#client.http1 !== undefined) bytes += TURN_READ_BYTES;
    this.#context.uploads.hold(this, bytes);
  }

  get visitor(): string {
    const { route } = this.#choice;
    return route === undefined ? this.#client.address : this.#client.visitorOf(route, this.#head);
  }

  evict(): void {
    this.answer({ status: 503, reason: "Too many uploads are waiting" });
  }

  truncate(): void {
    if (this.request.body.isComplete || this.#writer.isEnding) return;
    this.#isTruncated = true;
    if (this.#startedAt > 0) this.answer(MALFORMED_BODY);
  }

  // Receiving the response. Only the current attempt calls the methods of `ResponseListener`.

  onInformation(incoming: ResponseHead): void {
    const attempt = this.#attempt as Attempt;
    // A member to which we forward asks for the body with a 102. No other 1xx precedes the upload.
    if (this.#head.hasBody && attempt.upload === undefined) this.#sendBody(attempt);
    else if (incoming.status === 100) this.#continue();
    // Some HTTP/1 clients take any other 1xx for the final response, so they get none. A member
    // that forwards gets all, and decides for its own client.
    else if (this.#client.http2 ?? this.#client.hop) this.#writer.inform(incoming);
  }

  #continue(): void {
    if (this.#head.expectsContinue) this.#writer.continue();
  }

  onResponse(incoming: ResponseHead): void {
    const attempt = this.#attempt as Attempt;
    const { upstream } = attempt;
    const { headers, status } = incoming;
    this.#relay.hold(attempt, incoming);
    if (status === 101) return this.#openTunnel(attempt, incoming);
    if (upstream.peer && REFUSED_STREAM_HEADER in headers) return this.#refuse();
    const refusal = upstream.peer && refusalOf(incoming);
    if (refusal && !this.request.body.wasRead) {
      this.#choice.exclude(upstream, refusal === "lost");
      this.#abandon();
      return this.#dispatch(performance.now());
    }
    upstream.responded(headers);
    const assets = status === 404 ? this.#choice.route?.assets : undefined;
    const asset = this.#probe?.asset ?? assets?.find(this.request.method, this.#head.path);
    if (asset !== undefined) return this.#serveAsset(attempt, asset, incoming);
    attempt.incoming = incoming;
    if (this.#isDuplex || isEventStream(incoming)) this.#relay.begin(attempt);
  }

  #openTunnel(attempt: Attempt, incoming: ResponseHead): void {
    this.#continue();
    attempt.incoming = incoming;
    if (this.#relay.begin(attempt)) this.#joinTunnel();
  }

  onBody(bytes: Uint8Array): void {
    this.#relay.pass(this.#attempt, bytes);
  }

  onReleased(trailers: string[] | undefined): void {
    if (trailers !== undefined) this.onEnd(trailers);
    else if (this.#writer.status === 101) this.#joinTunnel();
  }

  onClientDrained(): void {
    this.#writer.onClientDrained();
  }

  onEnd(trailers: string[]): void {
    // The worker's connection has returned to its pool or closed, so `#abandon` must not close it.
    const attempt = this.#attempt as Attempt;
    attempt.source = attempt.upload = undefined;
    this.#writer.forgetSource();
    // While the end waits, the rest of an upload must not reach that connection either.
    if (attempt.hold?.keepsEnd(trailers)) return this.#discardRequest();
    if (!this.#relay.begin(attempt)) return;
    this.#abandon();
    this.#end(trailers.length > 0 ? responseTrailers(trailers) : undefined);
  }

  onFailure(failure: WorkerFailure, reason: string): void {
    // The client of a tunnel still gets what the worker sent.
    if (this.#writer.status === 101) return this.onEnd([]);
    if (failure === "refused" && this.#head.hasBody) return this.#refuse();
    const attempt = this.#attempt as Attempt;
    const { upstream, isReused } = attempt;
    const wasSent = attempt.wasSent && failure !== "refused";
    const isInvalidResponse = failure === "invalid";
    const problem = `${isInvalidResponse ? INVALID_RESPONSE : "The worker failed"} (${reason})`;
    const isFinal = this.#writer.status !== 0 || (wasSent && !this.#head.isRepeatable);
    const hasResponded = attempt.incoming !== undefined || isInvalidResponse;
    if (isReused && !hasResponded) upstream.distrust();
    if (isFinal || (wasSent && !isReused)) this.#logProblem(problem);
    if (isFinal) return this.answer({ status: 502, reason: "The worker failed" });
    this.#abandon();
    // A reused connection may just have been closed as idle, so the worker is not excluded.
    if (isReused) upstream.closeIdle();
    else this.#choice.exclude(upstream, wasSent);
    this.#dispatch(performance.now());
  }

  /**
   * Tells the client that the worker refused its HTTP/2 stream. The proxy cannot retry the request
   * itself, since it does not keep the body.
   */
  #refuse(): void {
    if (!this.#writer.canRefuse) {
      const headers = this.#client.hop ? [REFUSED_STREAM_HEADER, "refused"] : [];
      return this.answer({ status: 503, reason: "The worker refused the request", headers });
    }
    this.#abandon();
    this.#writer.refuse();
  }

  // Files in the place of a worker's response: a static site's, or an *asset*: a static file of
  // another release, which open pages still ask for during a deploy, and which the worker lacks.

  #serveAsset(attempt: Attempt, asset: Asset, { headers }: ResponseHead): void {
    const mayProbe = this.#probe === undefined && this.#head.isRepeatable;
    const probe = mayProbe && corsProbeFor(asset, this.request, headers);
    if (probe) {
      this.#probe = probe;
      this.#abandon();
      return this.#dispatch(performance.now());
    }
    attempt.dropWorker();
    const reply = assetResponse(asset, this.#servedRequest, headers);
    this.#streamFile(attempt, reply, "an asset of another release");
  }

  #serveSite(attempt: Attempt, site: StaticSite): void {
    const reply = site.respond(this.#servedRequest, this.#head.path);
    if ("reason" in reply) return this.answer(reply);
    const { status, headers, body } = reply;
    if (body !== undefined && !Buffer.isBuffer(body)) {
      return this.#streamFile(attempt, reply, "a file");
    }
    this.#relay.writeHead(attempt, status, undefined, headers);
    if (body !== undefined) this.#writer.write(body, undefined);
    this.#end();
  }

  #streamFile(attempt: Attempt, reply: FileResponse, what: string): void {
    attempt.serveFile(reply, this, (error) => {
      this.#logProblem(`Cannot read ${what} (${error.message})`);
      this.answer({ status: 502, reason: "The file cannot be read" });
    });
  }

  // Writing the response.

  /** Responds in the proxy's own name. */
  answer(answer: OwnAnswer): void {
    const { reason, cause } = answer;
    if (answer.isLogged) this.#logProblem(cause === undefined ? reason : `${reason} (${cause})`);
    this.#respond(wholeAnswer(answer));
  }

  /** Responds without a worker. If a response has begun, aborts it, so the client sees it fail. */
  #respond({ status, headers, body }: WholeAnswer): void {
    this.#abandon();
    if (this.#writer.status !== 0) return this.cut();
    this.#choice.countHere();
    const closes = status === 400 || status === 408 || status === 413;
    const fields = [...headers, "Content-Length", `${body.length}`];
    this.#relay.writeHead(undefined, status, undefined, fields, closes);
    this.#writer.writeOwn(body);
    this.#end();
  }

  /** Ends the response, and discards the rest of the request. */
  #end(trailers?: string[]): void {
    this.#discardRequest();
    this.#writer.end(trailers);
  }

  #discardRequest(): void {
    this.request.body.discard();
    this.request.tunnel?.discard();
    this.#context.uploads.release(this);
  }

  // Timeouts, and the end.

  sweep(now: number): void {
    const { limits } = this.#context;
    if (this.#isAwaitingRoute) return this.#route(now);
    if (this.#choice.isWaiting) return this.wake(now);
    if (this.#choice.admission?.isPending) return this.#choice.admission.sweep(now);
    const stalledMs = this.#writer.sweep(now);
    if (stalledMs > limits.sendMs) return this.cut();
    if (this.#isAwaitingBody && now - this.#startedAt > limits.bodyMs) {
      return this.answer(SLOW_BODY);
    }
    if (this.#delaysHandover(now)) return this.cut();
    const attempt = this.#attempt;
    if (attempt === undefined || this.#writer.status === 101 || attempt.hold?.isWaiting) return;
    if (attempt.incoming === undefined || this.#relay.begin(attempt)) {
      this.#sweepAttempt(attempt, now);
    }
  }

  /** Enforces the timeout of the side whose turn it is: for the body or the response's head. */
  #sweepAttempt(attempt: Attempt, now: number): void {
    const { limits } = this.#context;
    const { side, ms } = attempt.sweep(now);
    if (side === "client") {
      // Some servers, such as uWSGI, ignore `Expect` and wait for the body.
      if (ms > limits.continueMs) this.#continue();
      if (!this.#isDuplex && ms > limits.bodyMs) this.answer(SLOW_BODY);
    } else if (this.#writer.status === 0) {
      const timeoutMs = this.#choice.route?.options.responseTimeoutMs ?? RESPONSE_MS;
      const hopMs = HOP_GRACE_MS + (this.#relay.waitingApp === undefined ? 0 : STANDBY_WAIT_MS);
      if (ms <= timeoutMs + (attempt.upstream.peer ? hopMs : 0)) return;
      this.answer({ status: 504, reason: "The worker did not respond in time", isLogged: true });
    }
  }

  /**
   * Whether this is a WebSocket or an event stream of a worker that stops so that its application
   * can move to another member (a *handover*). It would last until the drain timeout, while all
   * other requests wait. Such clients reconnect.
   */
  #delaysHandover(now: number): boolean {
    const { route } = this.#choice;
    if (route === undefined || route.forwarding !== undefined || route.hasWorkers) return false;
    if (this.#port.moveOf(route)?.stage !== "stopping") return false;
    const isSubscription = this.#head.isRepeatable && isEventStream(this.#attempt?.incoming);
    return this.#writer.status === 101 ||
      (isSubscription && now - this.#startedAt > ENDLESS_RESPONSE_MS);
  }

  isServedBy(route: ProxyRoute): boolean {
    if (route.forwarding !== undefined || this.#choice.admission?.isPending) return false;
    return this.#choice.route === route && !this.#choice.isWaiting && !this.#isAwaitingBody;
  }

  cut(): void {
    this.#abandon();
    this.#writer.cut();
  }

  finish(): void {
    if (this.#isFinished) return;
    this.#isFinished = true;
    this.#context.uploads.release(this);
    const now = performance.now();
    this.#abandon();
    this.#writer.close();
    const { status, begunAt, sentBytes } = this.#writer;
    recordRequest(this.#choice, this.#client, this.request, this.#head, {
      status,
      bytes: sentBytes,
      latencyMs: (status === 0 ? now : begunAt) - this.#startedAt,
      ms: now - this.#startedAt,
      upstream: this.#servedBy,
    });
    const { route } = this.#choice;
    if (route !== undefined) this.#client.idleMs = route.options.idleTimeoutMs;
    this.#client.remove(this, now);
  }

  /** Ends the current attempt or wait, if there is one. */
  #abandon(): void {
    this.#choice.stopWaiting();
    this.#choice.admission?.cancel();
    this.#stopAwaitingRoute();
    this.#isAwaitingBody = false;
    this.#attempt?.close();
    this.#attempt = undefined;
  }

  #logProblem(problem: string): void {
    logProblem(this.#choice.route, this.request, this.#head, this.#attempt?.upstream, problem);
  }
}

function isEventStream(response: ResponseHead | undefined): boolean {
  return response?.headers["content-type"]?.startsWith("text/event-stream") === true;
}
