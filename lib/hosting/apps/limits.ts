/** The bounds of deploys, each with its unit and rationale. */

/** Applications in a cluster. Every member that accepts deploys reports on each. */
export const APPS = 500;
/** Bytes of all records when a deploy starts: five releases of each Compose service. */
export const APP_TABLE_BYTES = 16_000_000;
/** Bytes of those with the etcd backend, which stores them in one value, of at most 1.5 MiB. */
export const SMALL_TABLE_BYTES = 1_000_000;
/** Bytes of those that the live releases leave free: enough for the largest new release. */
export const NEW_RELEASE_BYTES = 100_000;
/**
 * Bytes of assignments in one reply to a member: with the stamp and the names, they fit a frame.
 */
export const SYNC_PAGE_BYTES = 786_432;
/** Bytes that a deploy leaves free for its rollout: the members, and three times the output. */
export const ROLLOUT_BYTES = 32_768;
/** Releases to roll back to, including the live one. Each takes a directory on every member. */
export const KEPT_RELEASES = 5;
/** Rollouts kept for each application, so that a client sees how its own ended after the next. */
export const KEPT_ROLLOUTS = 3;
/** Installed releases that a member reports: twice as many as it needs to keep. */
export const KEPT_INSTALLS = 16;
/** Outcomes of steps that a member remembers for each application: those of several rollouts. */
export const KEPT_OUTCOMES = 16;
/** Lines of output kept for a failure: a stack trace fits. */
export const OUTPUT_LINES = 30;
/** Characters of each such line, and of a member's problem: they are stored in the log. */
export const OUTPUT_LINE_CHARACTERS = 240;
/** Characters of a failure's message: a few sentences. */
export const FAILURE_CHARACTERS = 1_000;
/** Programs of an application in a report: those of a release, and cron runs of earlier ones. */
export const REPORTED_PROGRAMS = 256;
/** Bytes of whole outcomes in a report: the rest of a frame is for 500 applications. */
export const REPORTED_OUTCOME_BYTES = 262_144;
/** Characters of a member's tags in its report: more than gossip carries. */
export const REPORTED_TAGS_CHARACTERS = 16_384;

/** Milliseconds that the master holds a report while it has no news: reports are heartbeats. */
export const REPORT_WAIT_MS = 4_000;
/** Milliseconds before the first retry of a report or a step: an election takes about as long. */
export const DEPLOY_RETRY_MS = 250;
/** Milliseconds of silence until a rollout goes on without a member: three missed reports. */
export const MEMBER_SILENT_MS = 15_000;
/** Milliseconds of silence until gossip that a member is down is believed: one missed report. */
export const MEMBER_DOWN_MS = 5_000;
/** Milliseconds from a member's death until its replicas are replaced: a crashed node restarts. */
export const RESCHEDULE_MS = 15_000;
/** Milliseconds likewise after a graceful stop: enough for a reboot or an upgrade. */
export const RESTART_GRACE_MS = 120_000;
/** Milliseconds that a replacement stays up before it counts: a daemon is ready as it starts. */
export const REPLICA_READY_MS = 1_000;
/** Milliseconds between a member's looks at its placed programs: it adds to each drain's time. */
export const PLACEMENT_POLL_MS = 500;
/** Milliseconds between checks of time limits, which are all much longer. */
export const DEPLOY_TICK_MS = 1_000;
/** Quiet applications that one such check covers. More take turns, which keeps a master idle. */
export const APPS_PER_TICK = 100;
/** Milliseconds between checks that a volume in use is still on the disk: each reads its marker. */
export const VOLUME_CHECK_MS = 10_000;
/** Milliseconds for one request to the master, or to the queues: it covers an election. */
export const DEPLOY_CALL_MS = 10_000;
/** Milliseconds before `exec` or a pull asks the master again: short, so failover costs little. */
export const STREAM_READ_PAUSE_MS = 100;
/** Milliseconds that a step retries a transient error, such as a source that restarts. */
export const TRANSIENT_MS = 15_000;

/** Milliseconds for `install` and for `migrate`, by default: enough to compile dependencies. */
export const HOOK_MS = 600_000;
/** Milliseconds for the first start on a volume, by default: MySQL takes minutes on a slow disk. */
export const FIRST_START_MS = 600_000;
/** Milliseconds from SIGTERM to SIGKILL for a hook that is stopped, as for a worker. */
export const HOOK_GRACE_MS = 5_000;
/** Milliseconds that `cancel` waits for a stray `migrate` to end: its grace, and a report. */
export const CANCEL_WAIT_MS = HOOK_GRACE_MS + 1_000;
/** Milliseconds for a step, besides its hook and trial: 1 GiB takes as long at 5 Mbit/s. */
export const ROLLOUT_STEP_MS = 1_800_000;
/** Milliseconds that a rollout waits for a member that may not vote, which must not block it. */
export const UNTRUSTED_STEP_MS = 120_000;
/** Milliseconds before a member first tries again to catch up; the pause then doubles. */
export const CATCH_UP_RETRY_MS = 2_000;
/** Milliseconds of the longest such pause. Each attempt may run `install`, and start programs. */
export const LONGEST_CATCH_UP_RETRY_MS = 120_000;

/** Milliseconds that a program in a group must stay up at least, as in a member's own trial. */
export const GROUP_TRIAL_MS = 1_000;
/** Milliseconds for a web program, likewise: three slow health checks in a row can fail it. */
export const GROUP_WEB_TRIAL_MS = 10_000;
/** Milliseconds for a group to get its lock: a dead holder's expires, and an election passes. */
export const GROUP_LOCK_MS = 15_000;
/** Milliseconds for a program with `singleton`, likewise: its lock lasts 10 s longer. */
export const SINGLETON_LOCK_MS = 25_000;
/** Milliseconds between two looks at the groups on trial. Each makes the members run `ps`. */
export const GROUP_POLL_MS = 500;
/** Milliseconds that a member has to describe its programs: a busy one takes tens. */
export const GROUP_SURVEY_MS = 2_000;
/** Milliseconds between looks at which declared queues are paused, as for the runs of cron. */
export const QUEUE_SURVEY_MS = 5_000;
/** Milliseconds between sweeps of cron queues, and after a rollout: its requests end first. */
export const CRON_SWEEP_MS = 60_000;
/** Cron queues of an application without `admin`: those of a previous, live and new release. */
export const CRON_QUEUES = 192;
/**
 * Programs that a token without `admin` may add to its grant: a quarter of what a file may have.
 */
export const UNGRANTED_PROGRAMS = 16;
/** Lost secrets that one note names: about two lines. */
export const NAMED_SECRETS = 10;
/** The claims beyond a grant that one error names, so that it fits a screen. */
export const NAMED_CLAIMS = 20;
/** Queues and schedules that are resumed at once, so that their log entries share a sync. */
export const RESUME_BATCH = 32;
/** Milliseconds without a primary until copies count as broken: Patroni's TTL is 20 to 30 s. */
export const COPY_FAILOVER_MS = 40_000;
/** Milliseconds for which a master keeps the instance of an unknown member: a slow boot. */
export const UNKNOWN_MEMBER_MS = 3_600_000;
/** Milliseconds for the master's list of volumes before a removal: a silent member takes 4 s. */
export const REMOVAL_CHECK_MS = 6_000;
/** Bytes that are read of an image's `/etc/passwd` or `/etc/group`: a thousand accounts. */
export const ACCOUNT_FILE_BYTES = 65_536;
/** Bytes that are read of a command to recognize an init system: s6-overlay's script has 2 kB. */
export const INIT_SCRIPT_BYTES = 8_192;
/** Images of an application whose accounts stay in memory: all those of four releases. */
export const INSPECTED_IMAGES = 32;
/** Milliseconds between checks of free space while a volume is seeded: 50 MB on a fast disk. */
export const SEED_ROOM_MS = 50;
/** The node's port in an image that wants its usual one: unassigned, and not an ephemeral port. */
export const SPARE_NODE_PORT = 61_801;
/** The lowest port that `names` uses in a sandbox: above the ephemeral ports. */
export const FIRST_NAME_PORT = 62_000;
/** The lowest port of a host for the relays of `names`: above those of workers. */
export const FIRST_NAME_RELAY_PORT = 63_000;
/** Ports from there that a member may give to those relays: all that remain. */
export const NAME_PORT_RANGE = 2_536;
/** Attempts to bind new ports for `names`. One fails only in a race with another process. */
export const NAME_PORT_ATTEMPTS = 3;
/** Host names, and ports, that an undeploy remembers: as many as a cluster has certificates. */
export const FORMER_ADDRESSES = 100;

// The bounds of requests to members, which every node checks: see `data_services.ts`.

/** Copies that a member lists: four for each application, and they fit a frame. */
export const LISTED_COPIES = 2_048;
/** Milliseconds for a member's or a mount's answer about volumes: two fit in 10 s. */
export const VOLUME_CALL_MS = 4_000;
/** Characters of a round's error that are reported: a path, a reason and a remedy. */
export const ROUND_ERROR_CHARACTERS = 600;
/**
 * Milliseconds after which an idle watch checks that the master still has a quorum. Patroni trusts
 * its cache while the watch is open, so a watch that is cut off must fail soon.
 */
export const APP_STORE_POLL_MS = 2_000;
