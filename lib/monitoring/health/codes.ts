/** The catalog of the kinds of problem and event that `muster status` and alerts report. */
import type { Severity } from "./problem.ts";

/** What all problems with one code have in common. */
export interface CodeTraits {
  /**
   * The default severity. A check in `*_rules.ts` may override it, and a root cause is raised to
   * the severity of the worst problem that it causes.
   */
  readonly severity: Severity;
  /** The equivalent Prometheus alerting rules, without their `Muster` prefix. */
  readonly rules?: readonly string[];
  /**
   * Set if the problem is expected during planned work, such as a deploy, and then does not alert.
   * An `outage` is expected only during the work. A `lag` is also expected while a member catches
   * up after a clean restart.
   */
  readonly inPlannedWork?: "outage" | "lag";
  /** Set if its alert is sent even when the rate limit allows no message. */
  readonly isUrgent?: true;
}

/** The traits of each code as written, from which `ProblemCode` is derived. */
export const TRAITS = {
  NO_MASTER: { severity: "critical", rules: ["NoMaster"] },
  CLUSTER_HELD: { severity: "warning" },
  NOT_CHECKED: { severity: "warning" },
  NODE_NOTE: { severity: "advice" },

  MEMBER_DOWN: { severity: "warning", rules: ["MemberDown"], inPlannedWork: "outage" },
  MEMBER_DRAINED: { severity: "advice", rules: ["MemberDrained"] },
  REBOOT_REQUIRED: { severity: "advice" },
  RESTART_REQUIRED: { severity: "advice" },
  RUNTIME_OUTDATED: { severity: "advice" },
  NOT_A_MEMBER: { severity: "warning" },
  NO_QUORUM: { severity: "critical", rules: ["NoQuorum"] },
  DISK_LOW: { severity: "warning", rules: ["DiskLow"] },
  DISK_STALLED: { severity: "critical" },
  MEMORY_LOW: { severity: "warning" },
  LOOP_LAG: { severity: "warning", rules: ["LoopLag"] },
  PROXY_FAILING: { severity: "warning", rules: ["ProxyFailing"] },
  MEMBER_CERTIFICATE_EXPIRING: { severity: "critical", rules: ["CertificateEnds"] },

  PROGRAM_FAILING: {
    severity: "warning",
    rules: ["CrashLoop", "CheckFailing"],
    inPlannedWork: "outage",
  },
  WEB_ERRORS: { severity: "warning", rules: ["WebErrors"], inPlannedWork: "outage" },
  REPLICAS_MISSING: { severity: "warning", rules: ["ReplicasMissing"], inPlannedWork: "lag" },
  RELEASE_BEHIND: { severity: "warning", rules: ["ReleaseBehind"], inPlannedWork: "lag" },
  APP_FAILING: { severity: "warning", inPlannedWork: "outage" },
  DEPENDENCY_DOWN: { severity: "critical", inPlannedWork: "outage" },
  ROLLOUT_FAILED: { severity: "warning" },
  PAUSE_STUCK: { severity: "critical" },
  CRON_FAILED: { severity: "warning", rules: ["CronFailed"] },
  CRON_BLOCKED: { severity: "warning", rules: ["CronBlocked"], inPlannedWork: "outage" },
  HTTPS_ORDER_FAILING: { severity: "warning", rules: ["HttpsOrderFailing"] },
  SINGLE_POINT_OF_FAILURE: { severity: "advice", rules: ["SinglePointOfFailure"] },
  APP_NOTE: { severity: "advice" },

  VOLUME_UNAVAILABLE: { severity: "critical", rules: ["NoPrimary"], inPlannedWork: "outage" },
  VOLUME_STOPPED: { severity: "advice" },
  COPY_MISSING: { severity: "warning", rules: ["CopyMissing"], inPlannedWork: "lag" },
  COPY_RESTART_REQUIRED: { severity: "advice" },
  STANDBY_FAILING: { severity: "warning", rules: ["StandbyNotReady"], inPlannedWork: "lag" },
  STANDBY_NOT_PROMOTED: { severity: "critical", inPlannedWork: "outage" },
  OLD_FILES_KEPT: { severity: "advice" },
  ROUND_KEPT: { severity: "advice" },

  NO_BACKUPS: { severity: "advice", rules: ["NoBackup"] },
  BACKUP_FAILED: { severity: "warning" },
  BACKUP_OVERDUE: { severity: "warning", rules: ["BackupOverdue", "VolumeBackupOverdue"] },
  BACKUP_PRUNE_FAILING: { severity: "warning", rules: ["BackupPruneFailing"] },
  BACKUP_DAMAGED: { severity: "warning" },
  ARCHIVE_STALE: { severity: "warning", rules: ["ArchiveStale"] },
  ARCHIVE_GAP: { severity: "warning", rules: ["ArchiveGap"] },
  BACKUP_NOTE: { severity: "advice" },

  TRANSACTION_STUCK: { severity: "critical", rules: ["TransactionInDoubt"] },
  QUEUE_DATABASE_DOWN: { severity: "critical" },
  QUEUE_FILLING: { severity: "warning", rules: ["QueueFilling"] },
  QUEUE_STALLED: { severity: "warning", rules: ["QueueStalled"] },
  QUEUE_BLOCKED: { severity: "warning", rules: ["QueueBlocked"] },
  QUEUE_IDLE: { severity: "advice" },
  DEAD_JOBS: { severity: "warning", rules: ["DeadJobs"] },
  SCHEDULE_BLOCKED: { severity: "warning", rules: ["ScheduleBlocked"] },

  CHANNEL_FAILING: { severity: "warning" },
  CHANNEL_EXPOSED: { severity: "warning" },
  NO_CHANNEL: { severity: "advice" },

  FAILOVER: { severity: "warning" },
  // It says which writes may be lost, and the failing host has often used up the messages by then.
  STANDBY_PROMOTED: { severity: "warning", isUrgent: true },
  HOLDER_RETURNED: { severity: "warning" },
  VOLUME_EMPTIED: { severity: "warning" },
  CRON_FIRST_FAILURE: { severity: "warning" },
  MIGRATION_UNKNOWN: { severity: "critical" },
  REVERT_FAILED: { severity: "critical" },
} satisfies Record<string, CodeTraits>;

/** A kind of problem. Codes may be added, but never renamed. */
export type ProblemCode = keyof typeof TRAITS;

/** Every kind of problem. */
export const PROBLEM_CODES: Readonly<Record<ProblemCode, CodeTraits>> = TRAITS;

/** See `CodeTraits.isUrgent`. */
export function isUrgentCode(code: string): boolean {
  return Object.hasOwn(TRAITS, code) && PROBLEM_CODES[code as ProblemCode].isUrgent === true;
}
