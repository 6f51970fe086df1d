import type { Buffer } from "node:buffer";

/** Our side of the connection. */
export type Http2Role = "server" | "client";

/**
 * What `Http2Machine` reports about a stream to its *driver*, the code that owns the socket. In
 * fields and trailers, names and values alternate.
 */
export type Http2Event =
  /** A valid request or response, including 1xx. Pseudo-headers come first. */
  | { type: "head"; stream: number; fields: string[]; isEnd: boolean }
  /** In place of `head`. The driver answers 431 or resets. No `data` or `end` follows. */
  | { type: "oversized"; stream: number }
  /** A non-empty view of the input, never beyond `content-length`. */
  | { type: "data"; stream: number; bytes: Buffer }
  /** The peer's message is complete, and its length is right. Not after a head with `isEnd`. */
  | { type: "end"; stream: number; trailers: string[] }
  /** In place of `head`, or later. The stream is silent until the driver rejects or resets it. */
  | { type: "malformed"; stream: number; reason: string }
  /** There is room again after `sendData` returned false. Not after `end` was called. */
  | { type: "writable"; stream: number }
  /** Our END_STREAM has been taken while the peer's side is still open. */
  | { type: "sent"; stream: number }
  /** The last event of every stream, and the only one of a stream that the machine refuses. */
  | { type: "closed"; stream: number; resetCode: number | undefined };
