/** Limits on access to the shared state. */

/**
 * Milliseconds that a request waits for a master while too many voters are dead to elect one.
 * Shorter than `LEADER_WAIT_MS`, since waiting is unlikely to help.
 */
export const NO_QUORUM_WAIT_MS = 500;
/**
 * Milliseconds of the caller's timeout (at most a fifth of it) reserved for delivering the reply:
 * timers on a busy machine are tens of milliseconds late.
 */
export const ANSWER_MARGIN_MS = 100;
/** Commands in flight per session: half the results that a session retains. */
export const SESSION_COMMANDS = 512;
/** Commands per batch: enough to make the per-request overhead negligible. */
export const COMMANDS_TOGETHER = 128;
/** Bytes of values per batch, unless the first alone is larger: the request fits a frame. */
export const BYTES_TOGETHER = 524_288;
/** Idle milliseconds until a node's session expires: longer than any election or restart. */
export const SESSION_TTL_MS = 60_000;
/** Milliseconds between retries of a failed keep-alive or lock request: many fit a lease. */
export const LEASE_RETRY_MS = 100;
/**
 * Milliseconds that a failed lock or lease request waits for its cleanup (revoking the lease and
 * its place in the queue). After that the cleanup continues in the background, or the lease
 * expires.
 */
export const GIVE_BACK_MS = 1_000;
/** Unacknowledged requests to a new master: tens of milliseconds on a machine short of CPU. */
export const MIN_WINDOW = 64;
/** Unacknowledged requests to a master that keeps up: enough to fill a connection between sites. */
export const MAX_WINDOW = 4_096;
/** Milliseconds of queueing delay that halve the window: a tenth of the usual election timeout. */
export const WINDOW_DELAY_MS = 70;
