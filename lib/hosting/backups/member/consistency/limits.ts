/** The limits of the program that copies a volume's changing files before restic backs it up. */

/** Milliseconds that a writer may keep a database locked: far longer than a usual transaction. */
export const BUSY_MS = 60_000;
/** Milliseconds within which the clock of a file system advances: two kernel ticks at 100 Hz. */
export const FILE_TICK_MS = 20;
/** Milliseconds to wait for that clock if timestamps are whole seconds: FAT has 2 s steps. */
export const COARSE_TICK_MS = 2_000;
/** Bytes of one read: larger ones are no faster. */
export const COPY_BYTES = 1_048_576;
/**
 * Bytes of holes that a file needs to count as sparse. A restore runs `fallocate` for each sparse
 * file, which is not worth it for less.
 */
export const HOLE_BYTES = 65_536;
/**
 * The most copied databases whose originals restic is told to skip. Each adds exclude patterns, and
 * restic compares every file with every pattern.
 */
export const EXCLUDED_DATABASES = 256;
/**
 * Milliseconds before a backup's start: a file that has changed since then counts as busy, because
 * it may change again while restic reads it.
 */
export const RECENT_MS = 60_000;
/** Bytes of busy files that are copied before restic reads a volume: a second or two of work. */
export const BUSY_BYTES = 256 * 2 ** 20;
/** The most directories whose busy files are copied, since each can take `CAPTURE_MS`. */
export const BUSY_DIRECTORIES = 256;
/** Milliseconds to retry copying a directory that keeps changing, since it may never stop. */
export const CAPTURE_MS = 1_000;
/**
 * The fewest passes over such a directory before giving up, even after `CAPTURE_MS`. Success takes
 * several, since the last pass only confirms that nothing has changed.
 */
export const CAPTURE_ROUNDS = 4;
