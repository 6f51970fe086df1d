/**
 * Decides which test files share an isolate, and which run beside the others.
 *
 * @module
 */

/** Files in a group: enough to make loading cheap, and few enough to keep every core busy. */
const GROUP_FILES = 25;

/** Marks a file that changes or measures its isolate, or may leave work running in it. */
const NEEDS_OWN_ISOLATE = /globalThis|sanitize(Ops|Resources)|memoryUsage|collectGarbage|env\.set/;

/** Slow tests that mostly wait for real timeouts. They run one at a time, beside the others. */
export const WAITING_TESTS: readonly string[] = [
  "messaging/etcd/engine/trouble_test.ts",
  "hostile/foreign_speech_test.ts",
  "base/io/etcd/endpoints_test.ts",
  "base/io/etcd/http_client_test.ts",
  "mutate/folder_judge_test.ts",
  "process/failover_test.ts",
  "process/floor_test.ts",
  "process/older_folder_test.ts",
  "process/silent_member_test.ts",
  "messaging/queues/postgres/failover_test.ts",
  "messaging/queues/postgres/lost_link_test.ts",
  "cluster/security/secured_cluster_test.ts",
  "messaging/transactions/recovery_test.ts",
  "messaging/transactions/sessions_test.ts",
  "base/transport/client_silence_test.ts",
  "hosting/workers/unreadable_replies_test.ts",
].map((path) => `tests/${path}`);

/** These follow them. They also wait, but start too many processes to run beside `PAUSE_TESTS`. */
export const LATER_WAITING_TESTS: readonly string[] = [
  "hosting/apps/deploy_processes_test.ts",
  "faults/certificates_test.ts",
  "messaging/transactions/bank_test.ts",
  "messaging/transactions/crash_test.ts",
  "hosting/workers/direct/direct_test.ts",
  "xatmi/installed_test.ts",
].map((path) => `tests/${path}`);

/**
 * Tests that need a close to take effect at once: they dial or bind a port that was just closed, or
 * run a file that was just written. Parallel tests are threads, and a child that one of them forks
 * holds the descriptors of all until its `exec`. So these run one at a time, in another process.
 */
export const SERIAL_TESTS: readonly string[] = [
  "base/io/tcp_network_life_test.ts",
  "base/io/tcp_network_test.ts",
  "base/io/tls/tls_network_test.ts",
  "node/start_test.ts",
  "hosting/web/proxy_server_test.ts",
  "hosting/workers/ordinary_programs_test.ts",
].map((path) => `tests/${path}`);

/** Slow tests that limit real pauses. They run first, before the tests that keep the cores busy. */
export const PAUSE_TESTS: readonly string[] = ["tests/faults/silent_faults_test.ts"];

/** Slow tests on virtual time. No delay can fail them, so they run at a low priority. */
export const SIMULATED_TESTS: readonly string[] = [
  "sim/",
  "hosting/apps/group_rollout_test.ts",
  "hosting/apps/placement_faults_test.ts",
  "hosting/apps/placement_test.ts",
  "hosting/apps/rollout_faults_test.ts",
  "cluster/consensus/raft/simulation_test.ts",
  "cluster/membership/swim/",
  "messaging/queues/table/",
  "messaging/queues/workflows_test.ts",
  "hosting/workers/supervision/simulation_test.ts",
  "hosting/workers/switching/simulation_test.ts",
].map((path) => `tests/${path}`);

/** The test files in a directory and below it, sorted. */
export function findTests(directory: string): string[] {
  return [...Deno.readDirSync(directory)].flatMap(({ name, isDirectory }) => {
    const path = `${directory}/${name}`;
    if (isDirectory) return findTests(path);
    return /(^|[._])test\.[cm]?[jt]sx?$/.test(name) ? [path] : [];
  }).sort();
}

/** Whether a file is one of those files, or in one of those directories. */
export function isAmong(file: string, paths: readonly string[]): boolean {
  return paths.some((path) => file.startsWith(path));
}

/**
 * The files of a shard, such as `2/4`. They are dealt out in turn, because the slowest files are
 * neighbors in a few directories.
 */
export function shardOf(files: readonly string[], shard: string): string[] {
  const [, index = 0, count = 0] = /^(\d+)\/(\d+)$/.exec(shard)?.map(Number) ?? [];
  if (index < 1 || index > count) {
    throw new RangeError(`--shard takes INDEX/COUNT, such as 2/4, not "${shard}"`);
  }
  return files.filter((_, position) => position % count === index - 1);
}

/**
 * Splits quick test files into those that run alone, and groups, because `deno test` loads the
 * library again for each file, which takes longer than most files' tests. A group is named after
 * the directory in which it starts, as in `cli_7`.
 */
export function groupTests(
  files: readonly string[],
  read: (file: string) => string,
): { alone: string[]; groups: Map<string, string[]> } {
  const alone = files.filter((file) => NEEDS_OWN_ISOLATE.test(read(file)));
  const grouped = files.filter((file) => !alone.includes(file));
  const groups = new Map<string, string[]>();
  while (grouped.length > 0) {
    const members = grouped.splice(0, GROUP_FILES);
    const directory = members[0]?.split("/").slice(1, -1).join("_");
    groups.set(`${directory}_${groups.size + 1}`, members);
  }
  return { alone, groups };
}
