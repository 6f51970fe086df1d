/** The limits of bootstrap, each with its unit and rationale. */

/** Milliseconds between address checks that fail: a firewall or container network may lag. */
export const ADDRESS_RECHECK_MS = 5_000;
/** Consecutive timeouts before a member counts as undialable: a busy machine may miss two. */
export const ADDRESS_SILENCES = 3;
/**
 * Milliseconds that a node stopped during a join waits for the reply. If it was admitted, it can
 * then leave gracefully instead of appearing to crash.
 */
export const GIVE_UP_MS = 250;
/** Addresses remembered of members that dialled a joining node. Each is tried. */
export const SEEKERS = 8;
/** Milliseconds between warnings about the same foreign cluster, however often it dials. */
export const OTHER_CLUSTER_TOLD_MS = 60_000;
/** Foreign clusters tracked, and addresses tracked for each. */
export const OTHER_CLUSTERS = 8;
/** Milliseconds to wait for a duplicate of this node to answer. A live one takes far less. */
export const TWIN_MS = 1_000;
/**
 * Milliseconds that `--force-new-cluster` waits for other members to report a master. Generous,
 * since it is rarely used.
 */
export const FORCE_ASK_MS = 2_000;
/** Members that it asks, in parallel. One that has a master is enough. */
export const FORCE_ASKS = 16;
/** Milliseconds between a moved node's checks of its former address: rare enough to be free. */
export const TWIN_LOOK_MS = 5_000;
/** Milliseconds between `--expect` polls: short, because a user is waiting. */
export const GATHER_LOOK_MS = 200;
/**
 * Rounds with nothing listening at any address before a join fails. With the backoff, that gives a
 * member over half a second to start.
 */
export const JOIN_ROUNDS = 3;
/**
 * Milliseconds that a join may take while an address accepts connections but is silent. Two cores
 * need this long to start a hundred nodes.
 */
export const JOIN_BUSY_MS = 60_000;
/** Milliseconds before the second round of a join; doubles with each. */
export const JOIN_BACK_OFF_MS = 200;
/** Milliseconds before a failed address is redialled within a round: longer than most rounds. */
export const JOIN_AGAIN_MS = 2_500;
/**
 * Milliseconds between listening and creating a cluster, so that members of an earlier cluster can
 * dial this address. Covers two of their dials (`RETURN_DIAL_MS`), so one may be late. There is no
 * wait on a random port.
 */
export const FOUNDING_WAIT_MS = 500;
/** Milliseconds between saves of the identity: membership changes come in bursts. */
export const IDENTITY_SAVE_MS = 1_000;
/** Members stored on disk for rejoining: 256 records are 75 kB per save. */
export const REMEMBERED_MEMBERS = 256;
/** Absent members whose names are stored for a later removal: about 25 kB per save. */
export const ABSENT_MEMBERS = 256;
/** Removed members that stay out, as many as a secured cluster revokes: 120 kB per save. */
export const REMOVED_MEMBERS = 3_072;
/** Milliseconds before a restarted node that found no member retries; doubles each time. */
export const REJOIN_SHORTEST_MS = 500;
/** The longest pause between those retries, in milliseconds. */
export const REJOIN_LONGEST_MS = 5_000;
/**
 * Milliseconds that a restarted node waits for its own cluster after finding a foreign one at a
 * listed address. Machines that start together are ready sooner.
 */
export const REJOIN_COMPANY_MS = 30_000;
/** The maximum for `--expect`: every node polls every other. */
export const EXPECTED_NODES = 64;
/**
 * A restored state's revision starts above this many per second since 1970. That exceeds any
 * sustained durable write rate, so a later restore starts above an earlier one.
 */
export const RESTORED_REVISIONS_PER_S = 10_000;
/** The same for terms. Elections are less frequent than one per second. */
export const RESTORED_TERMS_PER_S = 1;
/**
 * The latest wall time that a restore trusts, in milliseconds since 1970: the year 2100. The
 * resulting numbers leave room for about nine million more restores.
 */
export const CLOCK_LATEST_MS = 4_102_444_800_000;
/** Milliseconds between warnings about the same permanently refused node: an hour. */
export const REFUSED_TOLD_MS = 3_600_000;
/** Permanently refused nodes remembered for that purpose. There are rarely more. */
export const REFUSED_KNOWN = 64;
