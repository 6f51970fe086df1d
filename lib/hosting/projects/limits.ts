/** The bounds of operations on projects, each with its unit and reason. */

/** Steps of an operation: a few for each application that a cluster can have. */
export const STEPS = 2_048;
/** Steps that run at once: each rollout makes every member work. */
export const STEPS_AT_ONCE = 3;
/** Bytes of all operations when one starts. etcd stores them in one value, of at most 1.5 MiB. */
export const OPERATIONS_BYTES = 1_000_000;
/** Operations that are kept after their end, for those who follow them. */
export const KEPT_OPERATIONS = 32;
/** The latest lines that a step keeps: a follower reads them every second. */
export const STEP_LINES = 20;
/** Characters of such a line, or of an error: a few sentences, or a statement that has failed. */
export const LINE_CHARACTERS = 2_000;
/** Milliseconds that one `follow` may wait. It also bounds the delay of a rollout's output. */
export const FOLLOW_MS = 1_000;
/** Milliseconds for a member's request to the master: it covers an election. */
export const MASTER_CALL_MS = 15_000;
/** Milliseconds for which a step is retried during an outage: a host can reboot. */
export const STEP_RETRY_MS = 120_000;
/** Milliseconds before the first retry of a step; the pause then doubles. */
export const FIRST_RETRY_MS = 1_000;
/** Milliseconds of the longest such pause. An attempt may download a backup. */
export const LONGEST_RETRY_MS = 60_000;
/** Milliseconds between checks that a paused application has stopped: the site is down. */
export const PAUSE_CHECK_MS = 250;
/** Milliseconds for the programs of a paused application to stop: beyond usual grace periods. */
export const PAUSE_WAIT_MS = 600_000;
/** Milliseconds for a member to fetch an upload: 1 GiB takes as long at 5 Mbit/s. */
export const FETCH_MS = 1_800_000;
/** Milliseconds between two renewals of the uploads, which members keep for an hour. */
export const UPLOAD_RENEWAL_MS = 600_000;
