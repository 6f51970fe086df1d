/**
 * The transport for `lib/base/etcd_protocol`: gRPC over the runtime's HTTP/2. It needs only network
 * permission, and loads only with the etcd backend.
 *
 *     HttpEtcdClient ─┬─ at most 1,000 requests in flight
 *                     ├─ Credentials: one shared token
 *                     └─ Endpoint per address ─ Connection per purpose ─┬─ askOnce
 *                                                                       └─ MessageStream
 *
 * An endpoint that does not finish its handshake within a second is skipped. Request timeouts and
 * pings detect one that goes silent later.
 *
 * | owns                            | file                |
 * |---------------------------------|---------------------|
 * | endpoint selection and retries  | `http_client.ts`    |
 * | an address and its connections  | `endpoint.ts`       |
 * | a connection and its liveness   | `connection.ts`     |
 * | the addresses behind a name     | `host_addresses.ts` |
 * | the CAs trusted by default      | `system_ca.ts`      |
 * | unary calls                     | `single_call.ts`    |
 * | bidirectional streams           | `message_stream.ts` |
 * | the limit on requests in flight | `request_limiter.ts`|
 *
 * @module
 */
export type { EtcdTls } from "./connection.ts";
export { type EtcdClientOptions, type EtcdUser, HttpEtcdClient } from "./http_client.ts";
