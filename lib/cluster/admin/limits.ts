/** Limits of admin requests and of leaving, each with its unit and reason. */

/**
 * Requests per connection that wait for another member: more than a program needs, yet too few to
 * monopolize a member.
 */
export const REQUESTS_PER_LINK = 64;
/** Watches per node, over all its clients. */
export const WATCHERS = 1_024;
/** Watches per connection: more than a program needs, yet one cannot take them all. */
export const WATCHES_PER_LINK = 16;
/** Milliseconds for the master to answer `why master`; then the node reports its own record. */
export const WHY_MASTER_MS = 1_000;
/**
 * Milliseconds reserved for leases and the vote, even if calls used up the drain timeout: leaving
 * before the vote is handed over may cost the quorum.
 */
export const DRAIN_REST_MS = 3_000;
/**
 * Milliseconds after which a leave without a drain timeout kills its programs: its jobs have had
 * `DRAIN_MS` and its daemons their stop timeout, and the service files allow at least 45 s.
 */
export const PROGRAMS_END_MS = 28_000;
/**
 * Milliseconds that a leave without a drain timeout waits for HTTP requests before it goes on: a
 * load balancer needs about half, and daemons must keep `DRAIN_MS` of `PROGRAMS_END_MS`.
 */
export const REQUESTS_END_MS = 15_000;
/**
 * Milliseconds beyond `DRAIN_MS` that a leave waits for jobs: aborted handlers get a second to
 * stop.
 */
export const JOB_RELEASE_MS = 2_000;
/**
 * Milliseconds after its last response that a leaving node waits for callers to disconnect: a small
 * part of the drain timeout.
 */
export const LAST_ANSWER_MS = 1_000;
/**
 * Milliseconds after joining during which a node does not log missing voters: detecting a closed
 * port takes up to a second, and so does a simultaneous start.
 */
export const MISSING_AFTER_MS = 2_000;
/** Milliseconds between two measurements of the disk, each of which takes microseconds. */
export const DISK_CHECK_MS = 1_000;
/** The free percentage below which a disk is low, which leaves time to act. */
export const LOW_DISK_PERCENT = 10;
/** Free bytes that are enough, however large the disk is. */
export const LOW_DISK_BYTES = 2_147_483_648;
/** Free inodes that are enough, however large the disk is. */
export const LOW_DISK_INODES = 100_000;
/** The percentage of the threshold that ends the warning, so that it does not flap. */
export const LOW_DISK_RECOVERY_PERCENT = 120;
/** Members with a low disk that `status` names, so that they do not bury other notes. */
export const DISK_NOTES = 5;
/** Recorded changes of master, for `why master`: a bad night of elections, 8 kB. */
export const LEADER_CHANGES = 64;
/**
 * Milliseconds that a majority of voters is suspected before clients are redirected: longer than a
 * brief stall.
 */
export const ISOLATED_MS = 2_500;
/** Redirects at doubling intervals: if the voters are really down, more would only disturb. */
export const ISOLATION_NOTICES = 3;
