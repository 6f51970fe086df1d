/**
 * The bounds of the history behind the console's charts. Its file has fixed-size *slots*, each for
 * a *row* (all metrics of one interval) or a *mark* (an event, such as a deploy).
 */

/** Bytes of one row's slot: about 300 applications, programs and queues, and 13 MB for all rows. */
export const HISTORY_ROW_BYTES = 16_384;
/** Bytes of a second slot, for the rest of a larger row: 500 applications and programs fit. */
export const HISTORY_OVERFLOW_BYTES = 65_536;
/** Bytes of one mark's slot: the longest line of an alert fits, if it is ASCII. */
export const MARK_BYTES = 512;
/** Marks kept of each kind, so a flapping member evicts no deploy. All of them fit one reply. */
export const MARKS_PER_KIND = 384;
/** Milliseconds within which equal marks count as one event: a crash is dated to the minute. */
export const SAME_MARK_MS = 90_000;
/** Milliseconds between outage checks. Two in a row must see one, which rules out an election. */
export const OUTAGE_CHECK_MS = 5_000;
/** Milliseconds between measurements of a host that runs no program: each starts a process. */
export const IDLE_USAGE_MS = 600_000;
/** Bytes of one read: parsing them takes a few milliseconds at most. */
export const HISTORY_BLOCK_BYTES = 262_144;
/** Reads and writes that wait for a slow disk: the marks of all applications come at once. */
export const HISTORY_WAITING_TASKS = 512;
/** Milliseconds that a stopping node waits for its last writes: a disk may hang. */
export const HISTORY_STOP_MS = 1_000;
/** Other members that get a copy of the master's mark: all the rest of seven voters. */
export const MARK_COPIES = 6;
/** Milliseconds for a voter to take a copy of a mark: it answers from memory. */
export const SHARE_MARK_MS = 5_000;
