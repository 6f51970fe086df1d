import { Buffer } from "node:buffer";
import type { IncomingHttpHeaders, OutgoingHttpHeaders } from "node:http";
import * as http2 from "node:http2";
import { connect } from "node:net";
import * as tls from "node:tls";
import { deferDestroy } from "../../../lib/base/io/etcd/connection.ts";
import { eventually } from "../eventually.ts";
import { endsStream, FrameSplitter } from "./http2/frame_splitter.ts";

/** Frame types (RFC 9113, section 6). */
export const FRAME = {
  data: 0,
  headers: 1,
  reset: 3,
  settings: 4,
  ping: 6,
  goaway: 7,
  window: 8,
  continuation: 9,
} as const;
/** Starts every connection. */
export const PREFACE: Buffer = Buffer.concat([
  Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"),
  frame(FRAME.settings, 0, 0),
]);

/** Connects to a loopback port as `app.test`. */
export function connectTls(port: number, protocol = "h2"): tls.TLSSocket {
  const options = { servername: "app.test", ALPNProtocols: [protocol], rejectUnauthorized: false };
  return tls.connect(port, "127.0.0.1", options).on("error", () => {});
}

/** A stream, and what has arrived on it. */
export class Call {
  readonly stream: http2.ClientHttp2Stream;
  /** With the trailers. */
  readonly headers: IncomingHttpHeaders = {};
  body = "";

  constructor(stream: http2.ClientHttp2Stream) {
    const add = (headers: object) => Object.assign(this.headers, headers);
    this.stream = stream.on("error", () => {}).on("response", add).on("trailers", add)
      .on("data", (chunk: Buffer) => this.body += chunk.toString("latin1"));
  }

  /** Waits for the end. Returns the status and the body, like `200 ok`, or `reset 2`. */
  async result(): Promise<string> {
    await eventually("the stream closes", () => this.stream.destroyed);
    const { rstCode } = this.stream;
    return rstCode ? `reset ${rstCode}` : `${this.headers[":status"]} ${this.body}`.trim();
  }
}

/** A client that follows the protocol. */
export class Http2Client implements Disposable {
  readonly session: http2.ClientHttp2Session;

  constructor(port: number, isSecure = true) {
    const options = {
      createConnection: () => isSecure ? connectTls(port) : connect(port, "127.0.0.1"),
    };
    this.session = http2.connect("https://app.test", options).on("error", () => {});
    deferDestroy(this.session);
  }

  /** `line` is the method and the path. A POST stays open for its body. */
  send(line: string, headers: OutgoingHttpHeaders = {}): Call {
    const [method, path] = line.split(" ");
    return new Call(this.session.request({ ":method": method, ":path": path, ...headers }));
  }

  [Symbol.dispose](): void {
    this.session.destroy();
  }
}

/** A client that writes any frames. */
export class FrameClient implements Disposable {
  readonly socket: tls.TLSSocket;
  /** The streams that the server has ended or reset. */
  readonly ended: Set<number> = new Set();

  constructor(port: number, ...frames: Buffer[]) {
    const splitter = new FrameSplitter();
    this.socket = connectTls(port).on("data", (chunk: Buffer) => {
      for (const { stream } of splitter.split(chunk).filter(endsStream)) this.ended.add(stream);
    });
    this.socket.write(Buffer.concat([PREFACE, ...frames]));
  }

  [Symbol.dispose](): void {
    this.socket.destroy();
  }
}

/** A frame. Its payload is a Latin-1 string. */
export function frame(type: number, flags: number, stream: number, payload = ""): Buffer {
  const head = Buffer.from([0, 0, 0, type, flags, 0, 0, 0, 0]);
  head.writeUIntBE(payload.length, 0, 3);
  head.writeUInt32BE(stream, 5);
  return Buffer.concat([head, Buffer.from(payload, "latin1")]);
}

/** A request's HEADERS frame, uncompressed. Each name and value must be below 127 bytes. */
export function headersFrame(
  stream: number,
  given: Record<string, string | string[]> = {},
  isEnd = true,
): Buffer {
  const fields = {
    ":method": "POST",
    ":scheme": "https",
    ":authority": "app.test",
    ":path": "/",
    ...given,
  };
  const literal = (text: string) => String.fromCharCode(text.length) + text;
  const block = Object.entries(fields).flatMap(([name, values]) =>
    [values].flat().map((value) => `\0${literal(name)}${literal(value)}`)
  );
  return frame(FRAME.headers, isEnd ? 5 : 4, stream, block.join(""));
}
