/** Export limits, each with its unit and reason. */

/** Milliseconds until an export times out: the collector is near, and the next batch waits. */
export const COLLECTOR_MS = 2_000;
/** Milliseconds that a stopping node waits for its last export: too short to notice. */
export const LAST_SPANS_MS = 250;
/** Milliseconds of the longest `Retry-After` honoured: a wrong one must not end tracing. */
export const RETRY_AFTER_MS = 600_000;
