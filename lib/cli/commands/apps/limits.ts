/** The limits of the commands that deploy, each with its unit and reason. */

/** Milliseconds for which a request is repeated: enough for a failover of master and member. */
export const APP_REQUEST_MS = 15_000;
/** Milliseconds without an answer after which a rollout is no longer followed: hosts can reboot. */
export const ROLLOUT_OUTAGE_MS = 120_000;
/** Milliseconds between redraws of a rollout's progress line, which counts seconds. */
export const ROLLOUT_REDRAW_MS = 1_000;
/** Milliseconds for a side question, such as which release is live: the person is waiting. */
export const LIVE_CHECK_MS = 2_000;
/** Milliseconds between two looks at a volume's move. Each makes the master ask every member. */
export const MOVE_CHECK_MS = 500;
/** Milliseconds between two looks at a drain: members report no more often. */
export const DRAIN_CHECK_MS = 500;
/** Attempts of an upload, each to the next member: more would hide a lasting fault. */
export const UPLOAD_TRIES = 4;
/** Milliseconds between lines about an upload in a pipe, so that a CI log shows it alive. */
export const UPLOAD_LINE_MS = 3_000;
/** Bytes of the hashes that a deploy saves: three times those of the largest release. */
export const HASH_CACHE_BYTES = 67_108_864;
/** Changed files that a dry run lists as text: about two screens. */
export const DRY_RUN_FILES = 100;
/** Paths that a deploy names as left out by default: about one line. */
export const LEFT_OUT_NAMES = 8;
/** Milliseconds for a member to try the proxy ports: it waits up to 6 s for them. */
export const PROXY_CHECK_MS = 8_000;
/** Milliseconds between two looks of `resume` at the restore, or at the programs. */
export const RESUME_CHECK_MS = 500;
/** Milliseconds for which fetching from the repository may fail: the master tries again. */
export const RESUME_PROBLEM_MS = 15_000;
/** Milliseconds for which programs may be missing while none starts: it covers a few retries. */
export const START_STALL_MS = 30_000;
/** Milliseconds that a program stays up at least before it counts: a daemon is ready at once. */
export const STAYED_UP_MS = 1_000;
/** Milliseconds between two looks at who has confirmed a maintenance: members do so at once. */
export const MAINTENANCE_CHECK_MS = 100;
/** Milliseconds to wait for that: enough for an election. */
export const MAINTENANCE_WAIT_MS = 15_000;
/** Milliseconds for which a copy keeps its state before that is printed: most pass sooner. */
export const COPY_NOTE_MS = 5_000;

/** Milliseconds for which copies may lack a primary: a failover and a crash recovery fit in. */
export const NO_PRIMARY_MS = 120_000;
/** Milliseconds for which a command waits for copies by default: a clone of terabytes fits in. */
export const COPIES_WAIT_MS = 24 * 3_600_000;
/** Milliseconds to remove the temporary tag of a build. It also delays Ctrl-C. */
export const UNTAG_MS = 5_000;
/** Paths of a project that are compared with its image: listing them takes a few seconds. */
export const CONTEXT_PATHS = 100_000;
/** Bytes of an environment file that is read: a larger one is taken to have values. */
export const BLANK_ENV_BYTES = 16_384;
/** Milliseconds for members to rename their directories after a promotion: a few reports' time. */
export const PROMOTION_SETTLE_MS = 5_000;
/** Milliseconds for a read of a project that a command can do without: there may be no master. */
export const PROJECT_CHECK_MS = 2_000;
/** Milliseconds between two attempts to take a project's lock. Each writes to the state. */
export const LOCK_CHECK_MS = 1_000;
/** Milliseconds between two renewals of that lock, and for each: it survives one that fails. */
export const LOCK_RENEWAL_MS = 3_000;
/** Milliseconds to release it. This also delays Ctrl-C. */
export const LOCK_RELEASE_MS = 2_000;
/** Milliseconds between two looks at who still runs a paused application: the site is down. */
export const PAUSE_CHECK_MS = 250;
/** Milliseconds for the programs of a paused application to stop: beyond usual grace periods. */
export const PAUSE_WAIT_MS = 600_000;
