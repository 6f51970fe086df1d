import type { Millis } from "../../core/mod.ts";

/** What a span is to the one above it, by OpenTelemetry's numbers: it answers, or it asks. */
export const SPAN_KINDS = { server: 2, client: 3, producer: 4, consumer: 5 } as const;

/** A piece of work that has ended, and belongs to a trace. */
export interface Span {
  /** The trace: 32 hex digits. */
  readonly traceId: string;
  /** The span itself: 16 hex digits. */
  readonly spanId: string;
  /** The span that it is a part of; `undefined` where the trace begins. */
  readonly parentId: string | undefined;
  /** The W3C `tracestate` of its call. */
  readonly traceState?: string;
  /** What was done: `call greet`. */
  readonly name: string;
  /** Whether it answers or asks. */
  readonly kind: typeof SPAN_KINDS[keyof typeof SPAN_KINDS];
  /** When it began, in milliseconds since 1970, with parts of them. */
  readonly startedAt: number;
  /** How long it took. */
  readonly tookMs: Millis;
  /** What else is known of it, by the names of OpenTelemetry and `muster.*`. */
  readonly attributes: Readonly<Record<string, string | number>>;
  /** The code of the error that it ended with. */
  readonly error: string | undefined;
}
