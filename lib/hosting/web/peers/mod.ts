/**
 * Connections between the members' proxies. This code runs in the proxy process.
 *
 *     sender                                      receiver's proxy port
 *     {from, to, kind, program} ────────────────► checks the certificate's pin, then the right
 *                               ◄──────────────── {} and the stream's bytes, or {refused}
 *
 * Each stream is a TLS connection of its own, so TCP does the flow control. Each proxy also keeps a
 * connection of the kind `probe` to every peer, which carries heartbeats and that peer's ready
 * programs. None of this needs the node or a quorum.
 *
 * | owns                                              | file              |
 * |---------------------------------------------------|-------------------|
 * | what forwarding and private ports use             | `types.ts`        |
 * | following the node's plan; rights; announcements  | `peer_network.ts` |
 * | one peer: its probes and its streams              | `peer_link.ts`    |
 * | the port, until a connection has sent its preface | `peer_port.ts`    |
 * | opening a connection                              | `dial.ts`         |
 * | mutual TLS with pins and back-pressure            | `peer_tls.ts`     |
 * | the lines of JSON                                 | `lines.ts`        |
 * | limits                                            | `limits.ts`       |
 *
 * @module
 */
export { PeerNetwork } from "./peer_network.ts";
export * from "./types.ts";
