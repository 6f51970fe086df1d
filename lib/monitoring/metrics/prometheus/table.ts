/** A metric's definition. */
export interface MetricKind {
  /** Its name. */
  readonly name: string;
  /** Its Prometheus type. */
  readonly type: "counter" | "gauge" | "histogram";
  /** What it means, in a sentence. */
  readonly help: string;
  /** Its label names. Default: none. */
  readonly labels?: readonly string[];
}

/**
 * Every metric, in output order. After a change, run `scripts/dev/dashboard.ts` to regenerate the
 * files that derive from this table.
 */
export const METRICS: readonly MetricKind[] = [
  {
    name: "muster_build_info",
    type: "gauge",
    help: "Always 1, labeled with the node's version",
    labels: ["version"],
  },
  {
    name: "muster_members",
    type: "gauge",
    help: "Members known to this node, by state",
    labels: ["state"],
  },
  {
    name: "muster_member_up",
    type: "gauge",
    help: "Whether this node considers a member alive (clusters of up to 256 members)",
    labels: ["name"],
  },
  {
    name: "muster_round_trip_seconds",
    type: "gauge",
    help: "Probe round-trip time to a member (clusters of up to 256 members)",
    labels: ["name"],
  },
  {
    name: "muster_suspicions_total",
    type: "counter",
    help: "Suspicions of members, by outcome",
    labels: ["outcome"],
  },
  {
    name: "muster_problems",
    type: "gauge",
    help:
      "Root causes that muster status lists, by severity (on the master, from the second scrape)",
    labels: ["severity"],
  },
  {
    name: "muster_app_state",
    type: "gauge",
    help: "Always 1, labeled with an application's state in muster status (likewise)",
    labels: ["app", "state"],
  },
  { name: "muster_is_master", type: "gauge", help: "Whether this node is the master" },
  { name: "muster_term", type: "gauge", help: "Latest term known to this node" },
  {
    name: "muster_master_changes_total",
    type: "counter",
    help: "Master changes seen by this node",
  },
  {
    name: "muster_quorum",
    type: "gauge",
    help: "Whether this node is in contact with a master that has a quorum",
  },
  {
    name: "muster_commit_index",
    type: "gauge",
    help: "Index of the last log entry known to be committed",
  },
  {
    name: "muster_applied_index",
    type: "gauge",
    help: "Index of the last log entry applied on this node",
  },
  {
    name: "muster_follower_lag_entries",
    type: "gauge",
    help: "Replication lag of each replica in log entries, reported by the master",
    labels: ["name"],
  },
  {
    name: "muster_proposals_total",
    type: "counter",
    help: "Writes proposed to this node as the master, by outcome",
    labels: ["outcome"],
  },
  {
    name: "muster_commit_seconds",
    type: "histogram",
    help: "Write latency on the master, from proposal to apply",
  },
  {
    name: "muster_fsync_seconds",
    type: "histogram",
    help: "Disk sync latency of the log (nodes with a data directory)",
  },
  {
    name: "muster_keys",
    type: "gauge",
    help: "Keys in this node's copy of the store",
  },
  {
    name: "muster_state_bytes",
    type: "gauge",
    help: "Size of the store, including history, as counted against its limit",
  },
  {
    name: "muster_job_room_bytes",
    type: "gauge",
    help: "Space left on this node before new jobs are refused",
  },
  {
    name: "muster_host_cpu_cores",
    type: "gauge",
    help: "CPU cores of the host, or the quota of the node's cgroup",
  },
  {
    name: "muster_host_cpu_seconds_total",
    type: "counter",
    help: "CPU time used on those cores",
  },
  {
    name: "muster_host_cpu_used_cores",
    type: "gauge",
    help: "Cores in use between the last two measurements",
  },
  {
    name: "muster_host_memory_bytes",
    type: "gauge",
    help: "Memory of the host, or the limit of the node's cgroup",
  },
  {
    name: "muster_host_memory_available_bytes",
    type: "gauge",
    help: "Memory that is free or holds caches that can be dropped",
  },
  {
    name: "muster_host_reboot_required",
    type: "gauge",
    help: "Whether an update, such as a new kernel, needs a reboot",
  },
  {
    name: "muster_host_restart_required",
    type: "gauge",
    help: "Whether the node or a worker uses a system library that an update has replaced",
  },
  {
    name: "muster_started_after_crash",
    type: "gauge",
    help: "Whether the node's previous run did not close its data directory",
  },
  { name: "muster_disk_size_bytes", type: "gauge", help: "Size of the data directory's disk" },
  {
    name: "muster_disk_free_bytes",
    type: "gauge",
    help: "Free space on the data directory's disk",
  },
  {
    name: "muster_disk_inodes",
    type: "gauge",
    help: "Inodes of the data directory's disk; 0 without a limit",
  },
  {
    name: "muster_disk_free_inodes",
    type: "gauge",
    help: "Free inodes of the data directory's disk",
  },
  { name: "muster_leases", type: "gauge", help: "Active leases" },
  { name: "muster_locks_held", type: "gauge", help: "Locks currently held" },
  { name: "muster_watches", type: "gauge", help: "Watches served by this node" },
  {
    name: "muster_queue_jobs",
    type: "gauge",
    help:
      "Jobs by state: ready, delayed, waiting, running or dead (queue metrics come from the master)",
    labels: ["queue", "state"],
  },
  {
    name: "muster_queue_events_total",
    type: "counter",
    help: "Job events: put, done, failures, crashes, losses or cancelled",
    labels: ["queue", "event"],
  },
  {
    name: "muster_queue_oldest_age_seconds",
    type: "gauge",
    help: "Longest wait among the ready jobs that are next in line",
    labels: ["queue"],
  },
  {
    name: "muster_queue_bytes",
    type: "gauge",
    help: "Size of the unfinished and dead jobs",
    labels: ["queue"],
  },
  {
    name: "muster_queue_history_bytes",
    type: "gauge",
    help: "Size of the history of finished jobs, for queues that have any",
    labels: ["queue"],
  },
  {
    name: "muster_queue_usage_ratio",
    type: "gauge",
    help: "Share in use of the queue's job or byte limit, whichever is higher",
    labels: ["queue"],
  },
  { name: "muster_queue_consumers", type: "gauge", help: "Open consumers", labels: ["queue"] },
  {
    name: "muster_queue_paused",
    type: "gauge",
    help: "Whether the queue is paused",
    labels: ["queue"],
  },
  {
    name: "muster_queue_blocked",
    type: "gauge",
    help: "Whether a queue with `--to` is stopped because its token has lost the right",
    labels: ["queue"],
  },
  {
    name: "muster_queue_database_up",
    type: "gauge",
    help: "Whether the master can use the queues' database; only with PostgreSQL",
  },
  {
    name: "muster_schedule_blocked",
    type: "gauge",
    help: "Whether the schedule is stopped because its token has lost the right",
    labels: ["schedule"],
  },
  {
    name: "muster_calls_total",
    type: "counter",
    help: "Calls served, by service and by `ok` or error code; beyond 64 services per hour, the " +
      "rest count as `other`",
    labels: ["service", "outcome"],
  },
  {
    name: "muster_call_seconds",
    type: "histogram",
    help:
      "Call latency from arrival to reply; above 10,000 calls per second, sampled once per 0.1 ms",
    labels: ["service"],
  },
  {
    name: "muster_calls_per_second",
    type: "gauge",
    help: "Calls served per second, averaged over ten seconds",
    labels: ["outcome"],
  },
  {
    name: "muster_calls_in_flight",
    type: "gauge",
    help: "Calls running or queued on this node",
    labels: ["state"],
  },
  {
    name: "muster_subscriptions",
    type: "gauge",
    help: "Subscriptions on this node",
    labels: [],
  },
  {
    name: "muster_events_published_total",
    type: "counter",
    help: "Events published through this node",
    labels: [],
  },
  {
    name: "muster_events_delivered_total",
    type: "counter",
    help: "Events queued for subscribers on this node, once for each",
    labels: [],
  },
  {
    name: "muster_events_lost_total",
    type: "counter",
    help: "Events lost by a `slow` subscriber, in `transit` to one, or on the way to a `queue`",
    labels: ["reason"],
  },
  {
    name: "muster_subscriber_lost_events",
    type: "gauge",
    help: "Events lost by current subscribers, for up to 20 that have lost any",
    labels: ["subscriber"],
  },
  {
    name: "muster_events_backlog_bytes",
    type: "gauge",
    help: "Approximate size of the events that wait on this node for subscribers and members",
    labels: [],
  },
  {
    name: "muster_cache_requests_total",
    type: "counter",
    help: "Calls to cached services, as `hit` or `miss`",
    labels: ["result"],
  },
  {
    name: "muster_cache_bytes",
    type: "gauge",
    help: "Size of the reply cache",
    labels: [],
  },
  {
    name: "muster_forwards_total",
    type: "counter",
    help: "Forwards that this node followed for its callers",
    labels: [],
  },
  {
    name: "muster_streams",
    type: "gauge",
    help: "Streams that this node opened, relays or serves; `blocked` ones wait for a slow reader",
    labels: ["state"],
  },
  {
    name: "muster_stream_chunks_total",
    type: "counter",
    help: "Stream chunks to handlers (`input`) and from them (`output`)",
    labels: ["direction"],
  },
  {
    name: "muster_stream_bytes_total",
    type: "counter",
    help: "Bytes of those chunks as JSON, counting at least 64 for each",
    labels: ["direction"],
  },
  {
    name: "muster_program_cpu_seconds_total",
    type: "counter",
    help: "CPU time of a program's workers and their descendants",
    labels: ["program"],
  },
  {
    name: "muster_program_cpu_used_cores",
    type: "gauge",
    help: "Cores that a program used between the last two measurements",
    labels: ["program"],
  },
  {
    name: "muster_program_memory_bytes",
    type: "gauge",
    help: "Memory of a program's workers and their descendants, without mapped files",
    labels: ["program"],
  },
  {
    name: "muster_disk_used_bytes",
    type: "gauge",
    help: "Space of the disk's three largest uses, while under 15% of it is free",
    labels: ["kind", "app", "name"],
  },
  {
    name: "muster_disk_used_inodes",
    type: "gauge",
    help: "Inodes of the disk's three largest uses, while under 15% of them are free",
    labels: ["kind", "app", "name"],
  },
  {
    name: "muster_program_layer_in_memory",
    type: "gauge",
    help: "Whether a program's writable layer is still in memory, although the disk is no longer " +
      "full",
    labels: ["program"],
  },
  {
    name: "muster_program_crash_looping",
    type: "gauge",
    help: "Whether a program on this node is crash-looping",
    labels: ["program"],
  },
  {
    name: "muster_program_ready_workers",
    type: "gauge",
    help: "Workers of a program on this node that are ready",
    labels: ["program"],
  },
  {
    name: "muster_program_unready",
    type: "gauge",
    help: "Whether a program on this node has no ready worker after a failure, or cannot start",
    labels: ["program"],
  },
  {
    name: "muster_program_check_failing",
    type: "gauge",
    help: "Whether a program with `check`, `healthcheck` or `tcp` on this node is failing",
    labels: ["program"],
  },
  {
    name: "muster_http_requests_total",
    type: "counter",
    help: "Finished requests of a web program, by status class, such as `5xx`, or `aborted`",
    labels: ["program", "status"],
  },
  {
    name: "muster_http_requests_per_second",
    type: "gauge",
    help: "Requests of a web program per second, averaged over ten seconds",
    labels: ["program", "status"],
  },
  {
    name: "muster_http_request_seconds",
    type: "histogram",
    help: "Request latency of a web program, from the request's headers to the response's",
    labels: ["program"],
  },
  {
    name: "muster_http_requests_in_flight",
    type: "gauge",
    help: "Requests that are waiting or being served, including open WebSockets",
    labels: ["program"],
  },
  {
    name: "muster_http_forwarded_total",
    type: "counter",
    help: "Requests that were forwarded to another member, which counts them as its own",
    labels: ["program"],
  },
  {
    name: "muster_http_failing",
    type: "gauge",
    help: "Whether a web program's latest requests have all got a 5xx",
    labels: ["program"],
  },
  {
    name: "muster_http_port",
    type: "gauge",
    help: "The port that a web program is served on, while it is open",
    labels: ["program"],
  },
  {
    name: "muster_http_proxy_runtime_outdated",
    type: "gauge",
    help: "Always 1, and only present if the proxy's version of Deno has known faults",
    labels: ["version"],
  },
  {
    name: "muster_http_proxy_up",
    type: "gauge",
    help: "Whether the proxy process is running; only on a node that serves a web program",
  },
  {
    name: "muster_http_proxy_restarts_total",
    type: "counter",
    help: "Unexpected exits of the proxy process",
  },
  {
    name: "muster_app_release",
    type: "gauge",
    help: "The release of an application that this node runs; 0 if none",
    labels: ["app"],
  },
  {
    name: "muster_app_behind",
    type: "gauge",
    help: "Whether this node has yet to switch to the release that it should run",
    labels: ["app"],
  },
  {
    name: "muster_app_replicas_wanted",
    type: "gauge",
    help: "Members on which a program should run (from the master)",
    labels: ["app", "program"],
  },
  {
    name: "muster_app_replicas_missing",
    type: "gauge",
    help: "Wanted instances of a program that do not run (from the master)",
    labels: ["app", "program"],
  },
  {
    name: "muster_volume_copies_missing",
    type: "gauge",
    help: "Wanted copies of a volume that are not ready (from the master)",
    labels: ["app", "volume"],
  },
  {
    name: "muster_volume_has_primary",
    type: "gauge",
    help: "Whether exactly one copy of a volume is the primary (from the master)",
    labels: ["app", "volume"],
  },
  {
    name: "muster_volume_copy_primary",
    type: "gauge",
    help: "Whether that member's copy is the primary (from the master)",
    labels: ["app", "volume", "copy", "name"],
  },
  {
    name: "muster_volume_copy_lag_bytes",
    type: "gauge",
    help: "How far that member's copy is behind the primary (from the master)",
    labels: ["app", "volume", "copy", "name"],
  },
  {
    name: "muster_standby_ready",
    type: "gauge",
    help: "Whether the standby would take over by itself (from the master)",
    labels: ["app"],
  },
  {
    name: "muster_standby_in_sync",
    type: "gauge",
    help: "With wait: whether the standby has every acknowledged write (from the master)",
    labels: ["app"],
  },
  {
    name: "muster_standby_age_seconds",
    type: "gauge",
    help: "Age of the standby's files: a failover loses later writes (from the master)",
    labels: ["app"],
  },
  {
    name: "muster_app_depends_on_member",
    type: "gauge",
    help: "Whether that member's failure stops or pauses part of the application (from the master)",
    labels: ["app", "name", "effect"],
  },
  {
    name: "muster_member_drained",
    type: "gauge",
    help: "Members that are drained, each with the value 1 (from the master)",
    labels: ["name"],
  },
  {
    name: "muster_backup_timestamp_seconds",
    type: "gauge",
    help: "Start of the last complete backup, in Unix time; 0 if none (from the master)",
  },
  {
    name: "muster_backup_interval_seconds",
    type: "gauge",
    help: "Time between scheduled backups, if they are set up (from the master)",
  },
  {
    name: "muster_backup_prune_failing",
    type: "gauge",
    help: "Whether the last attempt to delete old backups failed (from the master)",
  },
  {
    name: "muster_volume_archive_lag_seconds",
    type: "gauge",
    help: "Time since a volume's archive last advanced, or since the election (from the master)",
    labels: ["app", "volume"],
  },
  {
    name: "muster_volume_archive_gap",
    type: "gauge",
    help: "Whether a volume's archive has had a gap in the last hour (from the master)",
    labels: ["app", "volume"],
  },
  {
    name: "muster_volume_backup_timestamp_seconds",
    type: "gauge",
    help: "Start of a volume's last good backup, in Unix time; 0 if none (from the master)",
    labels: ["app", "volume"],
  },
  {
    name: "muster_cron_failed",
    type: "gauge",
    help:
      "Whether the last run failed or has an unknown outcome (cron metrics come from the master)",
    labels: ["app", "program"],
  },
  {
    name: "muster_cron_blocked",
    type: "gauge",
    help: "Whether no member can take a due run, or the queue is paused, deleted or unreachable",
    labels: ["app", "program"],
  },
  {
    name: "muster_cron_skipped_total",
    type: "counter",
    help: "Occurrences that started no run",
    labels: ["app", "program"],
  },
  {
    name: "muster_https_expiry_timestamp_seconds",
    type: "gauge",
    help: "Expiry of an automatic certificate, in Unix time (from the master)",
    labels: ["host"],
  },
  {
    name: "muster_https_order_failing",
    type: "gauge",
    help: "Whether an automatic certificate cannot be issued or renewed (from the master)",
    labels: ["host"],
  },
  {
    name: "muster_links",
    type: "gauge",
    help: "Open connections: `control` and `data` to members, `client` to clients",
    labels: ["channel", "direction"],
  },
  {
    name: "muster_link_bytes_total",
    type: "counter",
    help: "Bytes transferred, excluding TLS overhead",
    labels: ["direction"],
  },
  {
    name: "muster_link_queue_bytes",
    type: "gauge",
    help: "Bytes queued for sending on all connections",
  },
  {
    name: "muster_refused_total",
    type: "counter",
    help: "Connections refused by this node, by error code",
    labels: ["code"],
  },
  {
    name: "muster_spans_sent_total",
    type: "counter",
    help: "Spans accepted by the collector",
  },
  {
    name: "muster_spans_dropped_total",
    type: "counter",
    help: "Spans dropped because the collector rejected them or was unavailable",
  },
  {
    name: "muster_handshakes_total",
    type: "counter",
    help: "Inbound and outbound TLS handshakes; `turned-away` means too many were in progress",
    labels: ["outcome"],
  },
  {
    name: "muster_certificate_expiry_timestamp_seconds",
    type: "gauge",
    help: "Expiry of this node's certificate, in Unix time",
  },
  {
    name: "muster_authority_expiry_timestamp_seconds",
    type: "gauge",
    help: "Expiry of the CA certificate that signed this node's certificate, in Unix time",
  },
  {
    name: "muster_policy_age_seconds",
    type: "gauge",
    help: "Seconds since the master last confirmed the access policy; normally at most five",
  },
  {
    name: "muster_transactions",
    type: "gauge",
    help: "Unfinished distributed transactions; only the master reports them",
    labels: ["state"],
  },
  {
    name: "muster_transaction_oldest_age_seconds",
    type: "gauge",
    help: "Age of the oldest transaction in each state",
    labels: ["state"],
  },
  {
    name: "muster_transaction_decisions_total",
    type: "counter",
    help: "Transactions that this node decided as the master",
    labels: ["decision"],
  },
  {
    name: "muster_resource_up",
    type: "gauge",
    help: "Whether this node's last recovery sweep could read the database",
    labels: ["resource"],
  },
  {
    name: "muster_loop_lag_seconds",
    type: "gauge",
    help: "Maximum event loop lag in the last ten seconds",
  },
  {
    name: "process_resident_memory_bytes",
    type: "gauge",
    help: "Resident memory of this process",
  },
  {
    name: "process_cpu_seconds_total",
    type: "counter",
    help: "CPU time used by this process",
  },
  {
    name: "process_start_time_seconds",
    type: "gauge",
    help: "Start time of the node, in Unix time",
  },
];
