/** Limits of measuring, each with its unit and reason. */

/** Milliseconds for which a measurement is reused: it starts processes, and anyone may ask. */
export const USAGE_REUSE_MS = 2_500;
/** Milliseconds that a CPU rate must span: the kernel counts in steps of ten. */
export const USAGE_SHORTEST_MS = 400;
/** Milliseconds after which a measurement says nothing about now: two slow scrape intervals. */
export const USAGE_STALE_MS = 120_000;
/** Milliseconds that a reply waits for a measurement: half of what a survey gives a member. */
export const USAGE_WAIT_MS = 1_000;
