import type { Millis } from "../../../base/core/mod.ts";

/** OpenTelemetry's span kinds. */
export const SPAN_KINDS = { server: 2, client: 3, producer: 4, consumer: 5 } as const;

/** A finished span. */
export interface Span {
  /** The trace: 32 hex digits. */
  readonly traceId: string;
  /** The span itself: 16 hex digits. */
  readonly spanId: string;
  /** The parent span; `undefined` for a root. */
  readonly parentId: string | undefined;
  /** The W3C `tracestate` of its call. */
  readonly traceState?: string;
  /** What was done: `call greet`. */
  readonly name: string;
  /** One of {@linkcode SPAN_KINDS}. */
  readonly kind: typeof SPAN_KINDS[keyof typeof SPAN_KINDS];
  /** The start, in fractional Unix milliseconds. */
  readonly startedAt: number;
  /** How long it took. */
  readonly tookMs: Millis;
  /** OpenTelemetry and `muster.*` attributes. */
  readonly attributes: Readonly<Record<string, string | number>>;
  /** The code of the error that it ended with. */
  readonly error: string | undefined;
}
