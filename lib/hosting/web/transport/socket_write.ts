import { Buffer } from "node:buffer";
import type { Duplex } from "node:stream";
import { BATCH_PIECES } from "../limits.ts";

/** The encoding that streams pass to `_write` with a buffer. */
const AS_BYTES = "buffer" as BufferEncoding;

/** Bytes, or a Latin-1 string. */
export type Piece = Uint8Array | string;

/**
 * Writes non-empty pieces, which have `bytes` in all, with one system call. It bypasses the
 * stream's queue, which costs a tick, so the caller must wait for `done` before it writes again.
 */
export function writePieces(
  socket: Duplex,
  pieces: readonly Piece[],
  bytes: number,
  done: (error?: Error | null) => void,
): void {
  const first = pieces[0] as Piece;
  // In a batch, Deno's TLS socket would send every string as UTF-8, whatever its encoding.
  const mayBatch = pieces.length <= BATCH_PIECES && !("encrypted" in socket);
  // The socket's previous owner may have left a write in the stream's queue.
  if (socket.writableLength > 0) socket.write(joined(pieces, bytes), done);
  else if (pieces.length === 1) socket._write(first, encodingOf(first), done);
  else if (!mayBatch) socket._write(joined(pieces, bytes), AS_BYTES, done);
  else socket._writev?.(pieces.map((chunk) => ({ chunk, encoding: encodingOf(chunk) })), done);
}

function encodingOf(piece: Piece): BufferEncoding {
  return typeof piece === "string" ? "latin1" : AS_BYTES;
}

function joined(pieces: readonly Piece[], bytes: number): Uint8Array {
  const whole = Buffer.allocUnsafe(bytes);
  let at = 0;
  for (const piece of pieces) {
    if (typeof piece === "string") copyLatin1(piece, whole, at);
    else whole.set(piece, at);
    at += piece.length;
  }
  return whole;
}

/** Deno's `Buffer.write` would first build an array of the character codes. */
function copyLatin1(text: string, target: Uint8Array, start: number): void {
  for (let at = 0; at < text.length; at++) target[start + at] = text.charCodeAt(at);
}
