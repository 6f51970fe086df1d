/** The limits of the subprocess that copies volumes from their *holder* to its standby. */

/** Bytes of a path: Linux takes 4,096, and the tools add a prefix and a temporary name. */
export const ROUND_PATH_BYTES = 3_800;
/** Characters of a path in a message, so that the remedy still fits. */
export const SHOWN_PATH_CHARACTERS = 120;
/** Bytes of a block, the unit in which files are compared and sent: one commit of SQLite fits. */
export const BLOCK_BYTES = 65_536;
/** Bytes that are read, or passed on, at once: enough to make the cost of a call negligible. */
export const PIECE_BYTES = 1_048_576;
/** Bytes of patches that wait in memory during a pause, which then needs no network. */
export const PAUSED_BYTES = 67_108_864;
/** Bytes up to which a sent file is remembered whole: SQLite's write-ahead log has 4 MB. */
export const REMEMBERED_FILE_BYTES = 8_388_608;
/** Bytes that the holder remembers of the files that it has sent: a few databases' logs. */
export const REMEMBERED_BYTES = 33_554_432;
/**
 * Small files that the holder remembers, and large ones: more than a database changes at a time.
 */
export const REMEMBERED_FILES = 4_096;
/** Changed paths beyond which the feed gives up: they take 100 MB, and rsync finds them as fast. */
export const MARKED_PATHS = 1_000_000;
/** Milliseconds between two reads of the feed, so that each takes many events of a busy program. */
export const FEED_REST_MS = 10;
/** Bytes of events in one read above which the next follows at once: 3 % of the default queue. */
export const BUSY_FEED_BYTES = 16_384;
/** Milliseconds without a deletion after which a large one counts as finished: disks stall. */
export const DELETION_QUIET_MS = 500;
/** Milliseconds in which two changes may get the same ctime: some file systems round to seconds. */
export const CTIME_TICK_MS = 2_000;
/** Milliseconds for which a file may still change after its ctime: asynchronous I/O lands late. */
export const ASYNC_WRITE_MS = 5_000;
/** Files that are synced one by one. For more, syncing the whole file system is faster. */
export const SYNCED_FILES = 200;
/** Bytes of the standby's journal at which it starts a new one: a second's replay after a crash. */
export const JOURNAL_BYTES = 67_108_864;
/** Files that a volume must lose to count as emptied, unless none is left: more than a journal. */
export const EMPTIED_FILES = 10;
/** Times that a volume is emptied until losing a few files is its routine, as for a spool. */
export const ROUTINE_EMPTYINGS = 3;
