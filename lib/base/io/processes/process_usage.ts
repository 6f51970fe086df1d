import { ClusterError, messageOf, type UsageOfGroups } from "../../core/mod.ts";
import { type KernelFiles, parseKernelFiles } from "./proc_files.ts";
import { outputOf, type ProcessRow, processTable } from "./process_table.ts";
import { sandboxProcesses } from "./sandbox_processes.ts";
import { TreeMeter } from "./tree_meter.ts";

/** Deno itself reads `/proc` only with `--allow-all`. A process may end before it is read. */
const READ_MEMORY = `grep -sE '^(Rss|Pss_)(Anon|Shmem)' /dev/null /proc/self/status "$@" || true`;

/**
 * The memory and CPU time of process groups, each with the processes that it has started.
 *
 * @throws {ClusterError} `NOT_PERMITTED` when processes cannot be listed here.
 */
export async function processUsage(
  leaders: readonly number[],
  sandboxes?: ReadonlySet<number>,
  meter?: TreeMeter,
): Promise<UsageOfGroups> {
  try {
    return await usageOf(await processTable(), leaders, sandboxes, meter);
  } catch (cause) {
    const message = `Cannot measure the memory of programs: ${messageOf(cause)}`;
    throw new ClusterError("NOT_PERMITTED", message, { cause });
  }
}

/**
 * Measures each group leader's process tree. For the leaders in `sandboxes`, the shells and `bwrap`
 * processes that Muster puts around the program do not count.
 */
export async function usageOf(
  rows: readonly ProcessRow[],
  leaders: readonly number[],
  sandboxes: ReadonlySet<number> = new Set(),
  meter: TreeMeter = new TreeMeter(),
): Promise<UsageOfGroups> {
  const trees = meter.treesOf(rows, leaders);
  const programs = new Map<number, number>();
  for (const [leader, tree] of trees) {
    if (!sandboxes.has(leader)) continue;
    const { wrappers, program } = sandboxProcesses(tree, leader);
    if (program === undefined) continue;
    programs.set(leader, program.pid);
    trees.set(leader, tree.filter((row) => !wrappers.includes(row)));
  }
  // Rows have a `parent` only if they came from `/proc`, so this shows whether it exists.
  const hasProc = rows.some(({ parent }) => parent !== undefined);
  const read = async (paths: readonly string[]): Promise<KernelFiles> =>
    parseKernelFiles(
      hasProc && paths.length > 0 ? await outputOf("sh", ["-c", READ_MEMORY, "sh", ...paths]) : "",
    );
  const usage = await meter.measure(rows, trees, read);
  for (const [leader, measured] of usage) {
    const pid = programs.get(leader);
    if (pid !== undefined) usage.set(leader, { ...measured, pid });
  }
  return usage;
}

/** Kills what is left of a measured tree, such as a child that has called `setsid`. */
export async function killRemains(meter: TreeMeter, leader: number): Promise<void> {
  const pids = meter.remainsOf(await processTable(), leader).map(({ pid }) => pid);
  if (pids.length > 0) await outputOf("sh", ["-c", `kill -9 ${pids.join(" ")} || true`]);
}
