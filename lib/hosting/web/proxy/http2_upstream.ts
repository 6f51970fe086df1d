import type { Buffer } from "node:buffer";
import { EventEmitter } from "node:events";
import type { ClientRequest, IncomingHttpHeaders, OutgoingHttpHeaders } from "node:http";
import { type ClientHttp2Session, type ClientHttp2Stream, constants } from "node:http2";
import { connect, type Socket } from "node:net";
import { Readable } from "node:stream";
import { onEndStream, workerSession } from "../http2/mod.ts";
import { REUSE_MS } from "../limits.ts";
import { HOP_BY_HOP } from "./headers.ts";
import { Upstream, type WorkerConnection } from "./upstream.ts";

/** The worker has refused a stream, and so has not processed it (RFC 9113, 8.7). */
export class RefusedStream extends Error {}

/**
 * A worker that speaks HTTP/2 without TLS. Each request in flight has its own connection, as in
 * nginx, so neither a slow client nor the worker's limit on streams holds up another.
 */
export class Http2Upstream extends Upstream {
  /** Such a server announces with GOAWAY that it closes a connection. */
  override takeIdle(now: number): WorkerConnection | undefined {
    return this.popIdle(now);
  }

  override connect(
    connected: (connection: WorkerConnection) => void,
    failed: (error: Error) => void,
  ): Socket {
    const socket = connect(this.port, "127.0.0.1").setNoDelay(true);
    return socket.once("error", failed).once("connect", () => {
      socket.off("error", failed);
      if (!socket.destroyed) connected(new Http2WorkerConnection(socket, this.idle));
    });
  }
}

class Http2WorkerConnection implements WorkerConnection {
  readonly socket: Socket;
  usedAt: number = performance.now();
  readonly #session: ClientHttp2Session;
  readonly #idle: WorkerConnection[];

  constructor(socket: Socket, idle: WorkerConnection[]) {
    this.socket = socket;
    this.#idle = idle;
    this.#session = workerSession(socket);
  }

  request(method: string, path: string, headers: string[]): ClientRequest {
    const fields = [":method", method, ":scheme", "http", ":path", path, "te", "trailers"];
    let hasBody = false;
    for (let at = 0; at < headers.length; at += 2) {
      const name = (headers[at] as string).toLowerCase();
      const value = headers[at + 1] as string;
      hasBody ||= name === "transfer-encoding" || (name === "content-length" && Number(value) > 0);
      if (name === "host") fields.unshift(":authority", value);
      else if (!HOP_BY_HOP.has(name) && name !== "http2-settings") fields.push(name, value);
    }
    const stream = this.#session.request(fields as unknown as OutgoingHttpHeaders, {
      endStream: !hasBody,
    });
    const release = () => void this.#idle.push(this);
    return new Http2WorkerRequest(stream, this.socket, release) as unknown as ClientRequest;
  }

  isReusable(now: number): boolean {
    const { closed, destroyed } = this.#session;
    return now - this.usedAt < REUSE_MS && this.socket.writable && !closed && !destroyed;
  }
}

/** The part of `ClientRequest` that the proxy uses, for an HTTP/2 stream. */
class Http2WorkerRequest extends EventEmitter {
  writableEnded = false;
  readonly #stream: ClientHttp2Stream;
  readonly #socket: Socket;
  #hasResponded = false;
  /** Whether the worker has sent END_STREAM. */
  #hasEnded = false;

  /** `release` is called once the whole response has been read. */
  constructor(stream: ClientHttp2Stream, socket: Socket, release: () => void) {
    super();
    this.#stream = stream;
    this.#socket = socket;
    onEndStream(stream, () => this.#hasEnded = true);
    stream.on("error", (error) => this.#fail(error));
    stream.on("continue", () => this.emit("continue"));
    stream.on("close", () => this.#hasResponded || this.#fail());
    stream.on("response", (fields: IncomingHttpHeaders, flags: number, raw: string[]) => {
      this.#hasResponded = true;
      const isEmpty = (flags & constants.NGHTTP2_FLAG_END_STREAM) !== 0;
      this.emit("response", this.#responseOf(fields, raw, isEmpty).on("end", release));
    });
  }

  /** The session has sent them. */
  flushHeaders(): void {}

  /** The session writes whatever the worker's window allows, so the socket has a say too. */
  write(chunk: Buffer): boolean {
    // A worker may finish its response and read no further.
    if (!this.#stream.writable) return true;
    this.#stream.write(chunk);
    return this.#hasRoom();
  }

  end(): void {
    this.writableEnded = true;
    if (this.#stream.writable) this.#stream.end();
  }

  #hasRoom(): boolean {
    const full = [this.#stream, this.#socket].find((each) => each.writableNeedDrain);
    (full as EventEmitter | undefined)?.once("drain", () => this.#hasRoom() && this.emit("drain"));
    return full === undefined;
  }

  #fail(error = new Error(`it reset the stream with code ${this.#stream.rstCode}`)): void {
    const isRefused = !this.#hasResponded &&
      this.#stream.rstCode === constants.NGHTTP2_REFUSED_STREAM;
    this.emit("error", isRefused ? new RefusedStream(error.message) : error);
  }

  /**
   * Wraps the stream as an HTTP/1 response. `rawHeaders` comes from `raw`, without its leading
   * `:status`, because the parsed headers merge repeated fields.
   */
  #responseOf(
    { ":status": status, ...headers }: IncomingHttpHeaders,
    raw: string[],
    isEmpty: boolean,
  ): Readable {
    const stream = this.#stream;
    // HTTP/1.1 has trailers only without a length. See `Http2Response` for the other case.
    if (headers.trailer || headers["content-type"]?.startsWith("application/grpc")) {
      if (isEmpty) headers["content-length"] = "0";
      else delete headers["content-length"];
    }
    const response = Object.assign(new Readable({ read: () => stream.resume() }), {
      statusCode: Number(status),
      headers,
      rawHeaders: raw.slice(2),
      complete: false,
      rawTrailers: [] as string[],
    });
    stream.on("trailers", (_fields, _flags, raw?: string[]) => response.rawTrailers = raw ?? []);
    // What a worker sent before it closed is at most a window, and must outlast the session.
    const socket = this.#socket;
    const rescue = () => stream.resume();
    socket.once("close", rescue);
    stream.on("close", () => socket.off("close", rescue));
    stream.on("data", (chunk) => response.push(chunk) || socket.destroyed || stream.pause());
    const hasBody = stream.sentHeaders[":method"] !== "HEAD" &&
      ![204, 304].includes(Number(status));
    let missing = hasBody ? Number(headers["content-length"] ?? 0) : 0;
    stream.on("data", (chunk) => missing -= chunk.length);
    stream.on("end", () => {
      const isDelimited = this.#hasEnded || !hasBody || headers["content-length"] !== undefined;
      if (missing > 0 || !isDelimited) return this.#fail();
      response.complete = true;
      response.push(null);
    });
    stream.on("close", () => response.complete || this.#fail());
    return response;
  }
}
