/** Limits on how a node serves the shared state. */

/** Concurrent backups per node: each retains a snapshot of the state. */
export const BACKUPS = 4;
/** Idle milliseconds until a backup is dropped: a live client requests the next chunk at once. */
export const BACKUP_IDLE_MS = 30_000;
/** Milliseconds between attempts to start a backup without a master: elections take longer. */
export const BACKUP_RETRY_MS = 50;
/** Idle milliseconds after which a backup counts as abandoned, and may give way to a new one. */
export const BACKUP_YIELD_MS = 2_000;
/** Milliseconds between retries of a failed mirror read. The cached keys apply meanwhile. */
export const MIRROR_RETRY_MS = 1_000;
/** Bytes of locks or leases in one answer, unless one alone is larger: the reply fits a frame. */
export const LOCKS_PAGE_BYTES = 524_288;
/** Watches per token and node: one connection's call limit, and a sixth of the overall limit. */
export const WATCHES_PER_TOKEN = 16_384;
/** Keys shown per lease in a listing: enough for a human reader. */
export const LEASE_KEYS_SHOWN = 16;
/**
 * Milliseconds without any answer from the leader before the path to it is probed: early enough to
 * send a request again within `LEADER_WAIT_MS`.
 */
export const PATH_SILENCE_MS = 400;
/** Milliseconds by which the direct probe precedes relayed ones: a working path always wins. */
export const DIRECT_HEAD_START_MS = 250;
/** Milliseconds between two tries of the direct path during a detour: one hop costs little. */
export const RELAY_REVIEW_MS = 5_000;
/** Relays that are probed at once: all other voters of the largest set. */
export const RELAYS_PROBED = 4;
/** Leases whose holder a member can name: so many, and as many of its own, fit one reply. */
export const LEASE_HOLDERS_KEPT = 4_096;
/** Bytes from which a reply waits for its turn: serializing a smaller one takes microseconds. */
export const PACED_REPLY_BYTES = 16_384;
/** Bytes of such replies per turn of the event loop: a few milliseconds of serializing. */
export const REPLY_TURN_BYTES = 1_048_576;
/** Milliseconds for a voter to say whether the cluster is held. It answers from memory. */
export const HOLD_CALL_MS = 2_000;
/** Milliseconds between two such questions, and so the delay of recovery after `muster resume`. */
export const HOLD_POLL_MS = 500;

/** Milliseconds between the master's checks, during an upgrade, of whether the cluster version can rise. */
export const VERSION_POLL_MS = 1_000;
/** Milliseconds to ask the master for the cluster version: long enough for an election. */
export const VERSION_CALL_MS = 3_000;
