/** Raft's limits, each with its unit and rationale. */

/**
 * After losing the connection to the leader, voters start campaigns at intervals of the election
 * timeout divided by this. An interval fits one election: two round trips and a sync.
 */
export const CANDIDATES_A_TIMEOUT = 25;
/**
 * Milliseconds before a new commit index is sent in an append of its own. A client that writes
 * sequentially has sent its next write by then, which carries the index and halves the messages.
 */
export const COMMIT_UPDATE_MS = 2;
/** Entries accepted per append. Bounds the work caused by one message. */
export const APPEND_ENTRIES = 1_024;
/** Entries sent per append. A frame with 750 puts is parsed in pieces, which is throttled. */
export const APPEND_ENTRIES_SENT = 512;
/** Bytes of entries per append, unless a single entry is larger: a quarter of a frame. */
export const APPEND_BYTES = 262_144;
/** Unacknowledged appends per follower: enough to fill a wide-area connection. */
export const APPENDS_IN_FLIGHT = 64;
/** Unacknowledged bytes per follower: sixteen of the largest appends. */
export const APPEND_BYTES_IN_FLIGHT = 4_194_304;
/** Bytes of proposals that are not committed yet; further ones are refused as overloaded. */
export const UNCOMMITTED_BYTES = 67_108_864;
/** Local reads awaiting confirmation; further ones are refused as overloaded. */
export const READS_PENDING = 65_536;
/** Followers' read batches awaiting confirmation at the leader. Bounds memory. */
export const REMOTE_READS_PENDING = 4_096;
/** Bytes of entries kept before a snapshot's index: a quarter of the interval between snapshots. */
export const TRAILING_BYTES = 16_777_216;
/**
 * Milliseconds for which a learner must keep up before a single voter's commits wait for it. A slow
 * learner then causes at most one stall after each such period.
 */
export const STEADY_MS = 1_000;
/** Entries that a learner may lag and still be promoted: less than two appends. */
export const PROMOTE_LAG = 1_000;
/** Nodes per configuration, including learners. */
export const CONFIG_NODES = 64;
/** Entries kept before a snapshot's index, so that a slow follower rarely needs the snapshot. */
export const TRAILING_ENTRIES = 4_096;
/** Bytes of such entries kept for a follower that is catching up: the size of a full state. */
export const CATCH_UP_BYTES = 268_435_456;
/** Entries kept for such a follower. This many minimal entries use about the same memory. */
export const CATCH_UP_ENTRIES = 400_000;
/** Bytes of entries waiting for a follower's disk at which it asks for no more: four windows. */
export const UNSYNCED_BYTES = 16_777_216;
/**
 * Longest election timeouts until a leader with a stalled disk hands over. Writes commit on the
 * other disks meanwhile, so it can outwait the stalls of a disk that is only busy.
 */
export const STALLED_DISK_TIMEOUTS = 2;
/** Milliseconds for which a stall lengthens the election timeout: a busy host stalls again. */
export const STALL_BACKOFF_MS = 20_000;
/** Milliseconds within which one election repeats the last: hosts fail far less often. */
export const ELECTION_REPEAT_MS = 20_000;
/** Milliseconds for which repeated elections lengthen the timeout: their cause tends to last. */
export const ELECTIONS_REMEMBERED_MS = 60_000;
