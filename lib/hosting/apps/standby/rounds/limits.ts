/**
 * The bounds of *rounds*, in which the *holder* of volumes copies them to a standby. A round is a
 * series of *passes* over the changes. If files keep changing, the programs *pause* for the last.
 */

/** Bytes of the paths that one request deletes: four times what a holder of 0.8.0 can have. */
export const REMOVED_NAME_BYTES = 134_217_728;
/** Milliseconds of passes that do not get shorter, until a pause is cheaper than more of them. */
export const FUTILE_PASSES_MS = 40;
/** Attempts at a moment: each fails only if a large file has just ceased to grow at its end. */
export const CAPTURE_ATTEMPTS = 10;
/**
 * Milliseconds between two looks at the programs' memory mappings, each of which takes about 10.
 */
export const MAPPINGS_MS = 1_000;
/** Factor from the duration of such a look to the next, so that a slow one takes 2 % of a core. */
export const MAPPINGS_REST_FACTOR = 50;
/** Milliseconds between two checks of the feed by rsync, which find what no event has shown. */
export const FEED_CHECK_MS = 300_000;
/** Factor from the duration of a check to the next, so that checks take 0.2 % of a core. */
export const CHECK_REST_FACTOR = 500;
/** Bytes up to which a check has a log read whole, which delays one round by some 50 ms. */
export const CHECKED_LOG_BYTES = 33_554_432;
/** Milliseconds for which a round that cannot pause stays open, since its journal only grows. */
export const OPEN_ROUND_MS = 600_000;
/** Bytes of patches that the standby's program takes at once: each call checks the free space. */
export const TAKEN_BYTES = 524_288;
/** Such pieces that the program may be behind: enough to keep it busy. */
export const PENDING_PIECES = 4;
/** Bytes of disk that a new file or directory may take besides its contents: one block. */
export const ENTRY_BYTES = 4_096;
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
/** Bytes of the standby's record: far more than the markers of an application's volumes take. */
export const ROUND_RECORD_BYTES = 65_536;
/** Percent of its bytes that a volume must lose to count as emptied, which `git gc` does not. */
export const EMPTIED_PERCENT = 10;
/** Milliseconds from a failed pause until one is tried that seems too long: a dozen rounds. */
export const PAUSE_RETRY_MS = 120_000;
/** Factor by which that wait grows after each failure: three attempts in the first hour. */
export const PAUSE_RETRY_FACTOR = 4;
/** Milliseconds that such a wait lasts at most: visitors hardly notice one pause an hour. */
export const PAUSE_RETRY_MAX_MS = 3_600_000;
/** Percent of `pauseMs` that a pass may take before a pause, which must also stop the programs. */
export const FITTING_PASS_PERCENT = 80;
/**
 * Percent up to which a pause is still tried now and then: it may be faster without the programs.
 */
export const HOPEFUL_PASS_PERCENT = 200;
