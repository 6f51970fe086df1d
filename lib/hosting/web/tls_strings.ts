import { Buffer } from "node:buffer";
import type { TLSSocket } from "node:tls";

/** In a batch of writes, Deno's TLS socket sends every string as UTF-8, whatever its encoding. */
export function keepEncodings(socket: TLSSocket): void {
  const { _writev: writev } = socket;
  socket._writev = (chunks, done): void => {
    for (const each of chunks) {
      if (typeof each.chunk !== "string") continue;
      each.chunk = Buffer.from(each.chunk, each.encoding);
      each.encoding = "buffer" as BufferEncoding;
    }
    writev?.call(socket, chunks, done);
  };
}
