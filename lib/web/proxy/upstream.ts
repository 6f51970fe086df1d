import type { ClientRequest } from "node:http";
import { Socket } from "node:net";
import { REUSE_MS } from "../limits.ts";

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

/**
 * A connection to a worker. It is also the `agent` of its requests: `http.Agent` hides whether a
 * failed request had been sent, may repeat it by itself, and costs more CPU time.
 */
export class UpstreamConnection {
  readonly keepAlive = true;
  readonly protocol = "http:";
  readonly socket: Socket;
  /** When its last request began. The worker's idle timer cannot have started earlier. */
  usedAt = 0;

  constructor(port: number, idle: UpstreamConnection[]) {
    this.socket = new WorkerSocket().connect(port, "127.0.0.1").setNoDelay(true);
    // Otherwise `flushHeaders` would encode header bytes above 127 as UTF-8.
    this.socket.setDefaultEncoding("latin1");
    // A request reports its own errors, and an idle connection is simply not reused.
    this.socket.on("error", () => {});
    this.socket.on("free", () => idle.push(this));
  }

  addRequest(request: ClientRequest): void {
    request.onSocket(this.socket);
  }

  isReusable(now: number): boolean {
    return now - this.usedAt < REUSE_MS && this.socket.writable && !this.socket.readableEnded;
  }
}

/** One worker: its idle connections, and its requests in flight. */
export class Upstream {
  readonly port: number;
  inFlight = 0;
  readonly #idle: UpstreamConnection[] = [];
  readonly #drained: (() => void)[] = [];

  constructor(port: number) {
    this.port = port;
  }

  /** The most recently used connection, if it is safe to use. */
  takeIdle(now: number): UpstreamConnection | undefined {
    for (let each = this.#idle.pop(); each !== undefined; each = this.#idle.pop()) {
      if (each.isReusable(now)) return each;
      each.socket.destroy();
    }
    return undefined;
  }

  connect(): UpstreamConnection {
    return new UpstreamConnection(this.port, this.#idle);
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
    for (const each of this.#idle.splice(0)) {
      if (each.isReusable(now)) this.#idle.push(each);
      else each.socket.destroy();
    }
  }
}
