/**
 * Traces: what became of a call at each node that it came by, told to a collector of OpenTelemetry.
 * `README.md` says how to look at them. It is loaded only where `--trace` asks for it.
 *
 *     node.call ──► call greet ─► serve greet                      a call of a program that is a member
 *     a client  ──► pass greet ─► call greet ─► serve greet        … of one that is none
 *                      │             │              │
 *                      └─────────────┴──────────────┴──► Tracer ─► SpanQueue ─► Collector ─► OTLP over HTTP
 *
 * The code that makes and serves calls knows a `CallTracer`, and has none on a node that does not
 * trace: then a call costs a few branches. Where a call begins it is decided whether it is traced;
 * members that get it without a trace do not decide anew. Each try of a call is a span of its own,
 * beside the others.
 *
 * | owns                                                 | file           |
 * |------------------------------------------------------|----------------|
 * | it as a part of a node, and what `--trace` says      | `tracing.ts`   |
 * | the `OTEL_…` variables                               | `environment.ts` |
 * | spans of calls, and of the shared state              | `tracer.ts`    |
 * | what waits for the collector, and how it reads spans | `spans/`       |
 * | the collector, which may be slow or dead             | `collector.ts` |
 * | bounds                                               | `limits.ts`    |
 *
 * @module
 */
export * from "./collector.ts";
export * from "./environment.ts";
export * from "./limits.ts";
export type { Span } from "./spans/mod.ts";
export * from "./tracer.ts";
export * from "./tracing.ts";
