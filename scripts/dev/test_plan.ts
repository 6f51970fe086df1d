/**
 * Divides the test files into batches, each of which runs in one process, and orders the batches.
 *
 * @module
 */

/** The directories of `tests` that have only slow tests. They mirror nothing in `lib`. */
const SLOW_DIRECTORIES =
  /^tests\/(bench|chaos|faults|hostile|maelstrom|manual|mutate|package|process|scripts|sim)\//;

/** Slow files in a batch: enough to make loading cheap, and few enough to end at similar times. */
const BATCH_FILES = 8;

/** Marks a file that changes or measures its isolate, or may leave work running in it. */
const NEEDS_OWN_ISOLATE =
  /globalThis|sanitize(Ops|Resources)|memoryUsage|collectGarbage|env\.set|local_proxy\.ts/;

/** Slow tests that mostly wait for real timeouts. They run one at a time, beside the others. */
export const WAITING_TESTS: readonly string[] = [
  "messaging/etcd/engine/trouble_slow_test.ts",
  "hostile/foreign_speech_test.ts",
  "base/io/etcd/endpoints_slow_test.ts",
  "base/io/etcd/http_client_slow_test.ts",
  "mutate/folder_judge_test.ts",
  "process/failover_test.ts",
  "process/floor_test.ts",
  "process/older_folder_test.ts",
  "process/silent_member_test.ts",
  "messaging/queues/postgres/failover_slow_test.ts",
  "messaging/queues/postgres/lost_link_slow_test.ts",
  "cluster/security/secured_cluster_slow_test.ts",
  "messaging/transactions/recovery_slow_test.ts",
  "messaging/transactions/sessions_slow_test.ts",
  "base/transport/client_silence_slow_test.ts",
  "hosting/workers/unreadable_replies_slow_test.ts",
].map((path) => `tests/${path}`);

/**
 * Slow tests that take minutes. Each is a batch that starts early, so that it does not delay the
 * end.
 */
export const LONG_TESTS: readonly string[] = [
  "xatmi/installed_slow_test.ts",
  "releases/rolling_upgrade_slow_test.ts",
  "manual/examples_test.ts",
  "cli/commands/project/project_slow_test.ts",
  "cli/projects/deploy/deploy_project_slow_test.ts",
  "cli/projects/deploy/replicated_slow_test.ts",
  "releases/stored_archive_slow_test.ts",
  "hosting/backups/runs_slow_test.ts",
  "process/package_test.ts",
  "hosting/apps/master/deploy_processes_slow_test.ts",
  "hosting/postgres/loading_slow_test.ts",
  "cli/commands/project/database_slow_test.ts",
  "console_api/page_slow_test.ts",
  "hosting/apps/images/sources_slow_test.ts",
  "hosting/workers/direct/direct_slow_test.ts",
].map((path) => `tests/${path}`);

/**
 * Slow tests that can fail if a node gets no CPU time: they measure pauses, or expect no
 * unplanned election. They run first, before the tests that keep the cores busy.
 */
export const LOAD_SENSITIVE_TESTS: readonly string[] = [
  "faults/silent_faults_test.ts",
  "hosting/postgres/postgres_slow_test.ts",
].map((path) => `tests/${path}`);

/** Slow tests on virtual time. No delay can fail them, so they run at a low priority. */
export const SIMULATED_TESTS: readonly string[] = [
  "sim/",
  "hosting/apps/rollout/group_rollout_slow_test.ts",
  "hosting/apps/placement/placement_faults_slow_test.ts",
  "hosting/apps/placement/placement_slow_test.ts",
  "hosting/apps/rollout/rollout_faults_slow_test.ts",
  "cluster/consensus/raft/simulation_slow_test.ts",
  "cluster/membership/swim/",
  "messaging/queues/table/",
  "messaging/queues/workflows_slow_test.ts",
  "hosting/workers/supervision/simulation_slow_test.ts",
  "hosting/workers/switching/simulation_slow_test.ts",
].map((path) => `tests/${path}`);

/** The test files in a directory and below it, sorted. */
export function findTests(directory: string): string[] {
  return [...Deno.readDirSync(directory)].flatMap(({ name, isDirectory }) => {
    const path = `${directory}/${name}`;
    if (isDirectory) return findTests(path);
    return /(^|[._])test\.[cm]?[jt]sx?$/.test(name) ? [path] : [];
  }).sort();
}

/**
 * Whether `deno task test` leaves a file to `deno task test:slow`. Name a file `*_slow_test.ts` if
 * it takes over two or three seconds, unless it is the main test of a feature.
 */
export function isSlowTest(file: string): boolean {
  return file.endsWith("_slow_test.ts") || SLOW_DIRECTORIES.test(file);
}

/** Whether a file is one of those files, or in one of those directories. */
export function isAmong(file: string, paths: readonly string[]): boolean {
  return paths.some((path) => file.startsWith(path));
}

/** Splits files round-robin, because slow files cluster in a few directories. */
export function splitRoundRobin(files: readonly string[], count: number): string[][] {
  return Array.from(
    { length: count },
    (_, part) => files.filter((_, position) => position % count === part),
  );
}

/** The files of a shard, such as `2/4`. */
export function shardOf(files: readonly string[], shard: string): string[] {
  const [, index = 0, count = 0] = /^(\d+)\/(\d+)$/.exec(shard)?.map(Number) ?? [];
  if (index < 1 || index > count) {
    throw new RangeError(`--shard takes INDEX/COUNT, such as 2/4, not "${shard}"`);
  }
  return splitRoundRobin(files, count)[index - 1] ?? [];
}

/** The batches of the slow tests. `main` follows `first`, and the other sets run beside both. */
export function planSlowTests(
  files: readonly string[],
): Record<"first" | "main" | "waiting" | "simulated", string[][]> {
  const among = (paths: readonly string[]): string[] =>
    files.filter((file) => isAmong(file, paths));
  const listed = [...LOAD_SENSITIVE_TESTS, ...LONG_TESTS, ...WAITING_TESTS, ...SIMULATED_TESTS];
  const others = files.filter((file) => !isAmong(file, listed));
  // The tests in `tests/sim` all run the same code, which V8 then compiles only once.
  const simulated = Map.groupBy(among(SIMULATED_TESTS), (file) => file.startsWith("tests/sim/"));
  return {
    first: LOAD_SENSITIVE_TESTS.map((file) => among([file])),
    main: [
      ...LONG_TESTS.map((file) => among([file])),
      ...splitRoundRobin(others, Math.ceil(others.length / BATCH_FILES)),
    ],
    waiting: [among(WAITING_TESTS)],
    simulated: [...simulated.values()],
  };
}

/**
 * Splits a batch into the files that need an isolate each, and those that can share one. Deno loads
 * and compiles the library again for each isolate, which takes longer than most files' tests.
 */
export function splitByIsolate(
  files: readonly string[],
  read: (file: string) => string,
): { alone: string[]; shared: string[] } {
  const alone = files.filter((file) => NEEDS_OWN_ISOLATE.test(read(file)));
  return { alone, shared: files.filter((file) => !alone.includes(file)) };
}
