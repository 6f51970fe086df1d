/** The bounds of what operators may ask, each with its unit and why that number. */

/**
 * Requests of one link that wait for what another member says: more than a program asks at once,
 * and no link takes a member's time alone.
 */
export const REQUESTS_PER_LINK = 64;
/** Watches at one node, of all its clients. */
export const WATCHERS = 1_024;
/** Watches over one link: more than a program needs, and no link takes them all. */
export const WATCHES_PER_LINK = 16;
/**
 * Milliseconds that the master may take to say why it is; then the asked node tells what it knows.
 */
export const WHY_MASTER_MS = 1_000;
/**
 * Milliseconds that leases and vote have in any case when calls took all of a leave's time: a node
 * that goes before its vote is handed over may leave a cluster that cannot write.
 */
export const DRAIN_REST_MS = 3_000;
/**
 * Milliseconds after which a leave without a drain timeout kills its programs: its jobs have had
 * `DRAIN_MS` and its daemons their stop timeout, and the service files allow 45 s in all.
 */
export const PROGRAMS_END_MS = 28_000;
/** Milliseconds beyond `DRAIN_MS` that it waits for jobs: aborted handlers get one to stop. */
export const JOB_RELEASE_MS = 2_000;
/**
 * Milliseconds after its last answer for which a leaving node lets the callers close their links:
 * a part of what a leave may take.
 */
export const LAST_ANSWER_MS = 1_000;
/**
 * Milliseconds after it came for which a node logs of no voter that it is missing: it finds out
 * within one that nothing listens at an address, and machines that start together need as long.
 */
export const MISSING_AFTER_MS = 2_000;
/** Recorded changes of master, for `why master`: a bad night of elections, 8 kB. */
export const LEADER_CHANGES = 64;
/** Milliseconds that a majority of voters is suspected before clients are sent away: no hiccup. */
export const ISOLATED_MS = 2_500;
/** Times that they are, at doubling intervals: if the voters are really down, it only disturbs. */
export const ISOLATION_NOTICES = 3;
