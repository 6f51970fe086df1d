import type { Span } from "./span.ts";

/** The attributes of an OpenTelemetry resource: the source of the spans. */
export type Resource = Readonly<Record<string, string>>;

const STATUS_ERROR = 2;

/** Encodes spans as an OTLP/HTTP 1.x JSON request. */
export function otlpJson(resource: Resource, version: string, spans: readonly Span[]): string {
  return JSON.stringify({
    resourceSpans: [{
      resource: { attributes: attributesOf(resource) },
      scopeSpans: [{ scope: { name: "muster", version }, spans: spans.map(spanOf) }],
    }],
  });
}

/** Characters of a collector's message that are logged. */
const MESSAGE_CHARACTERS = 200;

/**
 * Reads `partialSuccess` in the response to an export of `count` spans. Rejected spans must not be
 * sent again.
 */
export function partialSuccessOf(
  body: string,
  count: number,
): { rejected: number; reason: string } | undefined {
  try {
    const { rejectedSpans, errorMessage } = JSON.parse(body).partialSuccess ?? {};
    const rejected = Math.min(count, Math.max(0, Math.trunc(Number(rejectedSpans)) || 0));
    if (rejected === 0 && !errorMessage) return undefined;
    const quoted = JSON.stringify(String(errorMessage ?? "").slice(0, MESSAGE_CHARACTERS));
    return { rejected, reason: `it rejected ${rejected} of ${count} spans: ${quoted}` };
  } catch {
    // The status was a success, and some collectors send no JSON with it.
    return undefined;
  }
}

function spanOf(span: Span): object {
  const { traceId, spanId, parentId, name, kind, startedAt, tookMs, error } = span;
  const attributes = error === undefined
    ? span.attributes
    : { ...span.attributes, "error.type": error };
  return {
    traceId,
    spanId,
    traceState: span.traceState,
    parentSpanId: parentId,
    name,
    kind,
    startTimeUnixNano: nanoseconds(startedAt),
    endTimeUnixNano: nanoseconds(startedAt + tookMs),
    attributes: attributesOf(attributes),
    status: error === undefined ? {} : { code: STATUS_ERROR, message: error },
  };
}

/** A string, since the value exceeds 2^53. The precision is microseconds. */
function nanoseconds(ms: number): string {
  return `${Math.round(ms * 1_000)}000`;
}

function attributesOf(values: Readonly<Record<string, string | number>>): object[] {
  return Object.entries(values).map(([key, value]) => ({
    key,
    value: typeof value === "string" ? { stringValue: value } : { intValue: String(value) },
  }));
}
