/**
 * The sockets below HTTP. The proxy's use of the private parts of Deno's sockets is kept here.
 *
 * | owns                                                 | file                 |
 * |------------------------------------------------------|----------------------|
 * | reading and writing a socket, with back-pressure     | `channel.ts`         |
 * | one write of several pieces                          | `socket_write.ts`    |
 * | turns for connections with costly input              | `backlog_queue.ts`   |
 * | running an HTTP/2 machine on a channel               | `http2_transport.ts` |
 * | workarounds for the faults of Deno's TLS sockets     | `native_tls.ts`      |
 *
 * @module
 */
export { Channel, type ChannelListener } from "./channel.ts";
export { type Http2Listener, Http2Transport } from "./http2_transport.ts";
export { closeOnReset, repairTls, requireCloseNotify, stopReading } from "./native_tls.ts";
export { type Piece, writePieces } from "./socket_write.ts";
