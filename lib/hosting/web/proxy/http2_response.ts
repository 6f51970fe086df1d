import { ERROR_CODES } from "../http2/mod.ts";
import { HTTP2_PROGRESS_BYTES } from "../limits.ts";
import type { Http2Transport } from "../transport/mod.ts";
import type { ProxyResponse } from "./message_types.ts";

/** Writes a response to an HTTP/2 stream. */
export class Http2Response implements ProxyResponse {
  /** 0 until the head is written. */
  status = 0;
  isEnded = false;
  readonly #transport: Http2Transport;
  readonly #stream: number;
  readonly #isForHead: boolean;
  /** What remains of its `content-length`. */
  #missingBytes = Infinity;
  /** Whether the last periodic `sweep` saw progress, and `progressBytes` at the last progress. */
  #hasAdvanced = false;
  #progressBytes = 0;

  constructor(transport: Http2Transport, stream: number, method: string) {
    this.#transport = transport;
    this.#stream = stream;
    this.#isForHead = method === "HEAD";
  }

  /** Whether it only waits its turn on a busy connection, so that it must not time out. */
  get isQueued(): boolean {
    const { channel, machine } = this.#transport;
    return this.#hasAdvanced || (channel.writingSince !== undefined && machine.hasOutput);
  }

  /** Runs before its exchange's sweep, which reads `isQueued`. */
  sweep(): void {
    const progressBytes = this.#transport.machine.progressBytes(this.#stream);
    this.#hasAdvanced = progressBytes - this.#progressBytes >= HTTP2_PROGRESS_BYTES;
    if (this.#hasAdvanced) this.#progressBytes = progressBytes;
    // Ends a response whose whole body is written, since an h2c worker may end its stream much
    // later. Doing so in `write` would needlessly close the connection of a worker that is about to
    // end it.
    if (this.#missingBytes === 0) this.end();
  }

  inform(status: number, headers: readonly string[]): void {
    const fields = headers.map((each, index) => index % 2 === 0 ? each.toLowerCase() : each);
    this.#transport.machine.sendHeaders(this.#stream, [":status", `${status}`, ...fields], false);
    this.#transport.schedule();
  }

  writeHead(status: number, _reason: string | undefined, headers: string[]): void {
    const fields = [":status", `${status}`];
    let hasDate = false;
    for (let index = 0; index < headers.length; index += 2) {
      const name = (headers[index] as string).toLowerCase();
      const value = headers[index + 1] as string;
      // HTTP/1.1 clients overlook this, but in HTTP/2 it makes the response malformed.
      if (name === "http2-settings") continue;
      if (name === "content-length") this.#missingBytes = Number(value);
      hasDate ||= name === "date";
      fields.push(name, value);
    }
    if (!hasDate) fields.push("date", new Date().toUTCString());
    // An empty response ends with its head, since gRPC reads `grpc-status` only from a last frame.
    const isEmpty = status === 204 || status === 304 || this.#isForHead || this.#missingBytes === 0;
    this.status = status;
    this.isEnded = isEmpty;
    this.#transport.machine.sendHeaders(this.#stream, fields, isEmpty);
    this.#transport.schedule();
  }

  write(bytes: Uint8Array): boolean {
    if (this.isEnded) return true;
    this.#missingBytes -= bytes.length;
    this.#transport.schedule();
    return this.#transport.machine.sendData(this.#stream, bytes);
  }

  end(trailers?: string[]): void {
    if (this.isEnded) return;
    this.isEnded = true;
    this.#transport.machine.end(this.#stream, trailers);
    this.#transport.schedule();
  }

  cut(): void {
    this.#transport.machine.flush(this.#stream);
    this.reset(ERROR_CODES.internalError);
  }

  refuse(): void {
    this.isEnded = true;
    this.reset(ERROR_CODES.refusedStream);
  }

  reset(code: number): void {
    this.#transport.machine.reset(this.#stream, code);
    this.#transport.schedule();
  }
}
