/** The bounds on running `admin.py usage`, the script that measures a PostgreSQL server. */

/** Milliseconds between two runs of the script, so that viewers cannot keep a core busy. */
export const MEASURE_PAUSE_MS = 1_000;
/** Milliseconds after which the script is stopped. Its own timeout for connecting is shorter. */
export const MEASURE_MS = 30_000;
/** Milliseconds from SIGTERM to SIGKILL for the script, which has nothing to clean up. */
export const MEASURE_GRACE_MS = 1_000;
/** Bytes of the script's output: 200 databases and 10 queries fit, even if all is escaped. */
export const MEASURE_OUTPUT_BYTES = 524_288;
/** Items of each array in that output: more than the script prints. */
export const MEASURE_ITEMS = 1_000;
/** Characters of the script's error message: one from libpq fits. */
export const MEASURE_ERROR_CHARACTERS = 300;
