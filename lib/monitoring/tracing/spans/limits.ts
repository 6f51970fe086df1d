/** Batching limits, each with its unit and reason. */

/** Spans queued for export: a few busy seconds, in 2 MB; beyond that new ones are dropped. */
export const SPANS_WAITING = 2_048;
/** Spans per export: about 300 kB, and most collectors accept 4 MB. */
export const SPANS_PER_BATCH = 512;
/** Milliseconds between exports, so that traces appear soon. */
export const BATCH_MS = 1_000;
