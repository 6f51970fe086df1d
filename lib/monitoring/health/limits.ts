/** Limits and thresholds of the list of problems, each with its unit and reason. */

/** Milliseconds to fetch one report from the master: `muster status` must not wait long. */
export const MASTER_REPORT_MS = 2_000;
/** Milliseconds to fetch all members' metrics: enough for two batches of calls to time out. */
export const MEMBER_REPORTS_MS = 4_000;
/** Milliseconds for which a new master's reports are incomplete: it has to hear from everybody. */
export const NEW_MASTER_MS = 15_000;
/** Milliseconds between samples of HTTP counters: enough for a quiet website to get requests. */
export const COUNTER_SAMPLE_MS = 60_000;
/** Samples of counters that are kept: five minutes, as in the Prometheus rules. */
export const COUNTER_SAMPLES = 5;
/** Milliseconds without a sample after which the earlier ones are dropped: they are stale. */
export const STALE_SAMPLES_MS = 180_000;
/** Problems, and outages, whose start is remembered: with etcd, they must all fit in one key. */
export const REMEMBERED = 1_024;
/** Milliseconds that a program may take to start before it is down: it may wait for a database. */
export const START_GRACE_MS = 120_000;
/**
 * Milliseconds that a restarted worker must have been ready for `health --wait`: the default
 * `minHealthyMs` of a daemon.
 */
export const STABLE_WORKER_MS = 10_000;
/**
 * Milliseconds for which an event, such as a failover, is listed: long enough that its alert is
 * still sent after an election or a lost quorum.
 */
export const EVENT_LISTED_MS = 3_600_000;
/** Names that a message lists before it says "and N more", so that it fits on one line. */
export const NAMES_IN_MESSAGE = 5;

/**
 * Milliseconds for which a dead member explains a volume's missing primary: enough for a slow
 * failover.
 */
export const EXPLAINED_FAILOVER_MS = 120_000;
/** Milliseconds of age from which a standby's failed rounds are a problem: three in a row. */
export const STALE_STANDBY_MS = 35_000;

/**
 * Milliseconds for which a clean stop or start counts as planned work: enough for a slow reboot.
 */
export const PLANNED_RESTART_MS = 600_000;
/** Milliseconds for which planned work excuses a problem: longer work was probably forgotten. */
export const PLANNED_WORK_MS = 3_600_000;
/**
 * Milliseconds without progress after which an operation that has paused a site hangs: longer than
 * it waits for programs to stop.
 */
export const STALLED_OPERATION_MS = 900_000;

/** Percent of a disk, or of memory, below which too little is free: as in the Prometheus rules. */
export const SHORTAGE_PERCENT = 10;
/** Percent that must be free to end a shortage, so that it does not flap. */
export const SHORTAGE_END_PERCENT = 12;
/** Bytes free below which a disk explains other failures: a database's log segment may not fit. */
export const FULL_DISK_BYTES = 16_777_216;
/** Milliseconds of event loop lag that are a problem: as in the Prometheus rules. */
export const SLOW_LOOP_MS = 500;
/** Milliseconds before its expiry at which a certificate is overdue for renewal: a week. */
export const CERTIFICATE_WARNING_MS = 604_800_000;
/** Restarts of a proxy within the kept samples that are tolerated: as in the Prometheus rules. */
export const TOLERATED_PROXY_RESTARTS = 3;
/** Percent of requests that may get a 5xx: as in the Prometheus rules. */
export const WEB_ERROR_PERCENT = 5;
/** Responses with a 5xx in ten seconds that are a problem at once: one or two may be chance. */
export const RECENT_WEB_ERRORS = 3;
/**
 * Counter samples over which 5xx responses must persist if they are too few for
 * `RECENT_WEB_ERRORS`: a single burst spans at most two of the intervals between samples.
 */
export const WEB_ERROR_SAMPLES = 4;
/** Milliseconds until a decided transaction is stuck: recovery has had several tries by then. */
export const STUCK_TRANSACTION_MS = 30_000;
/** Percent of its limits above which a queue is filling: as in the Prometheus rules. */
export const QUEUE_FILLING_PERCENT = 80;
/** Milliseconds that a job may wait before its queue is stalled: as in the Prometheus rules. */
export const QUEUE_STALLED_MS = 600_000;
