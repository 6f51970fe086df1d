/**
 * Spans and their export queue. Pure: `Collector` does the sending.
 *
 * | owns                   | file            |
 * |------------------------|-----------------|
 * | the span type          | `span.ts`       |
 * | batching and retries   | `span_queue.ts` |
 * | the OTLP JSON encoding | `otlp_json.ts`  |
 * | limits                 | `limits.ts`     |
 *
 * @module
 */
export * from "./limits.ts";
export * from "./otlp_json.ts";
export * from "./span.ts";
export * from "./span_queue.ts";
