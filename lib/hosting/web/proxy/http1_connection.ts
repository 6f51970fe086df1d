import type { Buffer } from "node:buffer";
import { STATUS_CODES } from "node:http";
import { type Http1Head, MessageReader, statusLine } from "../http1/mod.ts";
import { HTTP1_WAITING_BODY_BYTES, PIPELINED_REQUESTS } from "../limits.ts";
import { Channel, type ChannelListener } from "../transport/mod.ts";
import { BodyBuffer } from "./body_buffer.ts";
import type { ClientConnection, ExchangeFactory, InFlight } from "./client_connection.ts";
import { headerMap, mayUpgrade } from "./headers.ts";
import { Http1Response } from "./http1_response.ts";
import type { ProxyRequest } from "./message_types.ts";

interface Pending {
  readonly request: ProxyRequest;
  readonly response: Http1Response;
  readonly exchange: InFlight;
}

/** HTTP/1 on a client's connection. It reads requests ahead, and serves them one at a time. */
export class Http1Connection implements ChannelListener {
  readonly channel: Channel;
  readonly #client: ClientConnection;
  readonly #exchangeFor: ExchangeFactory;
  readonly #reader: MessageReader;
  /** The requests whose responses have not been sent in full, oldest first. */
  readonly #pending: Pending[] = [];
  /** The request whose body is arriving. Its response may be over. */
  #incoming: Pending | undefined;
  /** When an incomplete head began. */
  #headSince: number | undefined;
  /** The status that answers unreadable input, after the requests before it. */
  #refusal: number | undefined;
  readonly #resume = (): void => this.channel.resume();

  constructor(client: ClientConnection, headBytes: number, exchangeFor: ExchangeFactory) {
    this.#client = client;
    this.#exchangeFor = exchangeFor;
    this.#reader = new MessageReader("REQUEST", headBytes);
    this.channel = new Channel(client.carrier, this);
  }

  onInput(bytes: Buffer): number {
    if (!this.channel.isOpen || this.#refusal !== undefined) return bytes.length;
    const request = this.#incoming?.request;
    if (request !== undefined && request.body.length >= HTTP1_WAITING_BODY_BYTES) {
      this.channel.pause();
      return 0;
    }
    if (request?.isUpgrade) {
      request.body.push(bytes);
      return bytes.length;
    }
    const taken = this.#parse(bytes);
    // No worker need hear of a request whose body has already proved to be malformed.
    this.#serveNext();
    return taken;
  }

  /** A client that closes its side has left, unless that only ends its direction of a tunnel. */
  onEnd(): void {
    const { request, response } = this.#pending[0] ?? {};
    if (request?.isUpgrade && (response?.status === 101 || request.body.length > 0)) {
      request.body.end();
    } else if (response === undefined || response.isEnded) this.#client.close();
    else if (response.status === 0) this.#client.destroy();
    else response.cut();
  }

  onFlushed(): void {
    const first = this.#pending[0];
    if (first === undefined) return;
    if (!first.response.isEnded) return first.exchange.onClientDrained();
    this.#pending.shift();
    // The client knows that the requests behind its last response were not executed.
    if (first.response.isLast) this.#client.close();
    first.exchange.finish();
    this.#serveNext();
  }

  /** Enforces the timeout for a request's head. */
  sweep(now: number, headersMs: number): void {
    if (this.#refusal !== undefined || now - (this.#headSince ?? now) <= headersMs) return;
    this.#refusal = 408;
    this.#serveNext();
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
      } else if (!this.#incoming?.request.isUpgrade) {
        this.#incoming?.request.body.end();
        this.#incoming = undefined;
      }
    }
    if (this.#reader.stage === "head") this.#headSince ??= performance.now();
    return taken;
  }

  #admit(head: Http1Head): void {
    const { method, fields } = head;
    this.#headSince = undefined;
    if (method === "CONNECT" || this.#pending.length >= PIPELINED_REQUESTS) {
      return this.#client.destroy();
    }
    const headers = headerMap(fields);
    const request: ProxyRequest = {
      method,
      url: head.target,
      httpVersion: head.version,
      headers,
      rawHeaders: fields,
      isUpgrade: head.isUpgrade && mayUpgrade(method, headers),
      body: new BodyBuffer(this.#resume),
    };
    const response = new Http1Response(this.#client, this.channel, head);
    this.#incoming = { request, response, exchange: this.#exchangeFor(request, response) };
    this.#pending.push(this.#incoming);
  }

  #serveNext(): void {
    if (this.#client.requests.length > 0 || !this.channel.isOpen) return;
    const next = this.#pending[0];
    if (next !== undefined) return this.#client.add(next.exchange);
    if (this.#refusal === undefined) return;
    const line = statusLine(this.#refusal, STATUS_CODES[this.#refusal] ?? "");
    this.channel.write(`${line}Connection: close\r\nContent-Length: 0\r\n\r\n`);
    this.#client.close();
  }
}
