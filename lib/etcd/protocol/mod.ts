/**
 * The port by which a node speaks with an etcd: `lib/io/etcd` has the real one, the tests a false
 * one. Nothing of it is loaded by a node that keeps its state itself.
 *
 * | owns                                                  | file           |
 * |-------------------------------------------------------|----------------|
 * | requests, streams, errors                             | `client.ts`    |
 * | what is said                                          | `messages.ts`  |
 * | what changes nothing, and what was certainly not done | `certainty.ts` |
 * | the protobuf encoding of messages                     | `schemas.ts`, `protobuf.ts` |
 * | gRPC framing and status                               | `answer_reader.ts` |
 * | limits of a connection                                | `limits.ts`    |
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
