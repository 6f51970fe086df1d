/** The bounds of programs with `cron`, each with its unit and rationale. */

/** Milliseconds of a member's lease: a run survives an election, or a database's failover. */
export const CRON_LEASE_MS = 30_000;
/** Milliseconds without a renewal until a run is killed: the rest of the lease is for it to die. */
export const CRON_KILL_MS = 25_000;
/** Milliseconds between renewals, and for each request: several fit before a run is killed. */
export const CRON_RENEW_MS = 3_000;
/** Milliseconds between looks at what is deployed, and before a request is repeated. */
export const CRON_TICK_MS = 500;
/** Milliseconds between attempts to prepare a run on a member that cannot: each reads its disk. */
export const CRON_RETRY_MS = 5_000;
/** Bytes of one program's finished runs that are kept: about a hundred with full output. */
export const CRON_HISTORY_BYTES = 1_048_576;
/** Runs that may wait for one program: only those requested by hand add up. */
export const CRON_WAITING_RUNS = 100;
/** Runs of each state in a program's view: a screenful. */
export const CRON_SHOWN_RUNS = 10;
/** Milliseconds between the master's surveys of all runs: less than a usual scrape interval. */
export const CRON_SURVEY_MS = 5_000;
/** Milliseconds for reading a program's runs: a database that is down must not hold up a view. */
export const CRON_READ_MS = 2_000;
/** Milliseconds that a node which stops waits for its runs: calls and jobs need the rest. */
export const CRON_DRAIN_MS = 1_000;
