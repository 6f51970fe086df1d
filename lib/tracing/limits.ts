/** The bounds of what a collector may cost a node, each with its unit and why that number. */

/** Milliseconds that a collector has to answer a message: it is near, and the next one waits. */
export const COLLECTOR_MS = 2_000;
/** Milliseconds that a node which goes waits for its last spans to be taken: nobody sees that. */
export const LAST_SPANS_MS = 250;
/** Milliseconds of the longest `Retry-After` honoured: a wrong one must not end tracing. */
export const RETRY_AFTER_MS = 600_000;
