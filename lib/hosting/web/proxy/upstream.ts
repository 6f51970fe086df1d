import {
  type Agent,
  type ClientRequest,
  type IncomingHttpHeaders,
  request as httpRequest,
} from "node:http";
import { Socket } from "node:net";
import { RESPONSE_HEADER_BYTES, REUSE_MS, TRUSTED_RESPONSES } from "../limits.ts";
import type { Peer } from "../peers/mod.ts";
import type { RequestHead } from "./headers.ts";

/**
 * A worker may respond, as with a 413, and close before it has read the body. A failed write would
 * destroy the socket with that response unread, so failures are left for the reading side to find.
 */
class WorkerSocket extends Socket {
  override _write(chunk: unknown, encoding: BufferEncoding, done: () => void): void {
    super._write(chunk, encoding, () => done());
  }

  override _writev(chunks: { chunk: unknown; encoding: BufferEncoding }[], done: () => void): void {
    super._writev?.(chunks, () => done());
  }
}

/** A connection that carries one request at a time. Destroying its socket cancels that. */
export interface WorkerConnection {
  readonly socket: Socket;
  usedAt: number;
  /** `headers` are those of HTTP/1.1, as alternating names and values. Throws if one is invalid. */
  request(method: string, path: string, headers: string[]): ClientRequest;
  isReusable(now: number): boolean;
}

/**
 * An HTTP/1.1 connection. It is also the `agent` of its requests: `http.Agent` hides whether a
 * failed request had been sent, may repeat it by itself, and costs more CPU time.
 */
export class UpstreamConnection implements WorkerConnection {
  readonly keepAlive = true;
  readonly protocol = "http:";
  readonly socket: Socket;
  /** When its last request began. The worker's idle timer cannot have started earlier. */
  usedAt: number = performance.now();
  readonly #reuseMs: number;
  #isIdle = false;

  constructor(upstream: Upstream, idle: WorkerConnection[], socket: Socket) {
    this.socket = socket;
    this.#reuseMs = upstream.reuseMs;
    // Otherwise `flushHeaders` would encode header bytes above 127 as UTF-8.
    this.socket.setDefaultEncoding("latin1");
    // A request handles its own events. Bytes without a request are no response (RFC 9112, 9.2).
    const lost = () => {
      if (!this.#isIdle) return;
      if (performance.now() - this.usedAt < REUSE_MS) upstream.distrust();
      this.socket.destroy();
    };
    this.socket.on("error", lost).on("end", lost).on("data", lost);
    this.socket.on("free", () => {
      this.#isIdle = true;
      if (this.socket.readableEnded) lost();
      else idle.push(this);
    });
  }

  request(method: string, path: string, headers: string[]): ClientRequest {
    const agent = this as unknown as Agent;
    return httpRequest({ agent, method, path, headers, maxHeaderSize: RESPONSE_HEADER_BYTES });
  }

  addRequest(request: ClientRequest): void {
    this.#isIdle = false;
    request.onSocket(this.socket);
  }

  isReusable(now: number): boolean {
    return now - this.usedAt < this.#reuseMs && this.socket.writable && !this.socket.readableEnded;
  }
}

/**
 * One worker: its idle connections, and its requests in flight.
 *
 * A server may close an idle connection at any time (RFC 9112, 9.5), and nothing then shows whether
 * it has executed a request that was on its way. uWSGI does so after every response, and gunicorn
 * when it recycles a process. So a request that cannot be repeated gets a new connection, unless
 * the worker's record says that it keeps them open.
 */
export class Upstream {
  readonly port: number;
  /** Set if it is another member instead. */
  readonly peer: Peer | undefined;
  /** How long after the start of a request its connection may be reused. */
  readonly reuseMs: number = REUSE_MS;
  inFlight = 0;
  protected readonly idle: WorkerConnection[] = [];
  readonly #drained: (() => void)[] = [];
  /** Responses since the last one with `Connection: close`, which may announce a recycling. */
  #keptAlive = 0;
  /** Whether its last response said how long it keeps the connection. */
  #hasPromised = false;
  #isDistrusted = false;

  constructor(port: number) {
    this.port = port;
  }

  /** Its open connections. */
  get connections(): number {
    return this.inFlight + this.idle.length;
  }

  /** Adds a response to its record. */
  responded({ connection, "keep-alive": promise }: IncomingHttpHeaders): void {
    const isClosing = connection !== undefined && /close/i.test(connection);
    this.#keptAlive = isClosing ? 0 : this.#keptAlive + 1;
    this.#hasPromised = promise !== undefined;
  }

  /** Records that it has dropped a connection without notice. */
  distrust(): void {
    this.#isDistrusted = true;
  }

  /** The most recently used connection, if it is safe to use. */
  takeIdle(
    now: number,
    { isRepeatable }: Pick<RequestHead, "isRepeatable">,
  ): WorkerConnection | undefined {
    const needed = this.#hasPromised ? 1 : TRUSTED_RESPONSES;
    if (!isRepeatable && (this.#isDistrusted || this.#keptAlive < needed)) {
      // The new connection takes this one's place, so that the pool does not grow.
      this.idle.shift()?.socket.destroy();
      return undefined;
    }
    return this.popIdle(now);
  }

  protected popIdle(now: number): WorkerConnection | undefined {
    for (let each = this.idle.pop(); each !== undefined; each = this.idle.pop()) {
      if (each.isReusable(now)) return each;
      each.socket.destroy();
    }
    return undefined;
  }

  /** Opens a connection. Destroying the result cancels that. */
  connect(
    connected: (connection: WorkerConnection) => void,
    failed: (error: Error) => void,
  ): Socket {
    const socket = new WorkerSocket().connect(this.port, "127.0.0.1").setNoDelay(true);
    const connection = new UpstreamConnection(this, this.idle, socket);
    return socket.once("error", failed).once("connect", () => {
      socket.off("error", failed);
      if (!socket.destroyed) connected(connection);
    });
  }

  /** Counts a request as finished. */
  release(): void {
    if (--this.inFlight > 0 || this.#drained.length === 0) return;
    for (const resolve of this.#drained.splice(0)) resolve();
  }

  /** Resolves when no request is in flight. */
  async drained(): Promise<void> {
    if (this.inFlight > 0) await new Promise<void>((resolve) => this.#drained.push(resolve));
  }

  /** Closes the idle connections that cannot be reused at `now`; by default, all. */
  closeIdle(now = Infinity): void {
    for (const each of this.idle.splice(0)) {
      if (each.isReusable(now)) this.idle.push(each);
      else each.socket.destroy();
    }
  }
}
