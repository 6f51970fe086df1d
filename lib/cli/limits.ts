/** The CLI's limits, each with its unit and reason. */

/** Milliseconds to wait for a voter's removal: longer than it takes in any timing profile. */
export const DEPARTURE_MS = 20_000;
/** Milliseconds that `leave` waits for its node to stop: a voter's removal plus a full drain. */
export const LEAVE_WAIT_MS = 60_000;
/** Milliseconds between checks whether a node has stopped: shorter than a restart. */
export const STOPPED_POLL_MS = 100;
/**
 * Characters of output that a streaming command buffers before it stops fetching: about ten
 * thousand lines, for a user who paused the terminal.
 */
export const OUTPUT_WAITING_CHARACTERS = 1_048_576;
/** Characters of a node's log to buffer; further lines are dropped and counted. */
export const LOG_WAITING_CHARACTERS = 1_048_576;
/** Milliseconds to flush a node's log at exit: a paused terminal may never read it. */
export const OUTPUT_FLUSH_MS = 1_000;
/**
 * Milliseconds between pings of the node that decides a singleton: two fit in
 * `SINGLETON_SILENCE_MS`.
 */
export const SINGLETON_POLL_MS = 300;
/** Milliseconds that such a ping may take: after 700 ms of silence, voters start an election. */
export const SINGLETON_SILENCE_MS = 700;
/**
 * Members in a rehearsal: one simulated minute of 10,000 takes minutes and a gigabyte. A plan that
 * does not fit in memory is also refused.
 */
export const REHEARSAL_NODES = 10_000;
/** Milliseconds that a rehearsal simulates: a day would show no more than an hour. */
export const REHEARSAL_MS = 3_600_000;
/** Milliseconds between polls of `health --wait`: an election takes tens, a start hundreds. */
export const HEALTH_POLL_MS = 200;
/** Milliseconds that `health --wait` waits: nodes started together form a cluster in seconds. */
export const HEALTH_WAIT_MS = 60_000;
/** Milliseconds between screen redraws: times are shown in whole seconds. */
export const SCREEN_MS = 1_000;
/** Milliseconds between polls of `top`: its rates are per second. */
export const TOP_LOOK_MS = 1_000;
/** Milliseconds between its looks at the problems, which cost the master more. */
export const TOP_HEALTH_MS = 5_000;
/** Milliseconds that `top` waits for a member before trying another: a busy one takes tens. */
export const TOP_TRY_MS = 2_000;
/** Milliseconds without a reply before `top` warns: longer than skipping one silent member. */
export const TOP_SILENCE_MS = 3_000;
/** Milliseconds that `top` spends trying members, before it reports failure and starts over. */
export const TOP_ASK_MS = 10_000;
/** Milliseconds between polls of `ps --watch`: users read no faster. */
export const PS_WATCH_MS = 1_000;
/** Milliseconds between checks of `logs --follow` for new instances: about one restart. */
export const LOGS_LOOK_MS = 2_000;
/** Milliseconds that a long poll for log lines waits: long enough to cost almost nothing. */
export const LOGS_WAIT_MS = 10_000;
/** Milliseconds added to a long poll's timeout: the reply may cross a slow connection. */
export const ANSWER_REST_MS = 5_000;
/** Voters that a login must know to skip a refresh: one of three is likely to be up. */
export const VOTERS_KNOWN = 3;
/** Milliseconds between refreshes of a login's voters: an hour. */
export const VOTERS_LOOK_MS = 3_600_000;
/** Milliseconds that a refresh may take: it delays the command's exit. */
export const VOTERS_WAIT_MS = 500;
/** Milliseconds for the cluster to return completions: the user is waiting after TAB. */
export const COMPLETION_MS = 300;
/**
 * Milliseconds within which a repeated signal counts once: wrappers forward it within tens, and a
 * deliberate second Ctrl-C comes later.
 */
export const SAME_SIGNAL_MS = 300;
/** Milliseconds between the attempts of a request for the master: a fraction of an election. */
export const ELECTION_RETRY_MS = 250;
/** Milliseconds without an answer after which a secret's rollout is unknown: several elections. */
export const ROLL_UNSEEN_MS = 60_000;
/** Milliseconds to ask for overrides after a rollout: to connect, and for a silent member. */
export const OVERRIDES_MS = 5_000;
/** Milliseconds for an application's warnings: a command must not wait long for the master. */
export const APP_PROBLEMS_MS = 2_000;
/** Problems that `status` prints under one heading or cause: about a screen. */
export const SHOWN_PROBLEMS = 20;
/** Lines that the overview of `status` aims for: a standard terminal, less one for the prompt. */
export const OVERVIEW_LINES = 23;
/** Rows of each of its tables that make way only for problems: a usual cluster has three hosts. */
export const UNFOLDED_ROWS = 3;
/** Milliseconds that the master may hold a poll for a task about backups: twice what it does. */
export const TASK_POLL_MS = 1_000;
/** Bytes of a repository's address and credentials as JSON: each at its longest. */
export const REPOSITORY_ACCESS_BYTES = 262_144;
/** Milliseconds that a database's status waits for its details, since the primary may be down. */
export const POSTGRES_STATUS_MS = 5_000;
/** Bytes of a service's init scripts together. They travel as one JSON value, held in memory. */
export const INIT_SCRIPTS_BYTES = 64 * 2 ** 20;
/** Milliseconds for a member to list its PostgreSQL packages, which starts Python. */
export const HOST_SOFTWARE_MS = 40_000;
/** Bytes of a service's answer to its survey, for one database. That fits thousands of findings. */
export const SURVEY_BYTES = 4 << 20;
/** Databases of a service that can be moved. Each takes a command and seconds of the pause. */
export const SURVEY_DATABASES = 200;
/** Milliseconds of a move's estimated pause, for stopping and starting the clients. */
export const MOVE_RESTART_MS = 30_000;
/** Milliseconds more for each database. `docs/reference/compose-postgres.md` has the method. */
export const MOVE_DATABASE_MS = 2_000;
/** Milliseconds more for each relation: a table, index, view or sequence. */
export const MOVE_RELATION_MS = 10;
/** Bytes of a database that are dumped, loaded and compared in a millisecond, with a margin. */
export const MOVE_BYTES_PER_MS = 10_000;
/** Milliseconds for a switchover: its script waits for five minutes, and then the copies return. */
export const POSTGRES_SWITCHOVER_MS = 420_000;
/** Milliseconds for which the link given to a browser is valid: enough for a slow first start. */
export const BROWSER_LINK_MS = 120_000;
/** Milliseconds that a join token lasts by default: an hour is enough to start a machine. */
export const JOIN_LIFE_MS = 3_600_000;

/** Milliseconds that a database's deploy waits for a member's memory size. It can do without. */
export const HOST_MEMORY_MS = 10_000;
/**
 * A host's memory is rounded up to this, since it varies slightly from boot to boot. Each change
 * would make `muster postgres update` restart a database that is up to date.
 */
export const HOST_MEMORY_STEP_MEGABYTES = 256;
