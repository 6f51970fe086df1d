import { Socket } from "node:net";
import { REUSE_MS, TRUSTED_RESPONSES } from "../limits.ts";
import type { Peer } from "../peers/mod.ts";
import type { RequestHead } from "./headers.ts";
import { Http1WorkerConnection } from "./http1_upstream.ts";
import type { ConnectionPool, HeaderMap, WorkerConnection } from "./message_types.ts";

/** A connection that is being opened. */
export interface Dial {
  /** Cancels it. Neither of its callbacks is called afterwards. */
  destroy(): void;
}

/**
 * One worker: its idle connections, and its requests in flight.
 *
 * A server may close an idle connection at any time (RFC 9112, 9.5), and nothing then shows whether
 * it has executed a request that was on its way. uWSGI does so after every response, and gunicorn
 * when it recycles a process. So a request that cannot be repeated gets a new connection, unless
 * the worker's earlier responses suggest that it keeps them open.
 */
export class Upstream implements ConnectionPool {
  readonly port: number;
  /** Set if it is another member instead. */
  readonly peer: Peer | undefined;
  /** How long after the start of a request its connection may be reused. */
  readonly reuseMs: number = REUSE_MS;
  inFlight = 0;
  readonly #idle: WorkerConnection[] = [];
  readonly #drained: (() => void)[] = [];
  /** Responses since the last `Connection: close`. Many suggest that it keeps connections open. */
  #keptAlive = 0;
  /** Whether its last response said how long it keeps the connection. */
  #hasPromised = false;
  #isDistrusted = false;

  constructor(port: number) {
    this.port = port;
  }

  /** Its open connections. */
  get connections(): number {
    return this.inFlight + this.#idle.length;
  }

  /** Notes from a response's headers whether the worker keeps its connections open. */
  responded({ connection, "keep-alive": promise }: HeaderMap): void {
    const isClosing = connection !== undefined && /close/i.test(connection);
    this.#keptAlive = isClosing ? 0 : this.#keptAlive + 1;
    this.#hasPromised = promise !== undefined;
  }

  /** Records that it has dropped a connection without notice. */
  distrust(): void {
    this.#isDistrusted = true;
  }

  /** Adds a connection to the idle ones. */
  keep(connection: WorkerConnection): void {
    this.#idle.push(connection);
  }

  /** The most recently used connection, if it is safe to use. */
  takeIdle(
    now: number,
    { isRepeatable }: Pick<RequestHead, "isRepeatable">,
  ): WorkerConnection | undefined {
    const needed = this.#hasPromised ? 1 : TRUSTED_RESPONSES;
    if (!isRepeatable && (this.#isDistrusted || this.#keptAlive < needed)) {
      // The new connection takes this one's place, so that the pool does not grow.
      this.#idle.shift()?.destroy();
      return undefined;
    }
    return this.popIdle(now);
  }

  protected popIdle(now: number): WorkerConnection | undefined {
    for (let each = this.#idle.pop(); each !== undefined; each = this.#idle.pop()) {
      if (each.isReusable(now)) return each;
      each.destroy();
    }
    return undefined;
  }

  /** Opens a connection. */
  connect(
    connected: (connection: WorkerConnection) => void,
    failed: (error: Error) => void,
  ): Dial {
    const socket = new Socket().connect(this.port, "127.0.0.1").setNoDelay(true);
    socket.once("error", failed).once("connect", () => {
      socket.off("error", failed);
      if (!socket.destroyed) connected(this.connectionOn(socket));
    });
    return { destroy: () => socket.off("error", failed).on("error", () => {}).destroy() };
  }

  protected connectionOn(socket: Socket): WorkerConnection {
    return new Http1WorkerConnection(socket, this);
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
      else each.destroy();
    }
  }
}
