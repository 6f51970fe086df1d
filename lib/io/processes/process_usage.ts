import { ClusterError, messageOf, type ProcessUsage, type UsageOfGroups } from "../../core/mod.ts";
import { type ProcessRow, processTable } from "./process_table.ts";

/**
 * The memory and CPU time of process groups.
 *
 * @throws {ClusterError} `NOT_PERMITTED` when processes cannot be listed here.
 */
export async function processUsage(leaders: readonly number[]): Promise<UsageOfGroups> {
  try {
    return usageOf(await processTable(), leaders);
  } catch (cause) {
    const message = `Cannot measure the memory of programs: ${messageOf(cause)}`;
    throw new ClusterError("NOT_PERMITTED", message, { cause });
  }
}

/** Sums processes by group. */
export function usageOf(rows: readonly ProcessRow[], leaders: readonly number[]): UsageOfGroups {
  const asked = new Set(leaders);
  const usage = new Map<number, ProcessUsage>();
  for (const row of rows.filter(({ group }) => asked.has(group))) {
    const { residentBytes = 0, cpuMs = 0 } = usage.get(row.group) ?? {};
    usage.set(row.group, {
      residentBytes: residentBytes + row.residentBytes,
      cpuMs: cpuMs + row.cpuMs,
    });
  }
  return usage;
}
