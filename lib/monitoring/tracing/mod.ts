/**
 * OpenTelemetry tracing of calls. It is loaded only when tracing is configured.
 *
 *     node.call ──► call greet ─► serve greet                      a member's call
 *     a client  ──► pass greet ─► call greet ─► serve greet        a client's call
 *                      │             │              │
 *                      └─────────────┴──────────────┴──► Tracer ─► SpanQueue ─► Collector ─► OTLP over HTTP
 *
 * The call path has an optional `CallTracer`, so without tracing a call costs a few branches.
 * Sampling is decided once, where a call begins. Each attempt of a call is a sibling span.
 *
 * | owns                                   | file             |
 * |----------------------------------------|------------------|
 * | the part; parsing `--trace`            | `tracing.ts`     |
 * | the `OTEL_…` variables                 | `environment.ts` |
 * | creating spans                         | `tracer.ts`      |
 * | batching and encoding spans            | `spans/`         |
 * | exporting to a slow or dead collector  | `collector.ts`   |
 * | limits                                 | `limits.ts`      |
 *
 * @module
 */
export * from "./collector.ts";
export * from "./environment.ts";
export * from "./limits.ts";
export type { Span } from "./spans/mod.ts";
export * from "./tracer.ts";
export * from "./tracing.ts";
