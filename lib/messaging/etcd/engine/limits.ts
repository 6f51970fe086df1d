/** Limits of the etcd engine. */

// ---- etcd's own limits ----

/** Operations of one transaction, those of nested ones counted with it: etcd's default. */
export const ETCD_OPERATIONS = 128;
/** Operations that are left for a command: its stamp takes two. */
export const STAMPED_OPERATIONS = 126;
/** Seconds of the shortest lease: etcd grants no less with its default timing. */
export const SHORTEST_LEASE_S = 2;

// ---- requests ----

/**
 * Single-key requests in flight before further ones are batched: a few writers do not wait for each
 * other, and many cost less.
 */
export const SINGLE_REQUESTS = 4;
/** Commands per batch: each is one of the 128 operations, and nests up to four more. */
export const BATCH_COMMANDS = 100;
/** Bytes of values per batch, unless one alone is larger: a tenth of etcd's request limit. */
export const BATCH_VALUE_BYTES = 131_072;

/** Milliseconds between retries: etcd takes longer to start or to elect a leader. */
export const RETRY_MS = 50;
/** Milliseconds per attempt: an etcd that lost its leader has another by then. */
export const TRY_MS = 2_000;
/** Remaining milliseconds below which there is no retry: a timeout would blame a good endpoint. */
export const LAST_TRY_MS = 100;
/** Milliseconds that a starting node waits for etcd: a running one responds in a few. */
export const START_MS = 5_000;
/** Attempts of a command whose reads were changed concurrently: few need even two. */
export const ROUNDS = 16;
/** Idle milliseconds until a node's session expires, as with the embedded backend. */
export const OWN_SESSION_MS = 60_000;
/** Entries in the caches of sessions and lease owners, which are safe to clear. */
export const KNOWN_SESSIONS = 10_000;
/** Claims per lock: a holder, and as many waiters as the embedded backend allows. */
export const LOCK_CLAIMS = 1_025;

// ---- watches ----

/** Watches of etcd at once: each is a few hundred bytes here, and more there. */
export const ETCD_WATCHES = 10_000;
/** Milliseconds that a watch is kept after a poll: an active client polls again at once. */
export const WATCH_LINGER_MS = 5_000;
/** Bytes of events buffered per watch. Beyond that it pauses, and resumes later. */
export const WATCH_BUFFER_BYTES = 4_194_304;
/** Initial milliseconds before reopening a broken stream: another endpoint is usually up. */
export const STREAM_RETRY_MS = 50;
/** Milliseconds that this backoff grows to: short compared with etcd's start-up. */
export const STREAM_LONGEST_RETRY_MS = 1_000;
/** Idle milliseconds until a stream is probed: rare enough to cost nothing. */
export const STREAM_PROBE_MS = 5_000;

// ---- leader election ----

/** Milliseconds until a defeated candidate campaigns again: the winner is known by then. */
export const CAMPAIGN_PAUSE_MS = 200;
/** Milliseconds that others wait for a named successor, which needs only two requests. */
export const TRANSFER_PAUSE_MS = 2_000;
/** Milliseconds until a transfer fails, because no member seems able to lead. */
export const TRANSFER_MS = 5_000;
