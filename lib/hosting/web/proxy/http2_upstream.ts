import type { Socket } from "node:net";
import { ERROR_CODES, type Http2Event } from "../http2/mod.ts";
import { type Http2Listener, Http2Transport } from "../transport/mod.ts";
import { BodyBuffer } from "./body_buffer.ts";
import { headerMap, HOP_BY_HOP } from "./headers.ts";
import type {
  ConnectionPool,
  ResponseHead,
  ResponseListener,
  WorkerConnection,
  WorkerFailure,
} from "./message_types.ts";
import { Upstream } from "./upstream.ts";

/**
 * A worker that speaks HTTP/2 without TLS. Each request in flight has its own connection, as in
 * nginx, so neither a slow client nor the worker's limit on streams holds up another.
 */
export class Http2Upstream extends Upstream {
  /** Any request may reuse a connection: an HTTP/2 server sends GOAWAY before it closes one. */
  override takeIdle(now: number): WorkerConnection | undefined {
    return this.popIdle(now);
  }

  protected override connectionOn(socket: Socket): WorkerConnection {
    return new Http2WorkerConnection(socket, this);
  }
}

/** The request in flight on a connection. */
interface Call {
  readonly stream: number;
  readonly listener: ResponseListener;
  /** The response's body. It holds at most a window, and may outlast the socket. */
  readonly body: BodyBuffer;
  readonly isHead: boolean;
  /** What remains of the response's length, if that is known. */
  missingBytes: number;
  trailers: string[];
  hasResponded: boolean;
  isRequestEnded: boolean;
  isPaused: boolean;
  isClosed: boolean;
}

class Http2WorkerConnection implements WorkerConnection, Http2Listener {
  readonly socket: Socket;
  usedAt: number = performance.now();
  readonly #pool: ConnectionPool;
  readonly #transport: Http2Transport;
  #call: Call | undefined;

  constructor(socket: Socket, pool: ConnectionPool) {
    this.socket = socket;
    this.#pool = pool;
    this.#transport = new Http2Transport(socket, "client", this);
    this.#transport.channel.ignoresWriteErrors = true;
    socket.on("error", (error) => this.#fail("lost", error.message));
    socket.on("close", () => this.#fail("lost", "it closed the connection"));
  }

  request(method: string, path: string, headers: string[], listener: ResponseListener): void {
    const transport = this.#transport;
    const fields = [":method", method, ":scheme", "http", ":path", path, "te", "trailers"];
    let hasBody = false;
    for (let at = 0; at < headers.length; at += 2) {
      const name = (headers[at] as string).toLowerCase();
      const value = headers[at + 1] as string;
      hasBody ||= name === "transfer-encoding" || (name === "content-length" && Number(value) > 0);
      if (name === "host") fields.unshift(":authority", value);
      else if (!HOP_BY_HOP.has(name) && name !== "http2-settings") fields.push(name, value);
    }
    const stream = transport.machine.request(fields, !hasBody);
    transport.schedule();
    const body = new BodyBuffer((bytes) => {
      transport.machine.consumed(stream, bytes);
      transport.schedule();
    });
    this.#call = {
      stream,
      listener,
      body,
      isHead: method === "HEAD",
      missingBytes: Infinity,
      trailers: [],
      hasResponded: false,
      isRequestEnded: !hasBody,
      isPaused: false,
      isClosed: false,
    };
  }

  /** Does nothing, because `request` has already sent the head. */
  flushHead(): void {}

  write(bytes: Uint8Array): boolean {
    // A worker may finish its response and read no further.
    if (this.#call === undefined || this.#call.isClosed) return true;
    this.#transport.schedule();
    return this.#transport.machine.sendData(this.#call.stream, bytes);
  }

  end(): void {
    if (this.#call === undefined || this.#call.isRequestEnded) return;
    this.#call.isRequestEnded = true;
    this.#transport.machine.end(this.#call.stream);
    this.#transport.schedule();
  }

  pause(): void {
    if (this.#call !== undefined) this.#call.isPaused = true;
  }

  resume(): void {
    if (this.#call === undefined) return;
    this.#call.isPaused = false;
    queueMicrotask(() => this.#deliver());
  }

  destroy(): void {
    this.#call = undefined;
    this.socket.destroy();
  }

  isReusable(now: number): boolean {
    const { channel, machine } = this.#transport;
    return now - this.usedAt < this.#pool.reuseMs && channel.isOpen && machine.canRequest;
  }

  onEvents(events: readonly Http2Event[]): void {
    for (const event of events) {
      if (event.stream === this.#call?.stream) this.#handle(event, this.#call);
    }
    this.#deliver();
  }

  onFinished(): void {
    this.socket.destroy();
  }

  #handle(event: Http2Event, call: Call): void {
    switch (event.type) {
      case "head": {
        const head = responseHead(event.fields, event.isEnd);
        if (head.status < 200) return call.listener.onInformation(head);
        call.hasResponded = true;
        const hasNoBody = call.isHead || head.status === 204 || head.status === 304;
        call.missingBytes = hasNoBody ? 0 : Number(head.headers["content-length"] ?? Infinity);
        if (event.isEnd) call.body.end();
        return call.listener.onResponse(head);
      }
      case "data":
        call.missingBytes -= event.bytes.length;
        call.body.push(event.bytes);
        return this.#deliver();
      case "end":
        call.trailers = event.trailers;
        return call.body.end();
      case "writable":
        return call.listener.onWorkerDrained();
      case "oversized":
        return this.#fail("invalid", "its headers are too large");
      case "malformed":
        return this.#fail("invalid", event.reason);
      case "closed": {
        call.isClosed = true;
        // The length shows that the response is whole, even without END_STREAM.
        if (event.resetCode === ERROR_CODES.noError && call.missingBytes === 0) call.body.end();
        if (call.body.isComplete) return call.listener.onWorkerDrained();
        const isRefused = !call.hasResponded && event.resetCode === ERROR_CODES.refusedStream;
        const reason = `its stream was reset with code ${event.resetCode}`;
        return this.#fail(isRefused ? "refused" : "lost", reason);
      }
    }
  }

  /** Passes on what has arrived of the response's body, and then its end. */
  #deliver(): void {
    const call = this.#call;
    if (call === undefined || call.isPaused) return;
    const bytes = call.body.take();
    if (bytes !== undefined) call.listener.onBody(bytes);
    if (this.#call !== call || !call.body.isComplete) return;
    this.#call = undefined;
    if (call.isClosed) this.#pool.keep(this);
    else this.destroy();
    call.listener.onEnd(call.trailers);
  }

  /** What follows a complete response does not matter. */
  #fail(failure: WorkerFailure, reason: string): void {
    const call = this.#call;
    if (call === undefined || call.body.isComplete) return;
    this.destroy();
    call.listener.onFailure(failure, reason);
  }
}

/** Presents the fields of a response, which begin with `:status`, as an HTTP/1.1 head. */
function responseHead(fields: readonly string[], isEmpty: boolean): ResponseHead {
  const rawHeaders = fields.slice(2);
  const headers = headerMap(rawHeaders);
  // Drop the length if trailers may follow, since HTTP/1.1 sends those only with chunks. An empty
  // response gets length 0, so that `Http2Response` ends the stream in its head, as gRPC needs.
  if (headers["trailer"] || headers["content-type"]?.startsWith("application/grpc")) {
    headers["content-length"] = isEmpty ? "0" : undefined;
  }
  return { status: Number(fields[1]), reason: undefined, headers, rawHeaders };
}
