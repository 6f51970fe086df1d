/** Limits of the client, each with its unit and reason. */

/**
 * Milliseconds of silence after which a client drops its member, at worst a third more: two pings
 * go unanswered, and it fails over within 10 s.
 */
export const CLIENT_SILENCE_MS = 6_000;
/** Bytes of an upload that earn a member one more ping: what 1 Mbit/s carries between two. */
export const UPLOAD_BYTES_PER_PING = 250_000;
/** Pings that an upload may add: at 1 Mbit/s, the largest frame has arrived by then. */
export const UPLOAD_PINGS = 5;
/** Milliseconds of a late check for silence that mean a pause: a busy process is less late. */
export const PAUSED_MS = 500;
/** Milliseconds after the first failed dial: a node that restarts is soon back. */
export const REDIAL_FIRST_PAUSE_MS = 50;
/** Percent by which that pause grows: it stays near a quarter of the outage so far. */
export const REDIAL_GROWTH_PERCENT = 25;
/** Milliseconds to which it grows: well within the default timeout of a call. */
export const REDIAL_LONGEST_PAUSE_MS = 2_000;
/** Member addresses that a client keeps for failover: more are unlikely to fail at once. */
export const KNOWN_MEMBERS = 16;
/**
 * Milliseconds between polls of a joining node at a former member's address: for this long, a lock
 * holder may not know that a different cluster has replaced its own.
 */
export const JOINING_RETRY_MS = 10;
/** Milliseconds for which that polling lasts: a founding node waits for half a second. */
export const JOINING_MS = 1_000;
/** Milliseconds up to which an attempt's timeout grows, when replies are slow. */
export const LONGEST_TRY_MS = 10_000;
/**
 * Milliseconds for which a write is retried by default if it may have been applied: etcd's default
 * `ReqTimeout`. A saturated disk can hold up a healthy cluster for over 4 s.
 */
export const WRITE_IN_DOUBT_MS = 7_000;
/**
 * Forwarded requests within `LEADER_LINK_WINDOW_MS` after which a client connects to the leader: a
 * less active client would gain little.
 */
export const LEADER_LINK_AFTER = 16;
/** Milliseconds over which they are counted: short, so that occasional use does not qualify. */
export const LEADER_LINK_WINDOW_MS = 1_000;
/**
 * Milliseconds of idleness after which the leader connection closes: each costs the leader memory,
 * and there may be thousands of clients.
 */
export const LEADER_LINK_IDLE_MS = 5_000;
/**
 * Milliseconds of backoff after a leader connection fails, plus up to as much jitter: time for an
 * election.
 */
export const LEADER_LINK_REST_MS = 2_000;
/** Milliseconds up to which that backoff doubles: the leader may never be reachable. */
export const LEADER_LINK_LONGEST_REST_MS = 60_000;
/**
 * Milliseconds of silence after which the connection to a nearby leader is dropped: about the
 * election timeout.
 */
export const LEADER_LINK_SILENCE_MS = 450;
/** Calls that an offer runs at once by default: JavaScript handlers mostly wait for IO. */
export const OFFER_CONCURRENCY = 64;
/** Milliseconds before an offer that no member took is made again; the pause then doubles. */
export const OFFER_RETRY_MS = 100;
/** Milliseconds to which that pause grows: services return soon after their cluster does. */
export const OFFER_LONGEST_RETRY_MS = 1_000;
