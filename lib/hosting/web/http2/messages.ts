import type { Connection } from "./connection.ts";
import { isInterim, screenFields, screenRequest, screenResponse } from "./fields.ts";
import { creditConnection, creditStream } from "./flow_control.ts";
import { ConnectionError, ERROR_CODES, type FrameHead } from "./frames.ts";
import type { Stream } from "./stream.ts";

const TOO_SHORT = "the body is shorter than its content-length";

/** Takes a head or trailers (RFC 9113, 8.1). `fields` is `undefined` if they exceed the limits. */
export function receiveFields(
  connection: Connection,
  id: number,
  fields: string[] | undefined,
  isEnd: boolean,
): void {
  const stream = findOrOpen(connection, id);
  switch (stream?.incoming) {
    case "head":
      if (fields !== undefined) return receiveHead(connection, stream, fields, isEnd);
      stream.receiveOversizedHead();
      connection.events.push({ type: "oversized", stream: id });
      return isEnd ? endIncoming(connection, stream) : undefined;
    case "body":
      return receiveTrailers(connection, stream, fields, isEnd);
    case "oversized":
      return isEnd ? endIncoming(connection, stream) : undefined;
    case "ended":
      return connection.reset(id, ERROR_CODES.streamClosed);
  }
}

/** Judges a DATA frame before its bytes. They are delivered only if the stream stays at `body`. */
export function admitData(connection: Connection, head: FrameHead, bodyBytes: number): void {
  const stream = connection.streamOfFrame(head.stream);
  creditConnection(connection, head.length);
  if (stream === undefined && connection.mayHaveReset(head.stream)) return;
  if (stream === undefined || stream.incoming === "ended") {
    return connection.reset(head.stream, ERROR_CODES.streamClosed);
  }
  const window = stream.useReceiveWindow(head.length);
  if (window < 0) return connection.reset(stream.id, ERROR_CODES.flowControlError);
  if (stream.incoming === "head") malformed(connection, stream, "the body precedes the head");
  else if (stream.incoming === "body") {
    const missingBytes = stream.receiveBody(bodyBytes);
    if (missingBytes < 0) malformed(connection, stream, "the body is too long");
  }
  // Padding and discarded bytes reach no reader, so their share of the window is returned now.
  const deliveredBytes = stream.incoming === "body" ? bodyBytes : 0;
  creditStream(connection, stream, head.length - deliveredBytes);
}

/** Takes END_STREAM after a body. */
export function receiveEnd(connection: Connection, stream: Stream, trailers: string[]): void {
  if (stream.incoming === "malformed") return;
  if (stream.incoming === "body") {
    if (stream.lacksBytes) return malformed(connection, stream, TOO_SHORT);
    connection.events.push({ type: "end", stream: stream.id, trailers });
  }
  endIncoming(connection, stream);
}

/** The stream of a header block, or `undefined` if the block is to be discarded. */
function findOrOpen(connection: Connection, id: number): Stream | undefined {
  if (connection.isServer && id > connection.lastStream && id % 2 === 1) {
    const { acceptsStreams } = connection;
    const stream = connection.open(id);
    if (acceptsStreams) return stream;
    connection.reset(id, ERROR_CODES.refusedStream);
  }
  const stream = connection.streamOfFrame(id);
  if (stream !== undefined || connection.mayHaveReset(id)) return stream;
  // An older ID may have been skipped, and then it is out of order (5.1.1).
  const code = id === connection.lastStream ? "streamClosed" : "protocolError";
  throw new ConnectionError(code, "HEADERS on a closed stream");
}

function receiveHead(
  connection: Connection,
  stream: Stream,
  fields: string[],
  isEnd: boolean,
): void {
  const summary = connection.isServer ? screenRequest(fields) : screenResponse(fields);
  if (typeof summary === "string") return malformed(connection, stream, summary);
  if (connection.isServer) {
    stream.receiveHead(summary.contentLength);
    connection.scheduler.prioritize(stream, summary.urgency, summary.isSequential);
  } else if (!isInterim(fields)) {
    const hasNoBody = stream.isHeadRequest || fields[1] === "204" || fields[1] === "304";
    stream.receiveHead(hasNoBody ? 0 : summary.contentLength);
  } else if (isEnd) return malformed(connection, stream, "a 1xx response ends the stream");
  if (isEnd && stream.lacksBytes) return malformed(connection, stream, TOO_SHORT);
  connection.events.push({ type: "head", stream: stream.id, fields, isEnd });
  if (isEnd) endIncoming(connection, stream);
}

function receiveTrailers(
  connection: Connection,
  stream: Stream,
  fields: string[] | undefined,
  isEnd: boolean,
): void {
  if (!isEnd) return malformed(connection, stream, "the trailers do not end the stream");
  if (fields === undefined) return malformed(connection, stream, "the trailers are too large");
  const summary = screenFields(fields, 0, connection.isServer ? "request" : "response");
  if (typeof summary === "string") malformed(connection, stream, summary);
  else receiveEnd(connection, stream, fields);
}

function endIncoming(connection: Connection, stream: Stream): void {
  stream.receiveEnd();
  if (stream.isComplete) connection.close(stream, undefined);
}

function malformed(connection: Connection, stream: Stream, reason: string): void {
  stream.markMalformed();
  connection.events.push({ type: "malformed", stream: stream.id, reason });
}
