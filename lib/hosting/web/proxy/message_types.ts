/**
 * The client's and the worker's side of a proxied request, in HTTP/1 and HTTP/2 alike.
 * Strings have one character for each byte. Lists of fields alternate names and values.
 */
import type { Socket } from "node:net";
import type { BodyBuffer } from "./body_buffer.ts";

/** Header values by lower-case name. */
export type HeaderMap = Record<string, string | undefined>;

/** A client's request. An HTTP/2 stream has the form of the HTTP/1.1 request that it stands for. */
export interface ProxyRequest {
  readonly method: string;
  readonly url: string;
  readonly httpVersion: string;
  readonly headers: HeaderMap;
  readonly rawHeaders: readonly string[];
  readonly body: BodyBuffer;
  /** Set for an upgrade, such as a WebSocket: the bytes that follow the body on the connection. */
  readonly tunnel: BodyBuffer | undefined;
}

/** Writes the response to a client's request. */
export interface ProxyResponse {
  /** Whether it waits behind other HTTP/2 streams, in which case only the connection times out. */
  readonly isQueued: boolean;
  /** Sends an informational response. */
  inform(status: number, headers: readonly string[]): void;
  /** Throws if the head is invalid. `isLast` ends an HTTP/1 connection after this response. */
  writeHead(status: number, reason: string | undefined, headers: string[], isLast: boolean): void;
  /** After `false`, the caller should wait for `InFlight.onClientDrained`. */
  write(bytes: Uint8Array): boolean;
  end(trailers?: string[]): void;
  /** Breaks it off, so that the client sees it fail. */
  cut(): void;
  /** HTTP/2 only: resets the stream with REFUSED_STREAM, so that the client may safely retry. */
  refuse?(): void;
}

/** The head of a worker's response. */
export interface ResponseHead {
  readonly status: number;
  readonly reason: string | undefined;
  readonly headers: HeaderMap;
  readonly rawHeaders: readonly string[];
}

/** Where a response's body comes from. None of these methods calls its listener synchronously. */
export interface BodySource {
  pause(): void;
  resume(): void;
  /** Cancels it. Its listener hears nothing more. */
  destroy(): void;
}

/** `refused`: the worker has not processed the request (RFC 9113, 8.7). */
export type WorkerFailure = "lost" | "invalid" | "refused";

/** Gets a worker's response. `onEnd` or `onFailure` is the last call. */
export interface ResponseListener {
  onInformation(head: ResponseHead): void;
  /** After a 101, the body is the worker's direction of the tunnel. */
  onResponse(head: ResponseHead): void;
  onBody(bytes: Uint8Array): void;
  /** The connection has returned to its pool, or has closed. */
  onEnd(trailers: string[]): void;
  onFailure(failure: WorkerFailure, reason: string): void;
  /** The worker has room for more of the request's body. */
  onWorkerDrained(): void;
}

/** A connection to a worker, which carries one request at a time. */
export interface WorkerConnection extends BodySource {
  readonly socket: Socket;
  /** When its last request began. The worker's idle timer cannot have started earlier. */
  usedAt: number;
  /**
   * Begins a request with the headers of HTTP/1.1, or throws if they are invalid. The head may be
   * held back until one of the next three methods is called.
   */
  request(method: string, path: string, headers: string[], listener: ResponseListener): void;
  flushHead(): void;
  /** After `false`, the caller should wait for `onWorkerDrained`. */
  write(bytes: Uint8Array): boolean;
  /** Ends the request. After a 101, further writes go into the tunnel, until a second `end`. */
  end(): void;
  isReusable(now: number): boolean;
}

/** What a connection needs from its worker's `Upstream`. */
export interface ConnectionPool {
  readonly reuseMs: number;
  /** Set if the worker is another member. */
  readonly peer: object | undefined;
  keep(connection: WorkerConnection): void;
  /** Reports that the worker has dropped an idle connection without notice. */
  distrust(): void;
}
