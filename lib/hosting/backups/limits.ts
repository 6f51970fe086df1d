/** The bounds of backups, each with its unit and rationale. */

/** Milliseconds between runs, by default: at most about that much is lost. */
export const BACKUP_INTERVAL_MS = 3_600_000;
/** Restores, adoptions and moves of one volume for which the run before is kept. */
export const KEPT_GENERATIONS = 8;
/** Earlier clusters whose runs a cluster reads: one for each recovery. */
export const KEPT_ANCESTORS = 16;
/** Addresses of earlier repositories that a cluster remembers: few clusters ever use a third. */
export const KEPT_ADDRESSES = 8;
/** Milliseconds from a failed run to the next: short outages pass, and a long one costs little. */
export const FAILED_RUN_PAUSE_MS = 300_000;
/** Runs in a row, if deploys keep changing the applications whose parts they then miss. */
export const RUN_ATTEMPTS = 3;
/** Milliseconds for which a run waits for a deploy that moves a database: half an interval. */
export const DATABASE_MOVE_WAIT_MS = 1_800_000;
/** Milliseconds of a drain for which scheduled runs wait: `machine reboot` gives a boot 15 min. */
export const DRAIN_WAIT_MS = 1_200_000;
/** Milliseconds that they wait after it: programs start, and the next host's drain begins. */
export const AFTER_DRAIN_MS = 60_000;
/** Milliseconds that other volumes wait for one with a `backup` command: most dumps are shorter. */
export const SLOW_COMMAND_MS = 30_000;
/** Slow `backup` commands that a member runs at once: each loads a database and the disk. */
export const CONCURRENT_COMMANDS = 4;
/** Milliseconds until a volume that is still being stored is a problem: tens of gigabytes. */
export const LATE_VOLUME_MS = 600_000;
/** Milliseconds between prunes, which rewrite data and lock the repository. */
export const PRUNE_INTERVAL_MS = 86_400_000;
/** Milliseconds between checks of the schedule, which cost nothing. */
export const BACKUPS_TICK_MS = 1_000;
/** Milliseconds before a failed step of a recovery is first repeated; the pause then doubles. */
export const RECOVERY_RETRY_MS = 2_000;
/** Milliseconds of the longest such pause: each attempt may download a volume. */
export const LONGEST_RECOVERY_RETRY_MS = 120_000;

/** Milliseconds between reports of progress, which are also heartbeats. */
export const PROGRESS_MS = 500;
/** Milliseconds for a repository to show its configuration, which is one small file. */
export const REPOSITORY_ANSWER_MS = 30_000;
/** Milliseconds without progress until restic is stopped, although the repository answers. */
export const STALLED_MS = 3_600_000;
/** Milliseconds likewise for a restore, of which restic reports no progress before 0.16. */
export const STALLED_RESTORE_MS = 86_400_000;
/** Milliseconds that a run waits for another's lock: restic calls one stale after 30 minutes. */
export const REPOSITORY_LOCK_MS = 35 * 60_000;
/** Milliseconds between attempts meanwhile, at most. */
export const LOCK_RETRY_MS = 30_000;
/** Milliseconds that a deletion waits for a lock: another cluster's archive holds one briefly. */
export const DELETION_LOCK_MS = 10_000;
/** Milliseconds for staging the files that change: 100 GB take as long on a slow disk. */
export const CONSISTENCY_MS = 3_600_000;
/** Milliseconds that restic gets to remove its lock when it is stopped: one request. */
export const RESTIC_GRACE_MS = 3_000;
/** Milliseconds that restic gets to exit by itself after an upload has failed: a few requests. */
export const FAILED_UPLOAD_EXIT_MS = 10_000;

/** Milliseconds for a `replay` command: a terabyte takes less, and it ends with its caller. */
export const REPLAY_MS = 86_400_000;
/** Bytes that a replay leaves free beyond the node's headroom: with less, archives drop files. */
export const REPLAY_SPARE_BYTES = 1_073_741_824;
/** Milliseconds between checks of a job's disk: at 2 GB/s, it writes less than the headroom. */
export const JOB_DISK_CHECK_MS = 100;
/** Milliseconds that a replay goes on without its caller, who retries a request for 30 s. */
export const ABANDONED_REPLAY_MS = 40_000;
/** Milliseconds after a restore in which `latest` means the lost writes: a slow recovery. */
export const RECENT_RESTORE_MS = 86_400_000;

/** Tasks that have not ended: people start them, and most wait for each other. */
export const OPEN_TASKS = 8;
/** Ended tasks whose results are kept: their callers ask within a second. */
export const KEPT_TASKS = 16;
/** Omissions and notes of each kind in the report of a run, which is stored in the log. */
export const REPORTED_PARTS = 64;
/** Characters of a reason: a path, and a few lines of a tool's errors. */
export const REASON_CHARACTERS = 600;
/** Characters of a list of snapshots, a manifest or a line: 1,024 volumes in 46 runs. */
export const OUTPUT_CHARACTERS = 64_000_000;
/** Characters of the runs in the reply to `list`, which must fit a frame. */
export const LISTED_CHARACTERS = 500_000;
/** Snapshots that one command deletes: their ids must fit a command line. */
export const FORGOTTEN_SNAPSHOTS = 1_000;
/** Bytes of a file that is read whole: the largest is a recovery order for 2,048 volumes. */
export const SMALL_FILE_BYTES = 1_000_000;

/** Milliseconds between snapshots of an archive: about that much is lost with all hosts. */
export const ARCHIVE_INTERVAL_MS = 60_000;
/** Milliseconds between them while they pile up: each makes every listing slower. */
export const SLOW_ARCHIVE_INTERVAL_MS = 600_000;
/** Redundant snapshots of an archive at which it slows down: three hours of failed deletions. */
export const SLOWING_SNAPSHOTS = 180;
/** Redundant snapshots that are deleted without waiting for a run: more than an hour makes. */
export const REDUNDANT_SNAPSHOTS = 75;
/** Milliseconds before a failed snapshot is first repeated, as in a failover; it then doubles. */
export const ARCHIVE_RETRY_MS = 5_000;
/** Milliseconds of files that a volume collects before it deletes them: 168 snapshots a week. */
export const ARCHIVE_BATCH_MS = 3_600_000;
/** Milliseconds that archives are kept, by default: most mistakes are noticed within a week. */
export const KEEP_ARCHIVE_MS = 7 * 86_400_000;
/** Milliseconds between two snapshots that count towards that: a quiet server keeps one in 3 h. */
export const COUNTED_PAUSE_MS = 4 * ARCHIVE_BATCH_MS;
/** Milliseconds that a snapshot may be late before that is a problem: failovers are shorter. */
export const STALE_ARCHIVE_MS = 540_000;
/** Milliseconds that a gap stays a problem after its end: long enough for alerts to be sent. */
export const GAP_REPORTED_MS = 3_600_000;
/** Milliseconds between the first two runs for an archive without a base; it then doubles. */
export const BASE_RETRY_MS = 300_000;
/** Milliseconds of the longest such pause: each run backs up the whole cluster. */
export const LONGEST_BASE_RETRY_MS = 86_400_000;
/** Milliseconds for a `flush` command: the next is due by then. */
export const FLUSH_MS = 60_000;
/** Milliseconds that a run or a restore waits for an archive: that command, and a short upload. */
export const FLUSH_WAIT_MS = 90_000;
/** Files in an archive's directory: one a minute for two months without its repository. */
export const ARCHIVE_FILES = 100_000;
/** Spans in one snapshot, each of which is a tag. A directory without a gap has one. */
export const ARCHIVE_SPANS = 16;
/** Periods of one archive in the status, which must fit a frame. */
export const LISTED_PERIODS = 64;
/**
 * Bytes of the largest volume that is also stored in the format of 0.8.0 during an upgrade. Every
 * run then downloads it, and storage providers charge for that.
 */
export const MERGED_BYTES = 10 * 2 ** 30;
