/** The limits of the program that stages a volume's changing files for a backup. */

/**
 * Milliseconds after a file's ctime from which a further write is certain to change it. Deno
 * truncates it to seconds, and a write sets it before it copies its data.
 */
export const CTIME_SETTLE_MS = 2_000;
/** Bytes that are compared at a time: two such blocks fit a processor's cache. */
export const COMPARED_BLOCK_BYTES = 131_072;
/**
 * Bytes of holes that a file needs to count as sparse. A restore runs `fallocate` for each sparse
 * file, which is not worth it for less.
 */
export const HOLE_BYTES = 65_536;
/** Bytes from which a file is large: comparing it takes a noticeable part of a pause. */
export const LARGE_BYTES = 16 * 2 ** 20;
/** Milliseconds after a change in which a large file counts as busy: it will change again. */
export const BUSY_MS = 60_000;
/** Files that restic is told to skip: it compares every file with every pattern. */
export const EXCLUDED_FILES = 256;
/** Milliseconds of a pause that users hardly notice, so that shortening it is not worth a pass. */
export const QUICK_PAUSE_MS = 200;
/**
 * Milliseconds of the longest pause. A paused program cannot renew its leases, and one with the
 * default TTL may have only 6.5 s left.
 */
export const BACKUP_PAUSE_MS = 6_000;
/** Extra passes before a pause, until one is quick, as between two checkpoints of a database. */
export const REHEARSALS = 3;
/** Pauses in one backup. The next one avoids the shortcuts that failed, and the last takes none. */
export const PAUSES = 4;
