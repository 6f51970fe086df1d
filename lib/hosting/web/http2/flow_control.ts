import type { Connection } from "./connection.ts";
import { ConnectionError, ERROR_CODES, FRAME, MAX_31_BITS } from "./frames.ts";
import { HTTP2_CREDIT_BYTES } from "./limits.ts";
import type { Stream } from "./stream.ts";

/** Refills the connection's window as soon as DATA arrives, so a stalled stream blocks no other. */
export function creditConnection(connection: Connection, bytes: number): void {
  connection.creditBytes += bytes;
  if (connection.creditBytes < HTTP2_CREDIT_BYTES) return;
  connection.writer.integerFrame(FRAME.windowUpdate, 0, connection.creditBytes);
  connection.creditBytes = 0;
}

/** Lets the peer send more on a stream. */
export function creditStream(connection: Connection, stream: Stream, bytes: number): void {
  const credit = stream.addCredit(bytes);
  if (credit > 0) connection.writer.integerFrame(FRAME.windowUpdate, stream.id, credit);
}

/** Applies the peer's WINDOW_UPDATE for the connection (RFC 9113, 6.9). */
export function growConnectionWindow(connection: Connection, bytes: number): void {
  if (bytes === 0) throw new ConnectionError("protocolError", "Empty window update");
  connection.sendWindow = checkedWindow(connection.sendWindow + bytes);
}

/** Applies the peer's WINDOW_UPDATE for a stream. */
export function growStreamWindow(connection: Connection, id: number, bytes: number): void {
  const stream = connection.streamOfFrame(id);
  if (stream === undefined) return;
  if (bytes === 0) connection.reset(id, ERROR_CODES.protocolError);
  else if (stream.sendWindow + bytes > MAX_31_BITS) {
    connection.reset(id, ERROR_CODES.flowControlError);
  } else {
    stream.changeSendWindow(bytes);
    connection.scheduler.update(stream);
  }
}

/** Applies the peer's SETTINGS_INITIAL_WINDOW_SIZE, also to the open streams (6.9.2). */
export function setInitialWindow(connection: Connection, bytes: number): void {
  const change = bytes - connection.initialWindow;
  connection.initialWindow = bytes;
  for (const stream of connection.streams.values()) {
    checkedWindow(stream.sendWindow + change);
    stream.changeSendWindow(change);
    connection.scheduler.update(stream);
  }
}

/** Returns the size of a window, or throws if it is too large. */
export function checkedWindow(bytes: number): number {
  if (bytes > MAX_31_BITS) throw new ConnectionError("flowControlError", "Window too large");
  return bytes;
}
