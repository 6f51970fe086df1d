/** The bounds of the etcd-compatible store for Patroni, each with its unit and rationale. */

/** Bytes of JSON in one application's keys: with its history, they fit in one wire frame. */
export const APP_STORE_BYTES = 262_144;
/** Bytes of JSON in the changes that watches can replay: about a minute of Patroni's writes. */
export const APP_STORE_HISTORY_BYTES = 65_536;
/** Leases of one application: each Patroni needs one, and a restart leaves one behind. */
export const APP_STORE_LEASES = 64;
/** Seconds of the shortest lease: etcd raises a shorter TTL to this too. */
export const APP_LEASE_MIN_SECONDS = 2;
/** Seconds of the longest lease: an abandoned one counts against the limit for that long. */
export const APP_LEASE_MAX_SECONDS = 3_600;
/** Comparisons in one transaction: Patroni sends one. */
export const APP_STORE_COMPARISONS = 16;
/** Milliseconds until a request fails as `Unavailable`: long enough to elect a new master. */
export const APP_STORE_CALL_MS = 5_000;
/** Writes of one application that may wait on the master: each takes a commit. */
export const APP_STORE_QUEUED_WRITES = 64;
/** Bytes in a request's body: half of the store. */
export const GATEWAY_BODY_BYTES = 131_072;
/** Requests of one application in flight on a member: Patroni has a watch and two others. */
export const GATEWAY_APP_REQUESTS = 16;
/** Connections to a member's gateway: each takes a file descriptor. */
export const GATEWAY_CONNECTIONS = 1_024;
/** Milliseconds for which an idle connection stays open: far over Patroni's `loop_wait`. */
export const GATEWAY_IDLE_MS = 120_000;
