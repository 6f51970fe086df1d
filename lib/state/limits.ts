/** The bounds of the shared state as a node keeps it, each with its unit and why that number. */

/** Backups that are read of one node at once: each holds on to the state as it was. */
export const BACKUPS = 4;
/**
 * Milliseconds after which a backup that nobody reads on is forgotten: a client that reads asks for
 * the next part at once.
 */
export const BACKUP_IDLE_MS = 30_000;
/** Milliseconds between two tries to begin one while no master is elected: elections take more. */
export const BACKUP_RETRY_MS = 50;
/** Milliseconds after which a backup that nobody reads on makes room for another, if it must. */
export const BACKUP_YIELD_MS = 2_000;
/**
 * Milliseconds between two tries to copy keys that every member has, while none succeeds: what was
 * heard last holds meanwhile.
 */
export const MIRROR_RETRY_MS = 1_000;
/** Bytes of locks or leases in one answer, unless one alone is larger: the reply fits a frame. */
export const LOCKS_PAGE_BYTES = 524_288;
/**
 * Watches that programs with one token have through one node: as many as one link has calls, and
 * a sixth of what all have.
 */
export const WATCHES_PER_TOKEN = 16_384;
/** Keys of a lease that are named to who looks at all leases: a person reads no more. */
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
