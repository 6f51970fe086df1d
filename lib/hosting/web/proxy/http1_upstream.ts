import type { Buffer } from "node:buffer";
import type { Socket } from "node:net";
import {
  fieldLines,
  hasField,
  type Http1Event,
  type Http1Head,
  lastChunk,
  MessageReader,
  requestLine,
  writeChunk,
} from "../http1/mod.ts";
import { RESPONSE_HEADER_BYTES, REUSE_MS } from "../limits.ts";
import { Channel, type ChannelListener } from "../transport/mod.ts";
import { headerMap, namesHttp } from "./headers.ts";
import type {
  ConnectionPool,
  ResponseListener,
  WorkerConnection,
  WorkerFailure,
} from "./message_types.ts";

/** An HTTP/1.1 connection to a worker, or to another member. */
export class Http1WorkerConnection implements WorkerConnection, ChannelListener {
  readonly socket: Socket;
  usedAt: number = performance.now();
  readonly #pool: ConnectionPool;
  readonly #channel: Channel;
  readonly #reader = new MessageReader("RESPONSE", RESPONSE_HEADER_BYTES);

  // The current request. Without a listener, the connection is idle.
  #listener: ResponseListener | undefined;
  #unsentHead: string | undefined;
  #isChunked = false;
  #wantsUpgrade = false;
  #isRequestEnded = false;
  /** Whether nothing so far casts doubt on where the next response would begin. */
  #isTidy = true;
  /** The head of the final response, or of a 101. */
  #response: Http1Head | undefined;

  constructor(socket: Socket, pool: ConnectionPool) {
    this.socket = socket;
    this.#pool = pool;
    this.#channel = new Channel(socket, this);
    this.#channel.ignoresWriteErrors = true;
    socket.on("error", (error) => this.#fail("lost", error.message));
    socket.on("close", () => this.#listener && this.#failAsClosed());
  }

  request(method: string, path: string, headers: string[], listener: ResponseListener): void {
    this.#wantsUpgrade = hasField(headers, "upgrade");
    const ending = this.#wantsUpgrade ? "\r\n" : "Connection: keep-alive\r\n\r\n";
    this.#unsentHead = requestLine(method, path) + fieldLines(headers) + ending;
    this.#listener = listener;
    this.#isChunked = hasField(headers, "transfer-encoding");
    this.#isRequestEnded = false;
    this.#response = undefined;
    this.#reader.skipsBody = method === "HEAD";
  }

  flushHead(): void {
    if (this.#unsentHead !== undefined) this.#channel.write(this.#unsentHead);
    this.#unsentHead = undefined;
  }

  write(bytes: Uint8Array): boolean {
    this.flushHead();
    const isChunk = this.#isChunked && !this.#isRequestEnded;
    return isChunk ? writeChunk(this.#channel, bytes) : this.#channel.write(bytes);
  }

  end(): void {
    this.flushHead();
    if (!this.#isRequestEnded && this.#isChunked) this.#channel.write(lastChunk());
    if (this.#isRequestEnded && this.#isTunnel) this.#channel.end();
    this.#isRequestEnded = true;
    // The worker can begin while the proxy reads the other requests of this turn.
    this.#channel.flush();
  }

  pause(): void {
    this.#channel.pause();
  }

  resume(): void {
    this.#channel.resume();
  }

  destroy(): void {
    this.#listener = undefined;
    this.socket.destroy();
  }

  isReusable(now: number): boolean {
    const { isOpen, isAwaitingInput, writingSince } = this.#channel;
    const isQuiet = isOpen && isAwaitingInput && writingSince === undefined;
    return isQuiet && now - this.usedAt < this.#pool.reuseMs;
  }

  onInput(bytes: Buffer): number {
    // Bytes without a request are no response (RFC 9112, 9.2).
    if (this.#listener === undefined) this.#fail("invalid", "bytes without a request");
    else if (this.#isTunnel) this.#listener.onBody(bytes);
    else {
      const taken = this.#reader.read(bytes);
      this.#handle(this.#reader.takeEvents(), taken === bytes.length);
      return taken;
    }
    return bytes.length;
  }

  onEnd(): void {
    if (this.#isTunnel) return this.#complete([], false);
    this.#reader.end();
    const events = this.#reader.takeEvents();
    if (events.length > 0) this.#handle(events, false);
    else this.#failAsClosed();
  }

  onFlushed(): void {
    this.#listener?.onWorkerDrained();
  }

  get #isTunnel(): boolean {
    return this.#response?.status === 101;
  }

  /** `isAllInput` is false if more input, or its end, has arrived behind these events. */
  #handle(events: readonly Http1Event[], isAllInput: boolean): void {
    const last = events.at(-1);
    // If nothing of a broken response is passed on, the client can still get a 502.
    const isBroken = last?.type === "error" && this.#response === undefined;
    for (const event of isBroken ? [last] : events) {
      if (this.#listener === undefined) return;
      if (event.type === "head") this.#receiveHead(event, this.#listener);
      else if (event.type === "body") this.#listener.onBody(event.bytes);
      else if (event.type === "error") this.#fail("invalid", event.reason);
      else if (this.#response !== undefined && !this.#isTunnel) {
        this.#isTidy &&= isAllInput && event.tidiness === "tidy";
        this.#complete(event.trailers, this.#isTidy && this.#response.isKeepAlive);
      }
    }
  }

  #receiveHead(head: Http1Head, listener: ResponseListener): void {
    const { status, reason, fields } = head;
    const incoming = { status, reason, headers: headerMap(fields), rawHeaders: fields };
    this.#isTidy &&= head.tidiness === "tidy";
    if (status === 101) {
      const isAgreed = this.#wantsUpgrade && head.isUpgrade &&
        !namesHttp(incoming.headers["upgrade"]);
      if (!isAgreed) return this.#fail("invalid", "an upgrade that was not requested");
    } else if (status < 200) return listener.onInformation(incoming);
    this.#response = head;
    listener.onResponse(incoming);
  }

  #complete(trailers: string[], staysOpen: boolean): void {
    const listener = this.#listener;
    this.#listener = undefined;
    // Some servers send a body after a HEAD, which would be read as the next response.
    const maySendMore = this.#reader.skipsBody && this.#pool.peer === undefined;
    // Nor reuse it after a declined upgrade: some servers' parsers read nothing after that request.
    if (staysOpen && this.#isRequestEnded && !maySendMore && !this.#wantsUpgrade) {
      this.#channel.resume();
      this.#pool.keep(this);
    } else this.destroy();
    listener?.onEnd(trailers);
  }

  #failAsClosed(): void {
    this.#fail("lost", this.#response === undefined ? "socket hang up" : "aborted");
  }

  #fail(failure: WorkerFailure, reason: string): void {
    const listener = this.#listener;
    this.destroy();
    if (listener !== undefined) listener.onFailure(failure, reason);
    // It failed while idle but still reusable, so this worker's idle connections are unreliable.
    else if (performance.now() - this.usedAt < REUSE_MS) this.#pool.distrust();
  }
}
