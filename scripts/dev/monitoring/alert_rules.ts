import { metric } from "./metric.ts";

/** When somebody is to be told, in the words of Prometheus. */
export interface AlertRule {
  readonly name: string;
  readonly expr: string;
  /** How long it has to be so. */
  readonly lasts: string;
  /** `critical`: writes or logins fail; `warning`: look at it today; `info`: may be intended. */
  readonly severity: "critical" | "warning" | "info";
  /** What is wrong, in a sentence. */
  readonly summary: string;
  /** What to do. */
  readonly advice: string;
}

const WEEK_SECONDS = 604_800;

/** A series that only the master reports. The window keeps a failover from resetting its alert. */
function ofMaster(labels: string, series: string): string {
  return `max by (job${labels && `, ${labels}`}) (max_over_time(${series}[1m]))`;
}

function ofQueue(series: string): string {
  return ofMaster("queue", series);
}

function webRate(selector: string): string {
  return `sum by (job, program) (rate(${metric("muster_http_requests_total", selector)}[2m]))`;
}

const LAST_BACKUP = ofMaster("", metric("muster_backup_timestamp_seconds"));

/** The age of backups that are older than two intervals, so that one failed run is no alert. */
function overdue(timestamps: string): string {
  const interval = ofMaster("", metric("muster_backup_interval_seconds"));
  return `time() - (${timestamps} > 0) > on (job) group_left () 2 * ${interval}`;
}

/** The rules, for clusters that Prometheus scrapes as one job each. */
export const ALERT_RULES: readonly AlertRule[] = [
  {
    name: "MusterNoMaster",
    expr: `max by (job) (${metric("muster_is_master")}) == 0`,
    lasts: "10s",
    severity: "critical",
    summary: "Cluster {{ $labels.job }} has no master: writes are failing",
    advice: "`muster status` lists the missing voters. Restart enough of them for a quorum",
  },
  {
    name: "MusterNoQuorum",
    expr: `${metric("muster_quorum")} == 0`,
    lasts: "10s",
    severity: "critical",
    summary: "{{ $labels.instance }} cannot reach a master with a quorum",
    advice: "Run `muster why master` on that node, and check its network and the other members",
  },
  {
    name: "MusterMemberDown",
    expr: `avg by (job, name) (${metric("muster_member_up")}) < 0.5`,
    lasts: "30s",
    severity: "warning",
    summary: "Member {{ $labels.name }} is down",
    advice: "See `muster why {{ $labels.name }}`. If it will not return, run `muster remove {{ " +
      "$labels.name }}`",
  },
  {
    name: "MusterCrashLoop",
    expr: `${metric("muster_program_crash_looping")} == 1`,
    lasts: "1m",
    severity: "warning",
    summary: "Program {{ $labels.program }} is crash-looping on {{ $labels.instance }}",
    advice: "`muster logs {{ $labels.program }}` shows its last output",
  },
  {
    name: "MusterCheckFailing",
    expr: `${metric("muster_program_check_failing")} == 1`,
    lasts: "1m",
    severity: "warning",
    summary: "Program {{ $labels.program }} fails its check on {{ $labels.instance }}",
    advice: "`muster logs {{ $labels.program }}` shows the output of the check",
  },
  {
    name: "MusterWebErrors",
    expr: `${webRate('{status="5xx"}')} > 0.05 * ${webRate("")}`,
    lasts: "5m",
    severity: "warning",
    summary: "Over 5% of the requests to {{ $labels.program }} fail with a 5xx status",
    advice: "See `muster ps` and `muster logs {{ $labels.program }}`",
  },
  {
    name: "MusterProxyFailing",
    expr: `increase(${metric("muster_http_proxy_restarts_total")}[5m]) > 3`,
    lasts: "1m",
    severity: "warning",
    summary: "The HTTP proxy of {{ $labels.instance }} keeps exiting",
    advice: "That node's log says why",
  },
  {
    name: "MusterDiskLow",
    expr: `${metric("muster_disk_free_bytes")} < 0.1 * ${metric("muster_disk_size_bytes")} or ` +
      `${metric("muster_disk_free_inodes")} < 0.1 * ${metric("muster_disk_inodes")}`,
    lasts: "1m",
    severity: "warning",
    summary: "The disk of {{ $labels.instance }} is running out of space or inodes",
    advice: "`muster disk` shows what uses it",
  },
  {
    name: "MusterReleaseBehind",
    expr: `${metric("muster_app_behind")} == 1`,
    lasts: "15m",
    severity: "warning",
    summary: "{{ $labels.instance }} does not run the live release of {{ $labels.app }}",
    advice: "`muster releases {{ $labels.app }}` shows why it cannot catch up",
  },
  {
    name: "MusterReplicasMissing",
    expr: `${ofMaster("app, program", metric("muster_app_replicas_missing"))} > 0`,
    lasts: "3m",
    severity: "warning",
    summary: "{{ $labels.app }}/{{ $labels.program }} is missing {{ $value }} of its copies",
    advice: "See `muster why {{ $labels.app }}/{{ $labels.program }}`",
  },
  {
    name: "MusterNoPrimary",
    expr: `${ofMaster("app, volume", metric("muster_volume_has_primary"))} == 0`,
    lasts: "1m",
    severity: "critical",
    summary: "{{ $labels.app }}/{{ $labels.volume }} has no primary",
    advice: "`muster status` shows what its copies are waiting for",
  },
  {
    name: "MusterCopyMissing",
    expr: `${ofMaster("app, volume", metric("muster_volume_copies_missing"))} > 0`,
    lasts: "5m",
    severity: "warning",
    summary: "{{ $labels.app }}/{{ $labels.volume }} is missing {{ $value }} of its copies",
    advice: "See `muster status`. Replace a host that is gone for good",
  },
  {
    name: "MusterStandbyNotReady",
    expr: `${ofMaster("app", metric("muster_standby_ready"))} == 0`,
    lasts: "15m",
    severity: "warning",
    summary: "The standby of {{ $labels.app }} would not take over",
    advice: "See `muster volume list {{ $labels.app }}`",
  },
  {
    name: "MusterSinglePointOfFailure",
    expr: ofMaster("app, name", metric("muster_app_depends_on_member", '{effect="stops"}')) +
      ` and on (job) count by (job, instance) (${metric("muster_member_up")}) > 1`,
    lasts: "1h",
    severity: "info",
    summary: "All or part of {{ $labels.app }} would stop if {{ $labels.name }} failed",
    advice: "`muster status --verbose` names the programs. Silence this where it is intended",
  },
  {
    name: "MusterMemberDrained",
    expr: ofMaster("name", metric("muster_member_drained")),
    lasts: "1h",
    severity: "info",
    summary: "Member {{ $labels.name }} is drained, and takes over no programs",
    advice: "After its maintenance, run `muster drain {{ $labels.name }} --undo`",
  },
  {
    name: "MusterNoBackup",
    // An unsecured cluster has no backup metrics, and neither has one without a master.
    expr: `${LAST_BACKUP} == 0 or (max by (job) (${metric("muster_app_release")}) > 0 and ` +
      `${ofMaster("", metric("muster_is_master"))} == 1 unless ` +
      `${ofMaster("", metric("muster_backup_interval_seconds"))})`,
    lasts: "1h",
    severity: "warning",
    summary: "Cluster {{ $labels.job }} has no scheduled backups, or none has completed",
    advice: "`muster status` says which. `muster backups setup` needs a secured cluster",
  },
  {
    name: "MusterBackupOverdue",
    expr: overdue(LAST_BACKUP),
    lasts: "15m",
    severity: "warning",
    summary: "The last complete backup of {{ $labels.job }} is {{ $value | humanizeDuration }} old",
    advice: "`muster status` shows what the last run missed. Retry with `muster backups run`",
  },
  {
    name: "MusterVolumeBackupOverdue",
    expr: overdue(ofMaster("app, volume", metric("muster_volume_backup_timestamp_seconds"))),
    lasts: "15m",
    severity: "warning",
    summary: "The last backup of {{ $labels.app }}/{{ $labels.volume }} is " +
      "{{ $value | humanizeDuration }} old",
    advice: "`muster backups run` tries again, and says why a volume is missed",
  },
  {
    name: "MusterBackupPruneFailing",
    expr: `${ofMaster("", metric("muster_backup_prune_failing"))} == 1`,
    lasts: "3h",
    severity: "warning",
    summary: "Old backups of {{ $labels.job }} cannot be deleted, so the repository keeps growing",
    advice: "`muster status` says why",
  },
  {
    name: "MusterArchiveStale",
    expr: `${ofMaster("app, volume", metric("muster_volume_archive_lag_seconds"))} > 600`,
    lasts: "10m",
    severity: "warning",
    summary: "The archive of {{ $labels.app }}/{{ $labels.volume }} has not advanced for " +
      "{{ $value | humanizeDuration }}",
    advice: "`muster status` says why",
  },
  {
    name: "MusterArchiveGap",
    expr: `${ofMaster("app, volume", metric("muster_volume_archive_gap"))} == 1`,
    lasts: "1m",
    severity: "warning",
    summary: "Some recent times of {{ $labels.app }}/{{ $labels.volume }} cannot be restored",
    advice: "`muster status` says which. Check the repository, and the free space of the volume",
  },
  {
    name: "MusterCronFailed",
    expr: `${metric("muster_cron_failed")} == 1`,
    lasts: "1m",
    severity: "warning",
    summary: "The last run of {{ $labels.app }}/{{ $labels.program }} did not succeed",
    advice: "`muster releases {{ $labels.app }}` shows its outcome and output",
  },
  {
    name: "MusterCronBlocked",
    expr: `${metric("muster_cron_blocked")} == 1`,
    lasts: "15m",
    severity: "warning",
    summary: "{{ $labels.app }}/{{ $labels.program }} cannot run on its schedule",
    advice: "`muster releases {{ $labels.app }}` says why",
  },
  {
    name: "MusterHttpsOrderFailing",
    expr: `${metric("muster_https_order_failing")} == 1`,
    lasts: "15m",
    severity: "warning",
    summary: "The certificate for {{ $labels.host }} cannot be issued or renewed",
    advice: "`muster certs` says why, and when it expires",
  },
  {
    name: "MusterCertificateEnds",
    expr: `${metric("muster_certificate_expiry_timestamp_seconds")} - time() < ${WEEK_SECONDS}`,
    lasts: "1h",
    severity: "critical",
    summary: "The certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}",
    advice: "Automatic renewal is failing. `muster status --verbose` on that node shows why",
  },
  {
    name: "MusterTransactionInDoubt",
    expr: `${metric("muster_transaction_oldest_age_seconds")}{state!="active"} > 60`,
    lasts: "1m",
    severity: "critical",
    summary: "A transaction is stuck in state {{ $labels.state }}, and may hold row locks",
    advice: "`muster tx list` names it, and `muster tx show ID` says what to do",
  },
  {
    name: "MusterQueueFilling",
    expr: `${ofQueue(metric("muster_queue_usage_ratio"))} > 0.8`,
    lasts: "2m",
    severity: "warning",
    summary: "Queue {{ $labels.queue }} is {{ $value | humanizePercentage }} full",
    advice: "At 100% puts are refused. Add workers, purge dead jobs, or raise the queue's limits",
  },
  {
    name: "MusterQueueStalled",
    expr: `${ofQueue(metric("muster_queue_oldest_age_seconds"))} > 600`,
    lasts: "5m",
    severity: "warning",
    summary: "A job in queue {{ $labels.queue }} has waited {{ $value | humanizeDuration }}",
    advice: "`muster queue show {{ $labels.queue }}` tells whether it is paused or lacks consumers",
  },
  {
    name: "MusterQueueBlocked",
    expr: `${ofQueue(metric("muster_queue_blocked"))} > 0`,
    lasts: "2m",
    severity: "warning",
    summary: "Queue {{ $labels.queue }} is blocked: its token has lost its rights",
    advice: "`muster queue show {{ $labels.queue }}` says how to define it again",
  },
  {
    name: "MusterScheduleBlocked",
    expr: `max by (job, schedule) (max_over_time(${metric("muster_schedule_blocked")}[1m])) > 0`,
    lasts: "2m",
    severity: "warning",
    summary: "Schedule {{ $labels.schedule }} is blocked: its token has lost its rights",
    advice: "Repeat `muster schedule set {{ $labels.schedule }}` with a valid token",
  },
  {
    name: "MusterDeadJobs",
    expr: `${ofQueue(metric("muster_queue_jobs", '{state="dead"}'))} > 0`,
    lasts: "5m",
    severity: "warning",
    summary: "Queue {{ $labels.queue }} has {{ $value }} dead jobs",
    advice: "See `muster queue peek {{ $labels.queue }} --dead`, then retry or purge them",
  },
  {
    name: "MusterLoopLag",
    expr: `${metric("muster_loop_lag_seconds")} > 0.5`,
    lasts: "1m",
    severity: "warning",
    summary: "Event loop lag on {{ $labels.instance }} is {{ $value | humanizeDuration }}",
    advice: "The machine is overloaded, or an in-process handler is blocking the event loop",
  },
];

/** The rules as a file of Prometheus. */
export function alertsFile(rules: readonly AlertRule[] = ALERT_RULES): string {
  // A text of JSON is one of YAML.
  const text = (value: string) => JSON.stringify(value);
  return [
    "# Generated by scripts/dev/dashboard.ts from scripts/dev/monitoring/alert_rules.ts.",
    "groups:",
    "  - name: muster",
    "    rules:",
    ...rules.flatMap(({ name, expr, lasts, severity, summary, advice }) => [
      `      - alert: ${name}`,
      `        expr: ${text(expr)}`,
      `        for: ${lasts}`,
      "        labels:",
      `          severity: ${severity}`,
      "        annotations:",
      `          summary: ${text(summary)}`,
      `          description: ${text(advice)}`,
    ]),
    "",
  ].join("\n");
}
