import type { Buffer } from "node:buffer";
import { STATUS_CODES } from "node:http";
import { type Http1Head, MessageReader, statusLine } from "../http1/mod.ts";
import { HTTP1_WAITING_BODY_BYTES, PIPELINED_REQUESTS_PER_TURN } from "../limits.ts";
import { Channel, type ChannelListener } from "../transport/mod.ts";
import { BodyBuffer } from "./body_buffer.ts";
import type { ClientConnection, ExchangeFactory, InFlight } from "./client_connection.ts";
import { headerMap, namesHttp } from "./headers.ts";
import { Http1Response } from "./http1_response.ts";
import type { ProxyRequest } from "./message_types.ts";

interface Admitted {
  readonly request: ProxyRequest;
  readonly response: Http1Response;
  readonly exchange: InFlight;
}

/**
 * HTTP/1 on a client's connection. It parses a request only once the response before it has left.
 * Pipelined requests wait in a small buffer, and beyond that in the sockets' buffers.
 */
export class Http1Connection implements ChannelListener {
  readonly channel: Channel;
  readonly #client: ClientConnection;
  readonly #exchangeFor: ExchangeFactory;
  readonly #reader: MessageReader;
  /** The request whose response has not been sent in full. */
  #current: Admitted | undefined;
  /** The request whose body is arriving. Its response may be over. */
  #incoming: Admitted | undefined;
  /** How many requests were followed by more input in the same read. */
  #pipelined = 0;
  /** When an incomplete head began. */
  #headSince: number | undefined;
  /** The status that answers unreadable input, after the request before it. */
  #refusal: number | undefined;
  readonly #resume = (): void => this.channel.resume();
  /** Input after the current request. Reading on is the only way to notice that the client left. */
  readonly #ahead = new BodyBuffer(this.#resume);

  constructor(client: ClientConnection, headBytes: number, exchangeFor: ExchangeFactory) {
    this.#client = client;
    this.#exchangeFor = exchangeFor;
    this.#reader = new MessageReader("REQUEST", headBytes);
    this.channel = new Channel(client.carrier, this);
  }

  onInput(bytes: Buffer): number {
    if (!this.channel.isOpen || this.#refusal !== undefined) return bytes.length;
    const waiting = this.#incoming?.request.body ?? this.#behindRequest;
    if (waiting !== undefined && waiting.length >= HTTP1_WAITING_BODY_BYTES) {
      this.channel.pause();
      return 0;
    }
    let taken = 0;
    if (this.#behindRequest === undefined) {
      taken = this.#parse(bytes);
      // No worker need hear of a request whose body has already proved to be malformed.
      this.#serve();
    }
    const behind = this.#behindRequest;
    if (behind === undefined || taken === bytes.length) return taken;
    // The proxy answers some requests at once, so it must now and then let other connections in.
    if (taken > 0 && ++this.#pipelined % PIPELINED_REQUESTS_PER_TURN === 0) return taken;
    behind.push(bytes.subarray(taken));
    return bytes.length;
  }

  /** A client that closes its side has left, unless that only ends its direction of a tunnel. */
  onEnd(): void {
    const { request, response } = this.#current ?? {};
    const tunnel = this.#incoming === undefined ? request?.tunnel : undefined;
    if (response === undefined) this.#client.close();
    else if (tunnel !== undefined && (response.status === 101 || tunnel.length > 0)) tunnel.end();
    else if (response.isEnded) this.#client.close();
    else if (response.status === 0) this.#client.destroy();
    else response.cut();
  }

  onFlushed(): void {
    const current = this.#current;
    if (current === undefined) return;
    if (!current.response.isEnded) return current.exchange.onClientDrained();
    this.#current = undefined;
    // Closing is safe: `Connection: close` tells the client that later requests were not executed.
    if (current.response.isLast) this.#client.close();
    current.exchange.finish();
    this.#serve();
    const ahead = this.#ahead.take();
    if (ahead !== undefined) this.channel.unread(ahead);
  }

  /** Enforces the timeout for a request's head. */
  sweep(now: number, headersMs: number): void {
    if (this.#refusal !== undefined || now - (this.#headSince ?? now) <= headersMs) return;
    this.#refusal = 408;
    this.#serve();
  }

  /** Where input goes unparsed, from the end of a request until its response has left. */
  get #behindRequest(): BodyBuffer | undefined {
    if (this.#current === undefined || this.#incoming !== undefined) return undefined;
    return this.#current.request.tunnel ?? this.#ahead;
  }

  #parse(bytes: Buffer): number {
    const taken = this.#reader.read(bytes);
    const events = this.#reader.takeEvents();
    for (const [at, event] of events.entries()) {
      if (event.type === "head") this.#admit(event);
      else if (event.type === "body") {
        // The chunks of one read become one, so that tiny ones do not cost a write each.
        this.#incoming?.request.body.push(event.bytes, events[at + 1]?.type === "body");
      } else if (event.type === "error") {
        this.#refusal = event.isTooLarge ? 431 : 400;
        this.#incoming?.exchange.truncate();
      } else {
        this.#incoming?.request.body.end();
        this.#incoming = undefined;
      }
    }
    if (this.#reader.stage === "head") this.#headSince ??= performance.now();
    return taken;
  }

  #admit(head: Http1Head): void {
    this.#headSince = undefined;
    const headers = headerMap(head.fields);
    const asksForTunnel = head.isUpgrade && !namesHttp(headers["upgrade"]);
    const request: ProxyRequest = {
      method: head.method,
      url: head.target,
      httpVersion: head.version,
      headers,
      rawHeaders: head.fields,
      body: new BodyBuffer(this.#resume),
      tunnel: asksForTunnel ? new BodyBuffer(this.#resume) : undefined,
    };
    const response = new Http1Response(this.#client, this.channel, head);
    const exchange = this.#exchangeFor(request, response);
    this.#current = this.#incoming = { request, response, exchange };
  }

  /** Starts the admitted request, or else sends the refusal, unless a request is in flight. */
  #serve(): void {
    if (this.#client.requests.length > 0 || !this.channel.isOpen) return;
    if (this.#current !== undefined) return this.#client.add(this.#current.exchange);
    if (this.#refusal === undefined) return;
    const line = statusLine(this.#refusal, STATUS_CODES[this.#refusal] ?? "");
    this.channel.write(`${line}Connection: close\r\nContent-Length: 0\r\n\r\n`);
    this.#client.close();
  }
}
