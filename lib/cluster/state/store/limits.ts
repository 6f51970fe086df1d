/** Limits of the replicated state. */

/** Bytes of a key in UTF-8: a path of names, not a document. */
export const KEY_BYTES = 1_024;
/** Bytes of a value as JSON: with its key and envelope, a command fits the 1 MiB frame. */
export const VALUE_BYTES = 524_288;
/** Nesting depth of a value: half a message's limit, since envelopes add levels. */
export const VALUE_DEPTH = 32;
/** Comparisons, and operations per branch, in one transaction: etcd's default. */
export const TRANSACTION_OPERATIONS = 128;
/** Bytes of JSON that one transaction writes, or reads: request and reply each fit a frame. */
export const TRANSACTION_BYTES = 786_432;
/** Bytes of entries per page, unless the first alone is larger: the reply fits a frame. */
export const LIST_BYTES = 524_288;
/** Bytes of all keys, values and history. In memory, small ones take several times that. */
export const STATE_BYTES = 268_435_456;
/** Bytes of overhead counted for each version of a key: the objects that hold it. */
export const VERSION_BYTES = 256;
/** Revisions of history kept for watches that resume: minutes at a hundred writes a second. */
export const HISTORY_REVISIONS = 10_000;
/** Revisions beyond `HISTORY_REVISIONS` that trigger a compaction, so not every write does. */
export const HISTORY_SLACK_REVISIONS = 1_000;
/** Bytes of history that trigger a compaction to half that, however few the revisions. */
export const HISTORY_BYTES = 67_108_864;
/** Leases at once: ten times the thousand that we promise. */
export const LEASES = 10_000;
/** Keys of one lease: its expiry deletes them all in one revision. */
export const LEASE_KEYS = 10_000;
/** Leases or sessions in one keep-alive or expire command: the work of one command is bounded. */
export const EXPIRE_BATCH = 256;
/** Milliseconds until an uncommitted expiry is proposed again: a commit takes only a few. */
export const EXPIRE_RETRY_MS = 1_000;
/** Open sessions: one for each client or node that writes. */
export const SESSIONS = 10_000;
/** Bytes of results retained per session: only commands that read have large ones. */
export const SESSION_RESULT_BYTES = 1_048_576;
/** Bytes of results retained by all sessions. Beyond that, each is limited to an equal share. */
export const SESSIONS_RESULT_BYTES = 67_108_864;
/** Bytes of a lock's name in UTF-8: its keys must fit `KEY_BYTES`. */
export const LOCK_NAME_BYTES = 512;
/** Waiters of one lock at once: each is part of the state, and of every snapshot. */
export const LOCK_WAITERS = 1_024;
/** Watches at once on one node: ten times the ten thousand that we promise would still fit. */
export const WATCHES = 100_000;
/** Events per watch reply, unless one revision has more. */
export const WATCH_EVENTS = 1_024;
/** Bytes of events per watch reply, unless one alone is larger: the reply fits a frame. */
export const WATCH_BYTES = 524_288;
/** Bytes of one chunk of a snapshot as JSON, unless one item alone is larger. */
export const SNAPSHOT_CHUNK_BYTES = 262_144;
/** Keys that one command changes one by one: past that, a prefix is deleted in bulk. */
export const BULK_DELETE_KEYS = 1_024;
/** Deleted keys that are freed in one turn of the event loop: a few milliseconds. */
export const SWEEP_KEYS = 2_048;
/** Milliseconds per `LEASE_KEYS` keys that expiries delete: deleting takes a quarter of that. */
export const EXPIRE_WINDOW_MS = 100;
