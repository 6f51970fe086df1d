/** The bounds of what runs consensus, each with its unit and why that number. */

/** Chunks of one snapshot, without its blobs: 16 GiB, more than fits in memory. */
export const SNAPSHOT_CHUNKS = 65_536;
/**
 * Bytes of entries applied since the last snapshot at which the next is taken, however few entries
 * they are, and however large the state is: the log is in memory, too.
 */
export const SNAPSHOT_BYTES = 67_108_864;
/**
 * Entries applied since then at which it is taken as well: each of the smallest takes 700 bytes of
 * memory, and a hundred thousand make a start a second longer.
 */
export const SNAPSHOT_ENTRIES_MOST = 100_000;
/**
 * Milliseconds after its start for which a node that has known no master advises nobody to give
 * voters up: machines that start together do so within seconds.
 */
export const YOUTH_MS = 10_000;
/**
 * Milliseconds between two looks of the master at its voters: less than any profile waits before
 * it replaces a voter.
 */
export const AUTOPILOT_MS = 500;
/**
 * Milliseconds after which a voter that nobody can dial may lose its vote: its address is looked at
 * twice more in them, in case a firewall or a port was closed for a moment only.
 */
export const UNDIALABLE_MS = 12_000;
/**
 * Milliseconds between two looks whether the data folder is still there: what is written in between
 * may be in no folder.
 */
export const FOLDER_LOOK_MS = 5_000;
/** Milliseconds between two looks at how far apart the voters are: it hardly ever changes. */
export const PACE_LOOK_MS = 5_000;
/**
 * Milliseconds between two lines of the log that say so: a person reads the first, and a later one
 * in a new log.
 */
export const PACE_WARNING_MS = 60_000;
/**
 * Milliseconds between two looks of the master at its voters while one of them wants to go: a
 * person or a supervisor waits for it.
 */
export const LEAVING_LOOK_MS = 50;
/**
 * Milliseconds between two tellings of a voter that it wants to go: it may not know the next master
 * yet.
 */
export const LEAVING_RETRY_MS = 200;
/**
 * Milliseconds after which a voter that has stopped saying that it wants to leave stays: ten
 * messages lost.
 */
export const LEAVING_FORGOTTEN_MS = 2_000;
/**
 * Milliseconds that a leaving voter waits for the others to do without it, beyond the time after
 * which a dead one is removed: so long it may take until one that fell silent is held for dead.
 */
export const LEAVING_GRACE_MS = 5_000;
/**
 * Milliseconds that handing the master's part over may take: less than the ten seconds of
 * `DRAIN_MS`.
 */
export const HANDOVER_MS = 8_000;
/**
 * Bytes of one command as JSON: an `append` with it alone fits a frame, whatever its numbers are.
 */
export const COMMAND_BYTES = 1_044_480;
/** Bytes of blobs that a node without a data directory accepts: half of what keys may take. */
export const MEMORY_BLOB_BYTES = 134_217_728;
/** Bytes of blobs that are written in one turn of the event loop: about 20 ms of work. */
export const BLOB_WRITE_BYTES = 2_097_152;
/** Blobs that are offered to a replica, or deleted, at once: a few milliseconds of work. */
export const BLOB_BATCH_IDS = 2_048;
/** Bytes of blobs in one call of a transfer, unless one alone is larger: half a frame. */
export const BLOB_CALL_BYTES = 524_288;
/** Concurrent calls of a blob transfer: enough to outpace new writes, and to leave them room. */
export const BLOB_CALLS_IN_FLIGHT = 4;
/** Milliseconds between two measurements of free space: other programs fill disks too. */
export const SPACE_CHECK_MS = 1_000;
/** Bytes of new blobs after which free space is measured early: one frame. */
export const SPACE_CHECK_BYTES = 1_048_576;
/** Pause between snapshots that free space, in their durations: they take a fifth of the time. */
export const RECLAIM_PAUSE_FACTOR = 4;
/** Milliseconds of one event-loop turn that a snapshot may take: well below a heartbeat. */
export const SNAPSHOT_TURN_MS = 20;
/** Chunks of a snapshot that are sent without an answer: 2 MiB, to keep up with new writes. */
export const SNAPSHOT_CHUNKS_IN_FLIGHT = 8;
/**
 * Bytes of new blobs, and of the log that holds them too, that a durable node keeps in memory: most
 * jobs finish within it, and the garbage collector lets the heap grow to four times what is live.
 */
export const RECENT_BLOB_BYTES = 8_388_608;
/**
 * Bytes of blobs in memory past which no further entry is applied until some are written: more than
 * the master lets queues add at once.
 */
export const UNSAVED_BLOB_BYTES = 134_217_728;
