/** Limits of routing, each with its unit and reason. */

/** Attempts per call: if eight members reject it, a ninth would too. */
export const TRIES = 8;
/**
 * Default retries of an idempotent call that may have run: one for a member that died, and one for
 * the next.
 */
export const REPEATS = 2;
/** Retry tokens per service and node: enough to ride out a busy member's short outage. */
export const RETRY_TOKENS = 100;
/**
 * Successful calls that earn one retry token: sustained retries add at most a tenth to the load.
 */
export const CALLS_PER_RETRY = 10;
/** Milliseconds of the first pause once every member has been tried; each further pause doubles. */
export const RETRY_PAUSE_MS = 10;
/**
 * Milliseconds that a call waits for a withdrawn service: a program moves to another member in 0.1
 * s, and a node restarts in a second or two.
 */
export const RETURN_MS = 2_000;

/** Calls in the last ten seconds that a breaker needs before it opens: fewer could be chance. */
export const BREAKER_CALLS = 20;
/** Milliseconds for which a breaker is open at first; each failed trial adds as many. */
export const BREAKER_OPEN_MS = 5_000;
/**
 * Milliseconds for which a breaker is open at most: a recovered member is found within a minute.
 */
export const BREAKER_OPEN_LONGEST_MS = 60_000;
/** Milliseconds after which another trial is allowed: the running one could take an hour. */
export const BREAKER_TRIAL_MS = 5_000;
/**
 * Milliseconds of timeout that a call needs for its `TIMEOUT` to count against the member: a
 * shorter one blames the caller's haste.
 */
export const TIMEOUT_COUNTED_MS = 1_000;
/** Milliseconds between outlier checks: each reads the counts of all members. */
export const OUTLIER_LOOK_MS = 100;
