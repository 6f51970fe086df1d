/**
 * The bounds of *rounds*, in which the *holder* of volumes copies them to a standby. *Quiet* files,
 * whose next write will change their ctime, can be sent while programs run. The rest are *staged*
 * (copied locally) while the programs *pause*. A *rehearsal* times that work without a pause.
 */

/** Files and directories in a round: they take 100 MB of the holder's memory, and 1 s to list. */
export const ROUND_FILES = 250_000;
/** Bytes of all their paths together, for the same reason. */
export const ROUND_NAME_BYTES = 33_554_432;
/** Bytes of one path: Linux takes 4,096, and the tools add a prefix and a temporary name. */
export const ROUND_PATH_BYTES = 3_800;
/** Entries of a listing that are handled in one turn of the event loop: a few milliseconds. */
export const ENTRIES_PER_TURN = 10_000;
/** Milliseconds in which two changes may get the same ctime: ten of the kernel's longest ticks. */
export const CTIME_TICK_MS = 100;
/** The milliseconds for a file system with whole seconds: two of those, to allow for rounding. */
export const COARSE_CTIME_TICK_MS = 2_000;
/** Milliseconds until a rewritten file is quiet. Asynchronous I/O can land long after its ctime. */
export const REWRITE_QUIET_MS = 5_000;
/** Bytes from which a file is staged while the volumes are listed, which costs about 10 ms. */
export const EARLY_STAGED_BYTES = 8_388_608;
/** Bytes of quiet files that are left for the pause, which they lengthen by about 20 ms. */
export const QUIET_STAGED_BYTES = 16_777_216;
/** Bytes that each file counts for: creating it takes as long as copying that many. */
export const FILE_COST_BYTES = 65_536;
/** Passes before the pause. Each sends what changed during the last, so they shrink quickly. */
export const LIVE_PASSES = 6;
/** Rounds between two listings of the standby's files, which find outside changes: 15 minutes. */
export const ROUNDS_PER_AUDIT = 90;
/** Milliseconds between heartbeats, since a tool may work for long without any output. */
export const ROUND_HEARTBEAT_MS = 3_000;
/** Milliseconds without a message until a round fails: several heartbeats. */
export const ROUND_SILENCE_MS = 20_000;
/** Milliseconds that a tool may show no progress: enough for the checksum of a 200 GB file. */
export const ROUND_STALL_MS = 3_600_000;
/** Chunks that are read ahead, so that heartbeats arrive while a tool is busy: 4 MiB at most. */
export const READ_AHEAD_CHUNKS = 64;
/** Milliseconds between checks of the standby's free space, in which rsync writes some 50 MB. */
export const ROOM_CHECK_MS = 100;
/** Bytes of a tool's errors that are kept: a path and a reason. */
export const TOOL_ERROR_BYTES = 300;
/** Characters of a path in a message, so that the remedy still fits. */
export const SHOWN_PATH_CHARACTERS = 120;
/** Bytes of the standby's record: far more than the markers of an application's volumes take. */
export const ROUND_RECORD_BYTES = 65_536;
/** Files that a volume must lose to count as emptied, unless none is left: more than a journal. */
export const EMPTIED_FILES = 10;
/** Percent of its bytes that it must lose too, which `git gc` in a large volume does not. */
export const EMPTIED_PERCENT = 10;
/** Milliseconds from a failed pause until one is tried without a rehearsal: a dozen rounds. */
export const PAUSE_RETRY_MS = 120_000;
/** Factor by which that wait grows after each failure: three attempts in the first hour. */
export const PAUSE_RETRY_FACTOR = 4;
/** Milliseconds that such a wait lasts at most: visitors hardly notice one pause an hour. */
export const PAUSE_RETRY_MAX_MS = 3_600_000;
/** Percent of `pauseMs` that a rehearsal may take, since a pause must also stop the programs. */
export const REHEARSAL_PERCENT = 80;
