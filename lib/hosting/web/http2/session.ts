import http2, { type ClientHttp2Session, type Http2Session, type Http2Stream } from "node:http2";
import type { Socket } from "node:net";
import { Duplex } from "node:stream";
import { setImmediate } from "node:timers";
import { HTTP2_UNREAD_BYTES, HTTP2_WINDOW_BYTES, RESPONSE_HEADER_BYTES } from "../limits.ts";

/** After GOAWAY, Deno would free the session within its parser, and crash (denoland/deno#36788). */
export function deferDestroy(session: Http2Session, before?: () => void): void {
  const destroy = session.destroy.bind(session);
  session.destroy = (...args) =>
    void setImmediate(() => {
      before?.();
      destroy(...args);
    });
}

/** Reports END_STREAM. A reset with NO_ERROR emits the same events, but closes the stream first. */
export function onEndStream(stream: Http2Stream, ended: () => void): void {
  const push = stream.push.bind(stream);
  stream.push = (chunk) => {
    if (chunk === null && !stream.closed && !stream.destroyed) ended();
    return push(chunk);
  };
}

/** Starts HTTP/2 on a connection to a worker. The session and the socket end together. */
export function workerSession(socket: Socket): ClientHttp2Session {
  // Given the socket itself, the session would take over its handle.
  const carrier = new Duplex({
    read(): void {},
    write(chunk, _encoding, done): void {
      socket.write(chunk);
      if (socket.writableLength > HTTP2_UNREAD_BYTES) socket.destroy();
      done();
    },
  }).on("error", () => {});
  const options = {
    createConnection: () => carrier,
    settings: {
      enablePush: false,
      initialWindowSize: HTTP2_WINDOW_BYTES,
      maxHeaderListSize: RESPONSE_HEADER_BYTES,
    },
    strictSingleValueFields: false,
  };
  const session = http2.connect("http://127.0.0.1", options);
  deferDestroy(session);
  const close = () => socket.destroy();
  socket.on("data", (chunk) => carrier.push(chunk)).on("error", close);
  socket.on("close", () => session.destroy(new Error("it closed the connection")));
  return session.on("error", close).on("close", close);
}
