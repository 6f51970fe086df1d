/**
 * The files and directories that `deno task test` leaves to `deno task test:slow`.
 *
 * List a file here if it takes over about five seconds, unless it is the only test of a feature.
 */
export const SLOW_TESTS: readonly string[] = [
  // Real processes under faults, and the manual's examples.
  "faults/",
  "manual/",
  "process/",
  // Builds, installations and earlier releases.
  "clients/install_test.ts",
  "compile_test.ts",
  "io/nodejs/net_socket_test.ts",
  "mutate/folder_judge_test.ts",
  "package/packages_test.ts",
  "queues/released_voter_test.ts",
  "releases/stored_data_test.ts",
  "releases/stored_features_test.ts",
  "scripts/failed_compile_test.ts",
  // The long conformance suites. Each language's basic suite is quick.
  "clients/go_library_test.ts",
  "clients/javascript_test.ts",
  "clients/nodejs_test.ts",
  "clients/python_library_test.ts",
  "streams/languages_test.ts",
  // Faults and upgrades of real databases and etcd.
  "etcd/engine/real_engine_test.ts",
  "etcd/engine/trouble_test.ts",
  "io/databases/servers_test.ts",
  "io/etcd/endpoints_test.ts",
  "io/etcd/http_client_test.ts",
  "queues/postgres/engine_test.ts",
  "queues/postgres/failover_test.ts",
  "queues/postgres/lost_link_test.ts",
  "queues/postgres/upgrade_test.ts",
  "transactions/bank_test.ts",
  "transactions/languages_test.ts",
  "transactions/mixed_versions_test.ts",
  "transactions/recovery_test.ts",
  "transactions/sessions_test.ts",
  // Many seeds, or much data.
  "consensus/raft/simulation_test.ts",
  "metrics/node_metrics_test.ts",
  "queues/backlog_test.ts",
  "rehearsal/reach_test.ts",
  "sim/agreement_test.ts",
  "sim/policy_test.ts",
  "sim/serving_test.ts",
  // Many processes, or waits in real time.
  "admin/leaving_calls_test.ts",
  "cli/completion/shells_test.ts",
  "cli/lock_signals_test.ts",
  "cli/permission_test.ts",
  "cli/pinned_test.ts",
  "cli/process_test.ts",
  "cli/startup/until_stopped_test.ts",
  "hostile/",
  "security/secured_cluster_test.ts",
  "workers/ordinary_programs_test.ts",
].map((path) => `tests/${path}`);
