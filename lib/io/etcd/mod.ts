/**
 * The sockets behind `lib/etcd/protocol`: gRPC over the platform's HTTP/2, with nothing but
 * the permission to connect. Only a node whose state is on etcd loads this folder.
 *
 *     HttpEtcdClient ─┬─ CallTurns: 1,000 requests under way
 *                     ├─ Credentials: one token for all
 *                     └─ Endpoint, one an address ─ Connection, one a purpose ─┬─ askOnce
 *                                                                              └─ MessageStream
 *
 * An endpoint that does not greet within a second is passed over. One that greeted and went silent
 * is found out by unanswered requests, and by signs of life that its connections ask for.
 *
 * | owns                                                    | file                         |
 * |---------------------------------------------------------|------------------------------|
 * | which endpoint is asked, and what is asked again        | `http_client.ts`             |
 * | an address with its connections                         | `endpoint.ts`                |
 * | a connection, and whether the other side lives          | `connection.ts`              |
 * | the addresses behind a name                             | `host_addresses.ts`          |
 * | the CAs trusted by default                              | `system_ca.ts`               |
 * | a request with one answer                               | `single_call.ts`             |
 * | a stream both ways                                      | `message_stream.ts`          |
 * | how much is under way                                   | `call_turns.ts`              |
 *
 * @module
 */
export type { EtcdTls } from "./connection.ts";
export { type EtcdClientOptions, type EtcdUser, HttpEtcdClient } from "./http_client.ts";
