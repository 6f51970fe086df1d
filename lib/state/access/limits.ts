/** The bounds of how the shared state is reached, each with its unit and why that number. */

/**
 * Milliseconds that a request waits for a master while so many voters are dead that none can be
 * elected: less than `LEADER_WAIT_MS`, as waiting is likely to be in vain.
 */
export const NO_QUORUM_WAIT_MS = 500;
/**
 * Milliseconds that a node keeps of its caller's time for the answer's way back, or a fifth where
 * that is less: timers of a busy machine are late by tens of milliseconds.
 */
export const ANSWER_MARGIN_MS = 100;
/** Commands of one node's session under way at once: half of what a session remembers. */
export const SESSION_COMMANDS = 512;
/** Commands in one request at the most: what they share costs each of them hardly anything then. */
export const COMMANDS_TOGETHER = 128;
/** Bytes of their values, unless the first alone is larger: the request fits a frame. */
export const BYTES_TOGETHER = 524_288;
/**
 * Milliseconds for which each command is sent by itself after several in one request were refused:
 * a member of an earlier version does so, and it is replaced within minutes.
 */
export const SINGLY_MS = 60_000;
/**
 * Milliseconds of silence after which a node's session ends: longer than any election or restart.
 */
export const SESSION_TTL_MS = 60_000;
/**
 * Milliseconds between two tries to keep a lease alive, or to wait for a lock, while none succeeds.
 */
export const LEASE_RETRY_MS = 100;
/**
 * Milliseconds that a caller who gets no lock or lease waits until its place in the queue, or what
 * was granted just then, is given back. It is given back all the same, or goes with its lease.
 */
export const GIVE_BACK_MS = 1_000;
/** Unacknowledged requests to a new master: tens of milliseconds on a machine short of CPU. */
export const MIN_WINDOW = 64;
/** Unacknowledged requests to a master that keeps up: enough to fill a connection between sites. */
export const MAX_WINDOW = 4_096;
/** Milliseconds of queueing delay that halve the window: a tenth of the usual election timeout. */
export const WINDOW_DELAY_MS = 70;
