/** The limits of the Raft driver, each with its unit and rationale. */

/** Chunks of one snapshot, without its blobs: 16 GiB, more than fits in memory. */
export const SNAPSHOT_CHUNKS = 65_536;
/** Bytes applied since the last snapshot that always trigger the next: a restart replays them. */
export const SNAPSHOT_BYTES = 67_108_864;
/** The size of a log on disk, in states, that triggers a snapshot: a fifth of what is written. */
export const LOG_EXPANSION = 4;
/**
 * Entries applied since the last snapshot that always trigger the next. Each takes at least 700
 * bytes of memory, and this many add a second to startup.
 */
export const SNAPSHOT_ENTRIES_MOST = 100_000;
/**
 * Milliseconds after startup during which a node that has seen no master does not suggest
 * `--force-new-cluster`. Machines that start together do so within seconds.
 */
export const STARTUP_GRACE_MS = 10_000;
/** Milliseconds between the master's checks of its voters: below every profile's `deadMs`. */
export const AUTOPILOT_MS = 500;
/**
 * Milliseconds before a voter that no node can dial may lose its vote. Its address is checked twice
 * more in that time, in case a firewall or port was closed only briefly.
 */
export const UNDIALABLE_MS = 12_000;
/** Milliseconds between checks that the data directory exists. Writes in between may be lost. */
export const FOLDER_LOOK_MS = 5_000;
/** Milliseconds between checks of the round-trip times to the voters, which rarely change. */
export const PACE_LOOK_MS = 5_000;
/** Milliseconds between warnings about distant voters, so that they do not flood the log. */
export const PACE_WARNING_MS = 60_000;
/** Milliseconds between the master's checks while a voter is leaving: someone is waiting for it. */
export const LEAVING_LOOK_MS = 50;
/** Milliseconds between a voter's requests to leave. It repeats them as the master may change. */
export const LEAVING_RETRY_MS = 200;
/** Milliseconds after which a request to leave expires unless repeated: ten lost messages. */
export const LEAVING_FORGOTTEN_MS = 2_000;
/**
 * Milliseconds that a leaving voter waits to be released, on top of `deadMs`. Covers the time until
 * a silent voter is declared dead.
 */
export const LEAVING_GRACE_MS = 5_000;
/** Milliseconds that a leadership transfer may take: less than the ten seconds of `DRAIN_MS`. */
export const HANDOVER_MS = 8_000;
/** Bytes of one command as JSON, so that an `append` with only that command fits a frame. */
export const COMMAND_BYTES = 1_044_480;
/** Bytes of blobs that a node without a data directory accepts: half of what keys may take. */
export const MEMORY_BLOB_BYTES = 134_217_728;
/** Bytes of blobs that are written in one turn of the event loop: about 20 ms of work. */
export const BLOB_WRITE_BYTES = 2_097_152;
/** Such writes that may wait for the disk: as much as a follower's log entries. */
export const UNSYNCED_SPILLS = 8;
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
/** Unacknowledged snapshot chunks: 2 MiB, to keep up with new writes. */
export const SNAPSHOT_CHUNKS_IN_FLIGHT = 8;
/**
 * Bytes of new blobs that a durable node keeps in memory: most jobs finish within it, and the
 * garbage collector lets the heap grow to four times what is live.
 */
export const RECENT_BLOB_BYTES = 8_388_608;
/** Bytes of applied entries that a durable node keeps in memory: a follower may reconnect. */
export const RECENT_LOG_BYTES = 8_388_608;
/** Bytes of the log that are replayed, or dropped from memory, at once: half a frame. */
export const LOG_PIECE_BYTES = 524_288;
/**
 * Bytes of blobs in memory past which no further entry is applied until some are written: more than
 * the master lets queues add at once.
 */
export const UNSAVED_BLOB_BYTES = 134_217_728;
/** Parts of snapshots that may wait for the disk: those of one transfer, and of a failed one. */
export const UNSYNCED_SNAPSHOT_CALLS = 16;
/** Milliseconds that a write waits, or without CPU between two checks, that cause a warning. */
export const STALL_WARNING_MS = 2_000;
/** Milliseconds for which that warning stays in `status`, and is not logged again. */
export const STALL_SHOWN_MS = 30_000;
/** Such warnings that `why master` lists: both kinds for five voters. */
export const STALLS_KEPT = 10;
/** Milliseconds that a write waits before this copy may lag: revocations take under a second. */
export const LAGGING_DISK_MS = 500;
/** Milliseconds after which a stalled disk counts as failed: Linux's own timeout for a command. */
export const FAILED_DISK_MS = 30_000;
