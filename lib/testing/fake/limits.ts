/** Limits of a fake cluster. */

/** Milliseconds of real time for a handler or a whole job: a hang must fail its test. */
export const RUN_TIMEOUT_MS = 10_000;
/** Runs of one job. Each replays all earlier ones, so an endless workflow must be stopped early. */
export const MAX_RUNS = 1_000;
