/** The bounds of `muster disk` and `muster prune`, each with its unit and rationale. */

/** Milliseconds to wait for a member by default: enough to count about a million files. */
export const DISK_REQUEST_MS = 30_000;
/** Milliseconds to wait for the master's list of volumes: the sizes are useful without it. */
export const VOLUME_LIST_MS = 5_000;
/** Milliseconds from which a measurement's age is shown, since files may have changed by then. */
export const SHOWN_AGE_MS = 2_000;
/** Bytes below which rows are folded into one: freeing so little would not help. */
export const SMALL_ROW_BYTES = 1_048_576;
/** Inodes below which rows are folded into one, for the same reason. */
export const SMALL_ROW_INODES = 100;
