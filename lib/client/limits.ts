/** The bounds of a client, with their units and why those numbers. */

/**
 * Milliseconds of silence after which a client gives its member up, a third more at worst: two
 * pings were not answered, and its work goes on elsewhere within 10 s.
 */
export const CLIENT_SILENCE_MS = 6_000;
/** Bytes of an upload that earn a member one more ping: what 1 Mbit/s carries between two. */
export const UPLOAD_BYTES_PER_PING = 250_000;
/** Pings that an upload may add: on such a link, the largest frame has arrived by then. */
export const UPLOAD_PINGS = 5;
/**
 * Members that a command remembers, so as to go on when its own dies: more never die in one
 * command.
 */
export const KNOWN_MEMBERS = 16;
/**
 * Milliseconds between two looks at a node that joins a cluster where a member of ours was: so long
 * the holder of a lock may not know yet that another cluster has taken its place.
 */
export const JOINING_RETRY_MS = 10;
/** Milliseconds for which it is looked at so often: a node that founds waits for half a second. */
export const JOINING_MS = 1_000;
/** Milliseconds that one try of a request grows to, where answers are slow. */
export const LONGEST_TRY_MS = 10_000;
/**
 * Answers within `LEADER_LINK_WINDOW_MS` that another member than the one asked had to give, after
 * which a client connects to that one, too: a client that asks less often would gain little.
 */
export const LEADER_LINK_AFTER = 16;
/** Milliseconds in which they are counted: a program at work, not one that looks now and then. */
export const LEADER_LINK_WINDOW_MS = 1_000;
/**
 * Milliseconds without a request after which the link to the leader is closed: each costs that one
 * node memory, and thousands of clients may have asked once.
 */
export const LEADER_LINK_IDLE_MS = 5_000;
/**
 * Milliseconds for which no other is tried after one has failed, and by chance up to as many again:
 * the members find a new leader.
 */
export const LEADER_LINK_REST_MS = 2_000;
/** Milliseconds that they grow to, doubled with each failure: it may never be in reach. */
export const LEADER_LINK_LONGEST_REST_MS = 60_000;
/**
 * Milliseconds of silence after which a leader is given up, unless it is far away: about as long as
 * the members wait before they choose another.
 */
export const LEADER_LINK_SILENCE_MS = 450;
/** Calls that an offer runs at once by default: JavaScript handlers mostly wait for IO. */
export const OFFER_CONCURRENCY = 64;
/** Milliseconds before an offer that no member took is made again; the pause then doubles. */
export const OFFER_RETRY_MS = 100;
/** Milliseconds to which that pause grows: services return soon after their cluster does. */
export const OFFER_LONGEST_RETRY_MS = 1_000;
