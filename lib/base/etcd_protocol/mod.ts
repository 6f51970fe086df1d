/**
 * The etcd client interface, implemented in `lib/base/io/etcd` and faked in tests. Nodes with the
 * embedded backend do not load it.
 *
 * | owns                              | file                        |
 * |-----------------------------------|-----------------------------|
 * | calls, streams, errors            | `client.ts`                 |
 * | message types                     | `messages.ts`               |
 * | which requests are safe to retry  | `certainty.ts`              |
 * | the protobuf encoding of messages | `schemas.ts`, `protobuf.ts` |
 * | gRPC framing and status           | `answer_reader.ts`          |
 * | limits of a connection            | `limits.ts`                 |
 *
 * @module
 */
export * from "./certainty.ts";
export * from "./client.ts";
export type * from "./messages.ts";
export * from "./answer_reader.ts";
export * from "./limits.ts";
export * from "./protobuf.ts";
export * from "./schemas.ts";
