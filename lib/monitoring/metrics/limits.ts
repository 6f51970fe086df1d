/** Limits on measuring the CPU and memory use of a host and its programs. */

/** Milliseconds for which a measurement is cached: it spawns processes, and any client may ask. */
export const USAGE_REUSE_MS = 2_500;
/** Milliseconds that a CPU rate must span at least: the kernel counts CPU time in 10 ms ticks. */
export const USAGE_SHORTEST_MS = 400;
/** Milliseconds after which a measurement is too old to report: two slow scrape intervals. */
export const USAGE_STALE_MS = 120_000;
/** Milliseconds that a reply waits for a measurement: half the timeout for a member's metrics. */
export const USAGE_WAIT_MS = 1_000;
