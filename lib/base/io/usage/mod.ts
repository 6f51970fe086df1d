/**
 * Measures the CPU and memory of this host and of programs.
 *
 * | owns                                       | file                |
 * |--------------------------------------------|---------------------|
 * | reading `/proc` and the node's cgroups     | `kernel_files.ts`   |
 * | the host's usage, within cgroup limits     | `host_usage.ts`     |
 * | the usage of a process and its descendants | `tree_usage.ts`     |
 * | whether the host needs a reboot            | `pending_reboot.ts` |
 *
 * @module
 */
import type { MachineUsage } from "../../core/mod.ts";
import { processTable } from "../processes/mod.ts";
import { hostCpu, hostMemory } from "./host_usage.ts";
import { readKernelFiles } from "./kernel_files.ts";
import { bootTime, INIT_STAT_FILE, needsReboot } from "./pending_reboot.ts";
import { processTrees, statusFileOf, treeUsage } from "./tree_usage.ts";

/**
 * Measures the host, and the process tree of each process group leader in `leaders`. It omits what
 * cannot be read on this machine.
 */
export async function machineUsage(leaders: readonly number[]): Promise<MachineUsage> {
  const rows = leaders.length === 0 ? [] : await processTable().catch(() => []);
  const trees = processTrees(rows, leaders);
  const statusFiles = [...trees.values()].flat().map(statusFileOf);
  const files = await readKernelFiles([INIT_STAT_FILE, ...statusFiles]);
  return {
    cpu: hostCpu(files),
    memory: hostMemory(files),
    needsReboot: await needsReboot("/", bootTime(files)),
    trees: new Map([...trees].map(([leader, tree]) => [leader, treeUsage(tree, files)])),
  };
}
