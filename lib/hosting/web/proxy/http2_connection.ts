import { ERROR_CODES, type Http2Event } from "../http2/mod.ts";
import { HTTP2_RESETS_MS, HTTP2_UNPACED_RESETS } from "../limits.ts";
import { type Channel, type Http2Listener, Http2Transport } from "../transport/mod.ts";
import { BodyBuffer } from "./body_buffer.ts";
import type {
  ClientConnection,
  ExchangeFactory,
  InFlight,
  Multiplexer,
} from "./client_connection.ts";
import { translateRequest } from "./http2_request.ts";
import { Http2Response } from "./http2_response.ts";
import type { Http2Streams } from "./http2_streams.ts";
import { UploadWindow } from "./upload_window.ts";

/** A stream with a valid head. */
interface Stream {
  readonly body: BodyBuffer;
  /** Set if the request has a body. */
  readonly window: UploadWindow | undefined;
  /** These two are set once it is admitted, and so counts against the limit on all streams. */
  response: Http2Response | undefined;
  exchange: InFlight | undefined;
  isMalformed: boolean;
  /** Whether the whole response has left while the client is still sending. */
  isAnsweredEarly: boolean;
}

/** HTTP/2 on a client's connection. Each of its streams becomes a request. */
export class Http2Connection implements Multiplexer, Http2Listener {
  readonly serverName: string;
  readonly channel: Channel;
  readonly #client: ClientConnection;
  readonly #allStreams: Http2Streams;
  readonly #exchangeFor: ExchangeFactory;
  readonly #transport: Http2Transport;
  readonly #streams = new Map<number, Stream>();
  /** Requests delayed because the client resets too many streams. `#pacingTimer` starts them. */
  readonly #paced = new Set<InFlight>();
  #pacingTimer: ReturnType<typeof setTimeout> | undefined;
  #resets: number;
  #resetsSince = performance.now();

  constructor(client: ClientConnection, allStreams: Http2Streams, exchangeFor: ExchangeFactory) {
    this.serverName = ((client.carrier as { servername?: string }).servername || "").toLowerCase();
    this.#client = client;
    this.#allStreams = allStreams;
    this.#exchangeFor = exchangeFor;
    this.#transport = new Http2Transport(client.carrier, "server", this);
    this.channel = this.#transport.channel;
    // An address that is over its rate of resets stays throttled on a new connection.
    this.#resets = this.#addressWaitMs > 0 ? HTTP2_UNPACED_RESETS + 1 : 0;
    client.socket.on("close", () => {
      clearTimeout(this.#pacingTimer);
      for (const id of this.#streams.keys()) this.#remove(id);
    });
  }

  close(): void {
    this.#transport.machine.goAway();
    this.#transport.schedule();
  }

  sweep(now: number): void {
    // Sends the downloads that were held for the answer to a PING, once that is overdue.
    if (this.#transport.machine.hasOutput) this.#transport.schedule();
    if (now - this.#resetsSince > HTTP2_RESETS_MS) {
      this.#resets = 0;
      this.#resetsSince = now;
    }
    for (const { body, window, isAnsweredEarly, response } of this.#streams.values()) {
      if (body.isComplete && body.length === 0) window?.close();
      else window?.sweep(body.length > 0);
      response?.sweep();
      // After an early refusal, this tells the client to stop sending (RFC 9113, 8.1). After a
      // success, curl goes on sending and would take it for a failure.
      if (isAnsweredEarly && response && response.status >= 300) {
        response.reset(ERROR_CODES.noError);
      }
    }
  }

  onEvents(events: readonly Http2Event[]): void {
    for (const event of events) this.#handle(event);
    // No worker need hear of a request that was reset, or proved malformed, in the same read.
    for (const event of events) if (event.type === "head") this.#admit(event.stream, event.fields);
  }

  onFinished(): void {
    this.#client.close();
  }

  #handle(event: Http2Event): void {
    const id = event.stream;
    const stream = this.#streams.get(id);
    switch (event.type) {
      case "head":
        return this.#add(id, event.isEnd);
      case "oversized":
        return this.#reject(id, 431);
      case "data":
        return stream?.body.push(event.bytes);
      case "end":
        return stream?.body.end();
      case "malformed":
        this.#transport.machine.rejectMalformed(id);
        this.#transport.schedule();
        if (stream !== undefined) stream.isMalformed = true;
        return stream?.exchange?.truncate();
      case "writable":
        return stream?.exchange?.onClientDrained();
      case "sent":
        // A rejected request has no exchange that could time out.
        if (stream?.exchange === undefined) this.#reset(id, ERROR_CODES.noError);
        else stream.isAnsweredEarly = true;
        return;
      case "closed":
        return this.#remove(id);
    }
  }

  #add(id: number, isEnd: boolean): void {
    const { loans } = this.#allStreams;
    const window = isEnd ? undefined : new UploadWindow(loans, this.#client.address);
    const body = new BodyBuffer((bytes) => {
      // A body may be read after its stream has closed, and must then not enlarge the window.
      if (window === undefined || !this.#streams.has(id)) return;
      this.#transport.machine.consumed(id, window.renew(bytes));
      this.#transport.schedule();
    });
    if (isEnd) body.end();
    this.#streams.set(id, {
      body,
      window,
      response: undefined,
      exchange: undefined,
      isMalformed: false,
      isAnsweredEarly: false,
    });
  }

  #admit(id: number, fields: readonly string[]): void {
    const stream = this.#streams.get(id);
    if (stream === undefined || stream.isMalformed || !this.channel.isOpen) return;
    const request = translateRequest(fields, stream.body);
    if (typeof request === "number") {
      stream.body.discard();
      return this.#reject(id, request);
    }
    const hasPlace = this.#allStreams.reserve(this.#client.requests.length + this.#paced.size);
    if (!hasPlace) return this.#reset(id, ERROR_CODES.refusedStream);
    stream.response = new Http2Response(this.#transport, id, request.method);
    stream.exchange = this.#exchangeFor(request, stream.response);
    this.#start(stream.exchange);
  }

  /** Starts a request, or delays it after too many resets. Input is still read meanwhile. */
  #start(exchange: InFlight): void {
    if (this.#pacingTimer === undefined) {
      const waitMs = this.#resets > HTTP2_UNPACED_RESETS ? this.#addressWaitMs : 0;
      if (waitMs <= 0) return this.#client.add(exchange);
      this.#pacingTimer = setTimeout(() => this.#startPaced(), waitMs);
    }
    this.#paced.add(exchange);
  }

  #startPaced(): void {
    this.#pacingTimer = undefined;
    for (const exchange of this.#paced) {
      if (!this.channel.isOpen) return;
      this.#paced.delete(exchange);
      this.#client.add(exchange);
    }
  }

  /** How long until the client's address is within its rate of resets. */
  get #addressWaitMs(): number {
    const now = performance.now();
    return this.#allStreams.pace(this.#client.address, 0, now) - now;
  }

  /** Answers with an error status. Resetting with PROTOCOL_ERROR would make curl show no status. */
  #reject(id: number, status: number): void {
    this.#transport.machine.sendHeaders(id, [":status", `${status}`], true);
    this.#transport.schedule();
  }

  #reset(id: number, code: number): void {
    this.#transport.machine.reset(id, code);
    this.#transport.schedule();
  }

  #remove(id: number): void {
    const stream = this.#streams.get(id);
    this.#streams.delete(id);
    stream?.window?.close();
    if (stream?.exchange === undefined) return;
    this.#allStreams.release();
    if (this.#paced.has(stream.exchange)) return void this.#paced.delete(stream.exchange);
    if (!stream.response?.isEnded || stream.isMalformed) this.#countReset();
    stream.exchange.finish();
  }

  /** Resets are rate-limited, as a worker may go on with a reset request (CVE-2023-44487). */
  #countReset(): void {
    this.#resets++;
    this.#allStreams.pace(this.#client.address, 1);
  }
}
