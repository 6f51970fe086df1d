import type { Buffer } from "node:buffer";
import { HTTP2_STREAMS, REQUEST_HEADER_BYTES, RESPONSE_HEADER_BYTES } from "../limits.ts";
import type { Connection } from "./connection.ts";
import { checkedWindow, setInitialWindow } from "./flow_control.ts";
import {
  ConnectionError,
  DEFAULT_WINDOW_BYTES,
  FLAG,
  FRAME,
  PAYLOAD_BYTES,
  PREFACE,
  SETTING,
} from "./frames.ts";
import {
  HTTP2_CONNECTION_WINDOW_BYTES,
  HTTP2_REQUEST_WINDOW_BYTES,
  HTTP2_RESPONSE_WINDOW_BYTES,
} from "./limits.ts";

const SETTING_BYTES = 6;
// We enforce these without waiting for the ACK: at worst, the peer gets a stream refused.
const SERVER_SETTINGS = [
  { id: SETTING.maxConcurrentStreams, value: HTTP2_STREAMS },
  { id: SETTING.initialWindowSize, value: HTTP2_REQUEST_WINDOW_BYTES },
  // Above our own limit, so that a visitor with too many cookies gets a 431 and not an error.
  { id: SETTING.maxHeaderListSize, value: 2 * REQUEST_HEADER_BYTES },
];
const CLIENT_SETTINGS = [
  { id: SETTING.enablePush, value: 0 },
  { id: SETTING.initialWindowSize, value: HTTP2_RESPONSE_WINDOW_BYTES },
  { id: SETTING.maxHeaderListSize, value: RESPONSE_HEADER_BYTES },
];

/** Writes what begins our side of a connection (RFC 9113, 3.4). */
export function sendPreface({ writer, isServer }: Connection): void {
  if (!isServer) writer.latin1(PREFACE);
  const settings = isServer ? SERVER_SETTINGS : CLIENT_SETTINGS;
  writer.head(FRAME.settings, 0, 0, SETTING_BYTES * settings.length);
  for (const { id, value } of settings) {
    writer.integer(id, 2);
    writer.integer(value, 4);
  }
  writer.integerFrame(FRAME.windowUpdate, 0, HTTP2_CONNECTION_WINDOW_BYTES - DEFAULT_WINDOW_BYTES);
}

/** Applies and acknowledges the peer's SETTINGS. Unknown ones are ignored (6.5.2). */
export function receiveSettings(connection: Connection, payload: Buffer): void {
  let { initialWindow } = connection;
  for (let at = 0; at < payload.length; at += SETTING_BYTES) {
    const id = payload.readUInt16BE(at);
    const value = payload.readUInt32BE(at + 2);
    if (!isValidSetting(id, value, connection.isServer)) {
      throw new ConnectionError("protocolError", `Invalid value for setting ${id}`);
    }
    if (id === SETTING.headerTableSize) connection.encoder.resize(value);
    else if (id === SETTING.initialWindowSize) initialWindow = checkedWindow(value);
    else if (id === SETTING.maxConcurrentStreams && !connection.isServer) {
      connection.maxStreams = Math.min(value, HTTP2_STREAMS);
    }
  }
  // This visits every stream, so it runs once however often the frame repeats the setting.
  setInitialWindow(connection, initialWindow);
  connection.writer.head(FRAME.settings, FLAG.ack, 0, 0);
}

function isValidSetting(id: number, value: number, isFromClient: boolean): boolean {
  if (id === SETTING.enablePush) return value === 0 || (value === 1 && isFromClient);
  return id !== SETTING.maxFrameSize || (value >= PAYLOAD_BYTES && value < 2 ** 24);
}
