import type { Buffer } from "node:buffer";
// An older Deno lacks `performServerHandshake`, and must get as far as `checkRuntime`.
import http2, { constants, type ServerHttp2Session, type ServerHttp2Stream } from "node:http2";
import { nextTick } from "node:process";
import { deferDestroy } from "../http2/mod.ts";
import {
  HTTP2_RESETS,
  HTTP2_RESETS_MS,
  HTTP2_STREAMS,
  HTTP2_UNPACED_RESETS,
  HTTP2_WINDOW_BYTES,
  REQUEST_HEADER_BYTES,
} from "../limits.ts";
import type { ClientConnection, InFlight, Multiplexer } from "./client_connection.ts";
import type { ProxyRequest } from "./headers.ts";
import type { Field } from "./hpack.ts";
import { Http2HeaderFilter } from "./http2_header_filter.ts";
import { translateRequest } from "./http2_request.ts";
import { Http2Response } from "./http2_response.ts";
import type { Http2Streams } from "./http2_streams.ts";
import { Http2Transport } from "./http2_transport.ts";

const SESSION_OPTIONS = {
  settings: {
    maxConcurrentStreams: HTTP2_STREAMS,
    initialWindowSize: HTTP2_WINDOW_BYTES,
    // Above our own limit, so that a visitor with too many cookies gets a 431 and not an error.
    maxHeaderListSize: 2 * REQUEST_HEADER_BYTES,
  },
  // Workers may repeat any header.
  strictSingleValueFields: false,
};

type ExchangeFactory = (request: ProxyRequest, response: Http2Response) => InFlight;

interface Upload {
  readonly stream: ServerHttp2Stream;
  readonly response: Http2Response;
  readonly exchange: InFlight;
}

/** The HTTP/2 session of a client's connection. Each of its streams becomes a request. */
export class Http2Connection implements Multiplexer {
  readonly serverName: string;
  readonly #client: ClientConnection;
  readonly #streams: Http2Streams;
  readonly #exchangeFor: ExchangeFactory;
  readonly #transport: Http2Transport;
  readonly #session: ServerHttp2Session;
  /** The streams that the client did not end with their headers. */
  readonly #uploads = new Map<number, Upload>();
  /** The fields, or the status of the refusal, of streams that the session has yet to announce. */
  readonly #arriving = new Map<number, Field[] | number>();
  #resets = 0;
  #resetsSince = performance.now();

  constructor(client: ClientConnection, streams: Http2Streams, exchangeFor: ExchangeFactory) {
    this.serverName = ((client.carrier as { servername?: string }).servername || "").toLowerCase();
    this.#client = client;
    this.#streams = streams;
    this.#exchangeFor = exchangeFor;
    const headers = new Http2HeaderFilter({
      request: (id, fields) => this.#arriving.set(id, fields ?? 431),
      malformedTrailers: (id) => {
        if (this.#arriving.has(id)) this.#arriving.set(id, 400);
        else this.#uploads.get(id)?.exchange.truncate();
      },
      failed: (code) => this.#session.destroy(new Error("Invalid header frames"), code),
    });
    const filter = (slice: Buffer) => headers.filter(slice);
    this.#transport = new Http2Transport(client, () => this.#countUnseen(), filter);
    this.#transport.readAt = streams.pace(client.address, 0);
    const session = this.#session = http2.performServerHandshake(this.#transport, SESSION_OPTIONS);
    deferDestroy(session, () => this.#countUnseen());
    session.setLocalWindowSize(HTTP2_WINDOW_BYTES);
    session.on("error", () => {});
    session.on("stream", (stream: ServerHttp2Stream) => {
      stream.on("error", () => {});
      // A reset that arrived with the headers shows only a tick later. No worker need hear of it.
      nextTick(() => this.#admit(stream));
    });
  }

  get writingSince(): number | undefined {
    return this.#transport.writingSince;
  }

  close(): void {
    this.#session.close();
  }

  sweep(now: number): void {
    if (now - this.#resetsSince > HTTP2_RESETS_MS) [this.#resets, this.#resetsSince] = [0, now];
    this.#countUnseen();
    // After an early refusal, this tells the client to stop sending (RFC 9113, 8.1). After a
    // success, curl goes on sending and would take it for a failure.
    for (const { stream, response } of this.#uploads.values()) {
      if (response.statusCode >= 300 && stream.state.localClose === 1) stream.close();
    }
  }

  #admit(stream: ServerHttp2Stream): void {
    const id = stream.id as number;
    const fields = this.#arriving.get(id);
    if (fields === undefined) return stream.close(constants.NGHTTP2_REFUSED_STREAM);
    this.#arriving.delete(id);
    if (stream.closed || !this.#client.isOpen) return this.#countReset();
    const request = typeof fields === "number" ? fields : translateRequest(stream, fields);
    if (typeof request === "number") {
      stream.respond({ ":status": request }, { endStream: true });
      return this.#countReset();
    }
    if (!this.#streams.reserve(this.#client.requests.length)) {
      stream.close(constants.NGHTTP2_REFUSED_STREAM);
      return this.#countReset();
    }
    const response = new Http2Response(stream, this.#transport);
    const exchange = this.#exchangeFor(request, response);
    // A stream that was reset with NO_ERROR would stay until its body is read.
    stream.on("aborted", () => nextTick(() => stream.destroy()));
    stream.on("close", () => {
      this.#uploads.delete(id);
      this.#streams.release();
      exchange.finish();
      if (!response.writableEnded) this.#countReset();
    });
    if (!request.complete) {
      this.#uploads.set(id, { stream, response, exchange });
      // A reset also ends the body. The worker must not take it for complete.
      stream.on("end", () => stream.closed && exchange.finish());
    }
    this.#client.add(exchange);
  }

  /** Deno refuses some streams without an event. It has announced the others by the next turn. */
  #countUnseen(): void {
    if (this.#arriving.size === 0) return;
    this.#countReset(this.#arriving.size);
    this.#arriving.clear();
  }

  /** Resets evade the limit on streams (CVE-2023-44487), so they have their own. */
  #countReset(count = 1): void {
    this.#resets += count;
    if (this.#resets > HTTP2_RESETS) this.#client.socket.destroy();
    const readAt = this.#streams.pace(this.#client.address, count);
    if (this.#resets > HTTP2_UNPACED_RESETS) this.#transport.readAt = readAt;
  }
}
