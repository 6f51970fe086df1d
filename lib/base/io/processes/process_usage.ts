import { ClusterError, messageOf, type ProcessUsage, type UsageOfGroups } from "../../core/mod.ts";
import { type ProcessRow, processTable } from "./process_table.ts";
import { sandboxProcesses } from "./sandbox_processes.ts";

/**
 * The memory and CPU time of process groups.
 *
 * @throws {ClusterError} `NOT_PERMITTED` when processes cannot be listed here.
 */
export async function processUsage(
  leaders: readonly number[],
  sandboxes?: ReadonlySet<number>,
): Promise<UsageOfGroups> {
  try {
    return usageOf(await processTable(), leaders, sandboxes);
  } catch (cause) {
    const message = `Cannot measure the memory of programs: ${messageOf(cause)}`;
    throw new ClusterError("NOT_PERMITTED", message, { cause });
  }
}

/** Sums processes by group, without the own processes of the `sandboxes` among them. */
export function usageOf(
  rows: readonly ProcessRow[],
  leaders: readonly number[],
  sandboxes: ReadonlySet<number> = new Set(),
): UsageOfGroups {
  const asked = new Set(leaders);
  const usage = new Map<number, ProcessUsage>();
  const counted = new Set(rows.filter(({ group }) => asked.has(group)));
  for (const leader of asked.intersection(sandboxes)) {
    const { wrappers, program } = sandboxProcesses(rows, leader);
    if (program === undefined) continue;
    usage.set(leader, { residentBytes: 0, cpuMs: 0, pid: program.pid });
    for (const wrapper of wrappers) counted.delete(wrapper);
  }
  for (const row of counted) {
    const { residentBytes = 0, cpuMs = 0, ...rest } = usage.get(row.group) ?? {};
    usage.set(row.group, {
      ...rest,
      residentBytes: residentBytes + row.residentBytes,
      cpuMs: cpuMs + row.cpuMs,
    });
  }
  return usage;
}
