/** The bounds of volumes, each with its unit and rationale. */

/** Volumes on record for an application: those that it declares, and as many that it once did. */
export const KEPT_VOLUMES = 32;
/** Previous copies of a volume on one member, at which no more are made: one screen of a list. */
export const PREVIOUS_COPIES = 32;
/** Entries of an adopted directory whose owner is checked: an archive gives all the same. */
export const OWNER_SAMPLES = 256;
/** Bytes of a marker file that are read. Muster writes fewer than 100. */
export const MARKER_BYTES = 1_024;
/** Characters of a tool's output or a member's error that are kept: a path and a reason. */
export const VOLUME_ERROR_CHARACTERS = 400;
/** Milliseconds that a view waits for a member: `muster status` waits twice as long for it. */
export const VOLUME_VIEW_MS = 1_000;
/** Milliseconds for which a size is shown at least, before it is counted again. */
export const VOLUME_SIZE_MS = 10_000;
/** Milliseconds of that wait for each volume of a member, since every count starts a process. */
export const SIZE_MS_PER_VOLUME = 2_500;
/** Times the duration of a count that pass until the next, since each reads every inode. */
export const SIZE_REST_FACTOR = 100;
/** Milliseconds without progress until a move fails: programs stop, and the last sync ends. */
export const MOVE_IDLE_MS = 600_000;
/** Milliseconds of a move's round after which programs may stop: their own start takes longer. */
export const SHORT_ROUND_MS = 1_000;
/** Milliseconds between checks that a volume's programs have stopped: it adds to the downtime. */
export const MOVE_POLL_MS = 100;
/** Entries that are compared to see whether a first start wrote any: each is a system call. */
export const FINGERPRINT_ENTRIES = 2_000;
