/** The bounds of this program, each with its unit and rationale. */

/** Milliseconds that a writer may keep a database locked: far longer than a usual transaction. */
export const BUSY_MS = 60_000;
/** Milliseconds within which the clock of a file system advances: two kernel ticks at 100 Hz. */
export const FILE_TICK_MS = 20;
/** Milliseconds likewise, if it stores whole seconds. */
export const COARSE_TICK_MS = 2_000;
/** Bytes of one read: larger ones are no faster. */
export const COPY_BYTES = 1_048_576;
/** Bytes of holes that make a file sparse: fewer are not worth a process in a restore. */
export const HOLE_BYTES = 65_536;
/** Databases that restic is told to skip: it compares every file with each pattern. */
export const EXCLUDED_DATABASES = 256;
/** Milliseconds before a backup in which a change marks a file as busy: it may change again. */
export const RECENT_MS = 60_000;
/** Bytes of such files that are copied for one read: a second or two of work. */
export const BUSY_BYTES = 256 * 2 ** 20;
/** Directories whose files are copied that way: each can take `CAPTURE_MS`. */
export const BUSY_DIRECTORIES = 256;
/** Milliseconds of attempts to copy a directory between two of its changes: some never pause. */
export const CAPTURE_MS = 1_000;
/** Attempts at least, however slow they are: the last one only confirms. */
export const CAPTURE_ROUNDS = 4;
