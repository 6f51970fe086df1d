/** The limits of the commands that deploy, each with its unit and reason. */

/** Milliseconds for which a request is repeated: enough for a failover of master and member. */
export const APP_REQUEST_MS = 15_000;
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
/** Milliseconds between two looks at who has confirmed a maintenance: members do so at once. */
export const MAINTENANCE_CHECK_MS = 100;
/** Milliseconds to wait for that: enough for an election. */
export const MAINTENANCE_WAIT_MS = 15_000;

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
