/**
 * Measures the CPU and memory of this host and of programs.
 *
 * | owns                                       | file                |
 * |--------------------------------------------|---------------------|
 * | reading `/proc` and the node's cgroups     | `kernel_files.ts`   |
 * | the host's usage, within cgroup limits     | `host_usage.ts`     |
 * | whether an update needs a restart          | `pending_reboot.ts` |
 *
 * @module
 */
import type { MachineUsage } from "../../core/mod.ts";
import { type KernelFiles, processTable, TreeMeter } from "../processes/mod.ts";
import { hostCpu, hostMemory } from "./host_usage.ts";
import { readKernelFiles } from "./kernel_files.ts";
import { bootTime, INIT_STAT_FILE, needsReboot, needsRestart } from "./pending_reboot.ts";

export { TreeMeter };

/**
 * Measures the host, and the process tree of each process group leader in `leaders`. It omits what
 * cannot be read on this machine.
 */
export async function machineUsage(
  leaders: readonly number[],
  meter: TreeMeter = new TreeMeter(),
): Promise<MachineUsage> {
  const rows = leaders.length === 0 ? [] : await processTable().catch(() => []);
  let files: KernelFiles = new Map();
  const read = async (paths: readonly string[]) =>
    files = await readKernelFiles([INIT_STAT_FILE, ...paths]);
  const processes = meter.treesOf(rows, leaders);
  const trees = await meter.measure(rows, processes, read);
  // A child that has not called `exec` maps its parent's libraries, so it need not be checked.
  const pids = [...processes.values()].flat().flatMap(({ pid, isFork }) => isFork ? [] : pid);
  return {
    cpu: hostCpu(files),
    memory: hostMemory(files),
    needsReboot: await needsReboot("/", bootTime(files)),
    needsRestart: await needsRestart([Deno.pid, ...pids]),
    trees,
  };
}
