import type { Buffer } from "node:buffer";
import { EventEmitter } from "node:events";
import type { OutgoingHttpHeaders } from "node:http";
import { constants, type ServerHttp2Stream } from "node:http2";
import type { Http2Transport } from "./http2_transport.ts";

/**
 * The part of `ServerResponse` that the proxy uses, for an HTTP/2 stream. Unlike
 * `Http2ServerResponse`, it waits for a congested connection. It emits only `drain`.
 */
export class Http2Response extends EventEmitter {
  /** Has no effect: a failed request leaves the other streams intact. */
  shouldKeepAlive = true;
  statusCode = 0;
  writableEnded = false;
  readonly #stream: ServerHttp2Stream;
  readonly #transport: Http2Transport;
  #trailers: OutgoingHttpHeaders | undefined;
  /** What is left of the `content-length`. */
  #bytesLeft = Infinity;
  #resume: (() => void) | undefined;

  constructor(stream: ServerHttp2Stream, transport: Http2Transport) {
    super();
    this.#stream = stream;
    this.#transport = transport;
  }

  /** Whether it waits in line with the other streams. The connection's timeout then applies. */
  get isQueued(): boolean {
    return this.#transport.writingSince !== undefined && this.#transport.isCongested;
  }

  writeContinue(): void {
    if (this.#stream.closed) return;
    this.#stream.additionalHeaders({ ":status": 100 });
    // Deno only queues that frame. Asking for input sends it.
    this.#stream._read(0);
  }

  writeHead(status: number, _message: string | undefined, headers: string[]): void {
    if (this.#stream.closed) return;
    this.statusCode = status;
    const fields = [":status", String(status)];
    const isEmpty = status === 204 || status === 205;
    for (let index = 0; index < headers.length; index += 2) {
      const name = (headers[index] as string).toLowerCase();
      if (name === "content-length") this.#bytesLeft = Number(headers[index + 1]);
      // HTTP/1.1 clients overlook these, but in HTTP/2 they make the response malformed.
      if (name === "http2-settings" || (name === "content-length" && isEmpty)) continue;
      fields.push(name, headers[index + 1] as string);
    }
    const waitForTrailers = this.#bytesLeft === Infinity && !isEmpty && status !== 304 &&
      this.#stream.writable;
    // gRPC reads a status only from the frame that ends the stream.
    const endStream = this.#bytesLeft === 0;
    this.#stream.respond(fields as unknown as OutgoingHttpHeaders, { waitForTrailers, endStream });
    if (waitForTrailers) this.#stream.on("wantTrailers", () => this.#sendTrailers());
  }

  /** `writeHead` has sent them. */
  flushHeaders(): void {}

  write(chunk: Buffer | string, encoding: "latin1"): boolean {
    // A response to HEAD, or with a status such as 204, has ended with its head.
    if (!this.#stream.writable) return true;
    this.#bytesLeft -= chunk.length;
    if (this.#bytesLeft === 0) {
      // Ending the stream later would cost another frame and another write.
      this.end(chunk);
      return true;
    }
    if (this.#stream.write(chunk, encoding) && !this.#transport.isCongested) return true;
    this.#awaitRoom();
    return false;
  }

  addTrailers(fields: readonly [string, string][]): void {
    const trailers: Record<string, string[]> = Object.create(null);
    for (const [name, value] of fields) (trailers[name] ??= []).push(value);
    this.#trailers = trailers;
  }

  end(body?: Buffer | string): void {
    this.writableEnded = true;
    if (this.#stream.writable) this.#stream.end(body, "latin1");
  }

  /** Resets the stream. `close` would end it first, and a partial body would look complete. */
  reset(): void {
    this.#stream.destroy(new Error("The response was cut off"));
  }

  /** Resets the stream in the way that lets the client repeat any request. */
  refuse(): void {
    this.writableEnded = true;
    this.#stream.close(constants.NGHTTP2_REFUSED_STREAM);
  }

  #awaitRoom(): void {
    const { waiting, isCongested } = this.#transport;
    if (this.#resume === undefined) {
      const resume = this.#resume = () => this.#awaitRoom();
      this.#stream.on("drain", resume).on("close", () => waiting.delete(resume));
    }
    if (isCongested) waiting.add(this.#resume);
    else if (!this.#stream.writableNeedDrain) this.emit("drain");
  }

  #sendTrailers(): void {
    try {
      this.#stream.sendTrailers(this.#trailers ?? {});
    } catch {
      // The worker has sent a field that HTTP/2 forbids.
      this.#stream.sendTrailers({});
    }
  }
}
