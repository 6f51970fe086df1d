/** What the clients of the scenario `floods` send. */
import { Buffer } from "node:buffer";
import { head } from "../../support/web/http_peers.ts";
import { FRAME, frame, headersFrame, PREFACE } from "../../support/web/http2_peers.ts";
import { PORTS } from "./ports.ts";

/** The bytes of one connection. */
export interface Flood {
  readonly name: string;
  /** Sent once; in HTTP/2, after the preface. */
  readonly opening?: readonly (Buffer | string)[];
  /** Sent for as long as the proxy takes it. Each call gets a new stream id. */
  readonly repeated?: (stream: number) => Buffer | string;
  readonly neverReads?: true;
}

const CHUNKED = "Transfer-Encoding: chunked";
const ONE_BYTE_CHUNKS = "1\r\nx\r\n".repeat(1_000);
const FILLER = "x".repeat(16_384);

const HTTP1_FLOODS: readonly Flood[] = [
  {
    name: "one-byte chunks",
    opening: [head("PUT /checksum", CHUNKED)],
    repeated: () => ONE_BYTE_CHUNKS,
  },
  {
    name: "one-byte chunks, stalled worker",
    opening: [head("PUT /stall", CHUNKED)],
    repeated: () => ONE_BYTE_CHUNKS,
  },
  { name: "pipelining", repeated: () => head("GET /") },
  { name: "pipelined probes, unread", repeated: () => head("GET /.muster/up"), neverReads: true },
  {
    name: "upload behind an unread download",
    opening: [head("GET /endless"), head("PUT /checksum", `Content-Length: ${2 ** 40}`)],
    repeated: () => FILLER,
    neverReads: true,
  },
  {
    name: "upgrade, stalled worker",
    opening: [head("GET /stall", "Connection: Upgrade", "Upgrade: echo")],
    repeated: () => FILLER,
  },
];

const PING = frame(FRAME.ping, 0, 0, "12345678");
const NO_WINDOW = frame(FRAME.settings, 0, 0, "\0\x04\0\0\0\0");
const WIDE_WINDOWS = [
  frame(FRAME.settings, 0, 0, "\0\x04\x7f\0\0\0"),
  frame(FRAME.window, 0, 0, "\x7f\0\0\0"),
];
const EMPTY_DATA = frame(FRAME.data, 0, 1);
const ONE_BYTE_DATA = frame(FRAME.data, 0, 1, "x");
const EMPTY_CONTINUATION = frame(FRAME.continuation, 0, 1);
const ONE_BYTE_WINDOWS = Buffer.concat(
  [0, 1].map((id) => frame(FRAME.window, 0, id, "\0\0\0\x01")),
);
const STREAMS = Array.from({ length: 25 }, (_, index) => 2 * index + 1);
const DOWNLOADS = STREAMS.map((stream) => get(stream, "/endless"));
const BYTE_FOR_EACH = Buffer.concat(STREAMS.map((stream) => frame(FRAME.data, 0, stream, "x")));

const HTTP2_FLOODS: readonly Flood[] = [
  {
    name: "resets",
    repeated: (id) => Buffer.concat([get(id, "/"), frame(FRAME.reset, 0, id, "\0\0\0\x08")]),
  },
  { name: "malformed requests", repeated: (id) => get(id, "no path") },
  { name: "pings", repeated: () => PING },
  { name: "pings, unread", repeated: () => PING, neverReads: true },
  { name: "settings, unread", opening: DOWNLOADS, repeated: () => NO_WINDOW, neverReads: true },
  { name: "probes, unread", repeated: (id) => get(id, "/.muster/up"), neverReads: true },
  { name: "empty DATA", opening: [post(1, "/checksum")], repeated: () => EMPTY_DATA },
  {
    name: "empty CONTINUATION",
    opening: [frame(FRAME.headers, 0, 1)],
    repeated: () => EMPTY_CONTINUATION,
  },
  { name: "one-byte DATA", opening: [post(1, "/checksum")], repeated: () => ONE_BYTE_DATA },
  {
    name: "one-byte DATA, stalled worker",
    opening: STREAMS.map((id) => post(id, "/stall")),
    repeated: () => BYTE_FOR_EACH,
  },
  {
    name: "window updates",
    opening: [NO_WINDOW, get(1, "/endless")],
    repeated: () => ONE_BYTE_WINDOWS,
  },
  { name: "downloads, unread", opening: [...WIDE_WINDOWS, ...DOWNLOADS], neverReads: true },
  { name: "downloads, no window", opening: [NO_WINDOW, ...DOWNLOADS, get(99, "/endless?1")] },
];

/** Zeros keep the threads busy, and digits fill the buffers. Each flood has 400 streams. */
const COMPRESSED_FLOODS: readonly Flood[] = ["zeros", "hex"].flatMap((text) => {
  const fields = { ":method": "GET", ":path": `/endless-${text}`, "accept-encoding": "gzip" };
  const downloads = Array.from({ length: 100 }, (_, index) => headersFrame(2 * index + 1, fields));
  return [
    { name: `${text}, unread`, opening: [...WIDE_WINDOWS, ...downloads], neverReads: true },
    { name: `${text}, no window`, opening: [NO_WINDOW, ...downloads] },
  ];
});

/** A way to reach the proxy, and the floods that it can carry. */
export interface Transport {
  readonly name: string;
  readonly port: number;
  /** The ALPN protocol, for TLS. */
  readonly protocol?: string;
  readonly preface?: Buffer;
  readonly shapes: readonly Flood[];
}

export const TRANSPORTS: readonly Transport[] = [
  { name: "HTTP/1", port: PORTS.plain, shapes: HTTP1_FLOODS },
  { name: "HTTP/1 over TLS", port: PORTS.secure, protocol: "http/1.1", shapes: HTTP1_FLOODS },
  {
    name: "HTTP/2 over TLS",
    port: PORTS.secure,
    protocol: "h2",
    preface: PREFACE,
    shapes: HTTP2_FLOODS,
  },
  { name: "h2c", port: PORTS.plainH2c, preface: PREFACE, shapes: HTTP2_FLOODS },
  {
    name: "compress",
    port: PORTS.compressed,
    protocol: "h2",
    preface: PREFACE,
    shapes: COMPRESSED_FLOODS,
  },
];

function get(stream: number, path: string): Buffer {
  return headersFrame(stream, { ":method": "GET", ":path": path });
}

function post(stream: number, path: string): Buffer {
  return headersFrame(stream, { ":path": path }, false);
}
