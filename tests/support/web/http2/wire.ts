import type { Buffer } from "node:buffer";
import { FRAME } from "../../../../lib/hosting/web/http2/frames.ts";
import { frame } from "../http2_peers.ts";
import type { Frame } from "./frame_splitter.ts";

export { FRAME, frame };

/** The fields of a valid request. */
export const GET: readonly string[] = [
  ":method",
  "GET",
  ":scheme",
  "http",
  ":authority",
  "a",
  ":path",
  "/",
];
/** The fields of a valid response. */
export const OK: readonly string[] = [":status", "200"];

/** A big-endian integer of four bytes, as a Latin-1 string. */
export function uint32(value: number): string {
  return String.fromCharCode(...[24, 16, 8, 0].map((shift) => value >>> shift & 0xff));
}

/** An uncompressed header block. Each string must be below 127 bytes. */
export function block(fields: readonly string[]): string {
  return fields.map((text, at) => (at % 2 ? "" : "\0") + String.fromCharCode(text.length) + text)
    .join("");
}

/** HEADERS with a whole block. */
export function headers(stream: number, fields: readonly string[], isEnd = false): Buffer {
  return frame(FRAME.headers, isEnd ? 5 : 4, stream, block(fields));
}

/** DATA without padding. */
export function data(stream: number, text: string, isEnd = false): Buffer {
  return frame(FRAME.data, Number(isEnd), stream, text);
}

/** RST_STREAM. */
export function reset(stream: number, code: number): Buffer {
  return frame(FRAME.reset, 0, stream, uint32(code));
}

/** WINDOW_UPDATE. */
export function credit(stream: number, bytes: number): Buffer {
  return frame(FRAME.windowUpdate, 0, stream, uint32(bytes));
}

/** SETTINGS, with one setting for each value. */
export function setting(id: number, ...values: number[]): Buffer {
  return frame(
    FRAME.settings,
    0,
    0,
    values.map((value) => uint32(id).slice(2) + uint32(value)).join(""),
  );
}

/** GOAWAY. */
export function goAway(lastStream: number, code: number): Buffer {
  return frame(FRAME.goAway, 0, 0, uint32(lastStream) + uint32(code));
}

/** Like `data 1 5 end` for five bytes on stream 1, or `goAway 3 0` for a last stream and a code. */
export function describeFrame({ type, flags, stream, payload }: Frame): string {
  const name = Object.keys(FRAME)[type];
  const end = flags & 1 ? " end" : "";
  switch (type) {
    case FRAME.data:
      return `${name} ${stream} ${payload.length}${end}`;
    case FRAME.reset:
    case FRAME.windowUpdate:
      return `${name} ${stream} ${payload.readUInt32BE(0)}`;
    case FRAME.goAway:
      return `${name} ${payload.readUInt32BE(0)} ${payload.readUInt32BE(4)}`;
    case FRAME.settings:
    case FRAME.ping:
      return `${name}${flags & 1 ? " ack" : ""} ${payload}`.trim();
    default:
      return `${name} ${stream}${end}`;
  }
}
