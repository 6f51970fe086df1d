import { type ClientHttp2Stream, constants } from "node:http2";
import {
  AnswerReader,
  encodeMessage,
  ETCD_CODES,
  ETCD_STREAM_BYTES,
  ETCD_WAITING_BYTES,
  EtcdError,
  type EtcdStream,
  type EtcdStreamHandler,
  type Method,
  notEtcd,
  statusOf,
} from "../../etcd_protocol/mod.ts";
import type { Connection } from "./connection.ts";
import { broken, decodeAnswer } from "./single_call.ts";

/** Reports a stream's health to its endpoint. */
export interface StreamWatcher {
  /** Data arrived. */
  heard(): void;
  /** The stream failed, so the next one should use another endpoint. */
  failed(error: EtcdError): void;
}

/** A bidirectional gRPC stream. Requests are buffered until it has a connection. */
export class MessageStream<Request extends object, Response> implements EtcdStream<Request> {
  readonly #method: Method;
  readonly #handler: EtcdStreamHandler<Response>;
  readonly #ended: () => void;
  #waiting: Uint8Array[] = [];
  #waitingBytes = 0;
  #connection: Connection | undefined;
  #stream: ClientHttp2Stream | undefined;
  #isOver = false;

  /** `ended` is called once, whichever side ends the stream. */
  constructor(method: Method, handler: EtcdStreamHandler<Response>, ended: () => void) {
    this.#method = method;
    this.#handler = handler;
    this.#ended = ended;
  }

  start(
    connection: Connection,
    headers: Readonly<Record<string, string>>,
    watcher: StreamWatcher,
  ): void {
    if (this.#isOver) return;
    const stream = connection.request(this.#method.path, headers);
    this.#connection = connection;
    this.#stream = stream;
    const reader = new AnswerReader((message) => {
      const answer = decodeAnswer(this.#method, message) as Response;
      if (!this.#isOver) this.#handler.onMessage(answer);
    }, ETCD_STREAM_BYTES);
    const fail = (error: EtcdError | undefined) => {
      if (!this.#isOver) watcher.failed(error ?? broken());
      this.fail(error);
    };
    const take = (headers: Readonly<Record<string, unknown>>) => fail(statusOf(headers));
    stream.on("response", (headers) => {
      const status = headers[constants.HTTP2_HEADER_STATUS];
      if (Number(status) !== 200) fail(notEtcd(`HTTP ${status}`));
      else if (headers["grpc-status"] !== undefined) take(headers);
    });
    stream.on("data", (chunk: Uint8Array) => {
      if (this.#isOver) return;
      connection.hear();
      watcher.heard();
      try {
        reader.push(chunk);
      } catch (error) {
        if (!(error instanceof EtcdError)) throw error;
        fail(error);
      }
    });
    stream.on("trailers", take);
    stream.on("error", () => {});
    stream.on("close", () => fail(connection.error ?? broken()));
    connection.watchOver(() => !this.#isOver);
    for (const bytes of this.#waiting) stream.write(bytes);
    this.#waiting = [];
    connection.expectAnswer();
  }

  send(request: Request): void {
    if (this.#isOver) return;
    const bytes = encodeMessage(this.#method.request, request);
    if (this.#stream === undefined) {
      this.#waiting.push(bytes);
      this.#waitingBytes += bytes.length;
    } else {
      this.#stream.write(bytes);
      this.#waitingBytes = this.#stream.writableLength;
      this.#connection?.expectAnswer();
    }
    if (this.#waitingBytes <= ETCD_WAITING_BYTES) return;
    this.fail(
      new EtcdError(ETCD_CODES.RESOURCE_EXHAUSTED, "etcd is not reading requests fast enough"),
    );
  }

  close(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#waiting = [];
    this.#stream?.close(constants.NGHTTP2_CANCEL);
    this.#ended();
  }

  /** Ends the stream and notifies its handler. */
  fail(error: EtcdError | undefined): void {
    if (this.#isOver) return;
    this.close();
    this.#handler.onEnd(error);
  }
}
