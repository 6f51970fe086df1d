/**
 * Streams: calls that carry chunks in both directions before their reply.
 *
 *     caller ── input, end, credit ──► Pipe ──► Pipe ──► handler
 *            ◄── chunk, input-credit ──    ◄──      ◄──
 *
 * Routing, access control, cancellation and the reply are those of any call. Each process on the
 * way has one `Pipe`, whose two sides are attached to local code or to the next process. Credit
 * passes through unchanged, so the whole path holds one window per direction. A fast reader
 * offers a wider one, which each process on the way passes on if its connections have room.
 *
 * | owns                                            | file               |
 * |-------------------------------------------------|--------------------|
 * | credit in one direction; what a chunk may be    | `flow.ts`          |
 * | both directions, their messages, the idle timer | `pipe.ts`          |
 * | reading and writing a flow from local code      | `endpoints.ts`     |
 * | the stream that a caller holds                  | `caller_stream.ts` |
 * | running a handler that yields                   | `generators.ts`    |
 * | sharing a connection with calls                 | `outbox.ts`        |
 * | metrics                                         | `stream_counts.ts` |
 * | bounds                                          | `limits.ts`        |
 *
 * @module
 */
export * from "./caller_stream.ts";
export * from "./endpoints.ts";
export * from "./flow.ts";
export * from "./generators.ts";
export * from "./limits.ts";
export * from "./outbox.ts";
export * from "./pipe.ts";
export * from "./stream_counts.ts";
