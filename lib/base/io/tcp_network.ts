import {
  type Address,
  type Clock,
  ClusterError,
  type DialHandler,
  type Link,
  type LinkFailure,
  type Listener,
  type LookupResult,
  messageOf,
  type Millis,
  type Network,
  type NodeId,
  type Standing,
  type Timer,
  type Traffic,
} from "../core/mod.ts";
import { errorMessage } from "../wire/mod.ts";
import { isOutOfFiles } from "./accept_loop.ts";
import { missingNetFlag } from "./net_access.ts";
import { ReadScheduler } from "./read_scheduler.ts";
import { SelfPipe } from "./loop_yielder.ts";
import { SystemClock } from "./clock_and_entropy.ts";
import { TCP_LIMITS, type TcpLimits } from "./tcp_limits.ts";
import type { Securing, TcpConnection } from "./securing.ts";
import { TcpLink } from "./tcp_link.ts";
import { IS_DENO } from "./runtime.ts";
import { type Sockets, SYSTEM_SOCKETS } from "./sockets.ts";

/** Milliseconds between checks for stalled writes and idle buffers. All links share the timer. */
const SWEEP_MS = 1_000;
/** Milliseconds after which an abandoned connection attempt is aborted. */
const LATE_CONNECT_MS = 2_000;

/** The optional dependencies of a `TcpNetwork`. */
export interface TcpOptions {
  /** Secures every connection. Default: no TLS. */
  readonly securing?: Securing | undefined;
  /** The credential that a client sends to members, over TLS only. */
  readonly token?: string | undefined;
  /** The clock for dial timeouts. Default: a new system clock. */
  readonly clock?: Pick<Clock, "setTimer">;
  /** Default: those of this runtime. */
  readonly sockets?: Sockets;
}

/** Links over TCP. */
export class TcpNetwork implements Network {
  readonly token?: string;
  statusPage?: string;
  readonly #limits: TcpLimits;
  readonly #links = new Set<TcpLink>();
  /** Links that began unauthenticated, oldest first. */
  readonly #strangers = new Set<TcpLink>();
  /** Opened when a link floods, and closed with the last link. */
  readonly #pipe = IS_DENO ? new SelfPipe() : undefined;
  readonly #scheduler = new ReadScheduler(this.#pipe);
  readonly #securing: Securing | undefined;
  readonly #clock: Pick<Clock, "setTimer">;
  readonly #sockets: Sockets;
  /** The totals of closed links. */
  #past = { receivedBytes: 0, sentBytes: 0 };
  #sweepTimer: ReturnType<typeof setInterval> | undefined;

  /** `limits` overrides {@linkcode TCP_LIMITS}. */
  constructor(limits: Partial<TcpLimits> = {}, options: TcpOptions = {}) {
    const { securing, token, clock = new SystemClock() } = options;
    if (token !== undefined) this.token = token;
    this.#limits = { ...TCP_LIMITS, ...limits };
    this.#securing = securing;
    this.#clock = clock;
    this.#sockets = options.sockets ?? SYSTEM_SOCKETS;
  }

  /** TLS handshake counts by outcome; absent without TLS. */
  get handshakes(): Network["handshakes"] {
    return this.#securing?.handshakes;
  }

  traffic(): Traffic {
    const sum = { ...this.#past, queuedBytes: 0 };
    for (const { traffic: { receivedBytes, sentBytes, queuedBytes } } of this.#links) {
      sum.receivedBytes += receivedBytes;
      sum.sentBytes += sentBytes;
      sum.queuedBytes += queuedBytes;
    }
    return sum;
  }

  listen(
    address: Address,
    accept: (link: Link) => void,
    outOfFiles: () => void = () => {},
  ): Listener {
    const closed = new AbortController();
    const securing = this.#securing;
    const accepted = securing === undefined
      ? (conn: TcpConnection) => this.#accepted(accept, conn)
      : (conn: TcpConnection) =>
        securing.accept(
          conn,
          ({ connection, standing }) => this.#accepted(accept, connection, standing),
          closed.signal,
        );
    const listener = this.#sockets.listen(address, { accepted, outOfFiles, closed: closed.signal });
    return {
      address: listener.address,
      close: () => {
        listener.close();
        closed.abort();
      },
    };
  }

  /** Uses the system's resolver, so that the hosts file and search domains apply. */
  lookup({ host, port }: Address, done: (result: LookupResult) => void): void {
    // `--allow-net=NAME:PORT` permits dialling the name, but neither a lookup nor its addresses.
    if (missingNetFlag({ host, port: 0 }) !== undefined) return queueMicrotask(() => done([host]));
    const mayDial = (each: string) => missingNetFlag({ host: each, port }) === undefined;
    import("node:dns/promises").then(({ lookup }) => lookup(host, { all: true })).then(
      (found) => {
        const hosts = found.map(({ address }) => address);
        done(hosts.every(mayDial) ? hosts : [host]);
      },
      ({ code }) => done(code === "ENOTFOUND" || code === "ENODATA" ? "unknown" : "failed"),
    );
  }

  dial(address: Address, timeout: Millis, handler: DialHandler, expected?: NodeId): Timer {
    const flag = missingNetFlag(address);
    if (flag !== undefined) return refuseToDial(flag, handler);
    const abort = new AbortController();
    let isOver = false;
    let giveUpSecuring: (() => void) | undefined;
    // Fail the caller at once, but give the attempt time to finish and be closed.
    const giveUp = () => {
      isOver = true;
      timer.cancel();
      if (giveUpSecuring !== undefined) return giveUpSecuring();
      timer = this.#clock.setTimer(LATE_CONNECT_MS, () => abort.abort());
    };
    let timer = this.#clock.setTimer(timeout, () => {
      giveUp();
      handler.failed({ kind: "timeout", message: `no answer within ${timeout} ms` });
    });
    this.#sockets.connect(address, abort.signal).then(
      (conn) => {
        if (isOver) {
          timer.cancel();
          return conn.close();
        }
        const connected = (connection: TcpConnection, standing?: Standing | ClusterError) => {
          timer.cancel();
          isOver = true;
          handler.connected(this.#own(connection, standing));
        };
        if (this.#securing === undefined) return connected(conn);
        handler.accepted?.();
        giveUpSecuring = this.#securing.dial(conn, expected, {
          secured: ({ connection, standing }) => connected(connection, standing),
          failed: (failure) => {
            timer.cancel();
            isOver = true;
            handler.failed(failure);
          },
        });
      },
      (error) => {
        timer.cancel();
        if (isOver) return;
        isOver = true;
        handler.failed(dialFailure(error));
      },
    );
    return {
      cancel: () => {
        if (!isOver) giveUp();
      },
    };
  }

  #accepted(
    accept: (link: Link) => void,
    conn: TcpConnection,
    standing?: Standing | ClusterError,
  ): void {
    const link = this.#own(conn, standing);
    if (link.isStranger) this.#makeRoomFor(link);
    if (this.#links.size <= this.#limits.connections) return accept(link);
    link.attach({ message: () => {}, closed: () => {} });
    const reason =
      `This node already has ${this.#limits.connections} connections; try another member`;
    link.send(errorMessage(new ClusterError("OVERLOADED", reason)));
    link.close();
  }

  /** Closes the oldest unauthenticated link if there are too many. */
  #makeRoomFor(stranger: TcpLink): void {
    this.#strangers.add(stranger);
    for (const oldest of this.#strangers) {
      if (this.#strangers.size <= this.#limits.strangers) return;
      this.#strangers.delete(oldest);
      // It may have authenticated with a token since.
      if (oldest.isStranger) {
        oldest.abort({ kind: "local", message: "making room for new connections" });
      }
    }
  }

  #own(conn: TcpConnection, standing?: Standing | ClusterError): TcpLink {
    const ended = (link: TcpLink) => this.#disown(link);
    const link = new TcpLink(conn, ended, this.#limits, this.#scheduler, standing);
    link.statusPage = this.statusPage;
    this.#links.add(link);
    const sweepMs = Math.min(SWEEP_MS, this.#limits.writeStallMs);
    this.#sweepTimer ??= setInterval(() => this.#sweep(), sweepMs);
    return link;
  }

  #disown(link: TcpLink): void {
    this.#links.delete(link);
    this.#strangers.delete(link);
    this.#past.receivedBytes += link.traffic.receivedBytes;
    this.#past.sentBytes += link.traffic.sentBytes;
    if (this.#links.size > 0) return;
    clearInterval(this.#sweepTimer);
    this.#sweepTimer = undefined;
    this.#pipe?.close();
  }

  #sweep(): void {
    const now = performance.now();
    const { writeStallMs } = this.#limits;
    for (const link of this.#links) {
      link.rest();
      if (link.stalledMs(now) > writeStallMs) {
        link.abort({
          kind: "timeout",
          message: `The other side did not read for ${writeStallMs} ms`,
        });
      }
    }
  }
}

/** Fails asynchronously, like any other dial. */
function refuseToDial(flag: string, handler: DialHandler): Timer {
  let isCancelled = false;
  queueMicrotask(() => {
    if (isCancelled) return;
    handler.failed({ kind: "unpermitted", message: `not permitted: start with ${flag}` });
  });
  return { cancel: () => isCancelled = true };
}

function dialFailure(error: unknown): LinkFailure {
  const { code, syscall } = error as { code?: string; syscall?: string };
  if (IS_DENO ? error instanceof Deno.errors.ConnectionRefused : code === "ECONNREFUSED") {
    return { kind: "refused", message: "connection refused: nothing listens there" };
  }
  if (IS_DENO ? error instanceof Deno.errors.ConnectionReset : code === "ECONNRESET") {
    return { kind: "reset", message: "the connection was reset" };
  }
  if (isOutOfFiles(error)) {
    return { kind: "unreachable", message: "this process has too many open files" };
  }
  // On Deno only a failed name lookup has an error without the system's code.
  const isNameUnknown = code === undefined || syscall === "getaddrinfo";
  return { kind: "unreachable", message: messageOf(error), isNameUnknown };
}
