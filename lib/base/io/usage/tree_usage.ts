/** Adds up the CPU time and memory of a program and all the processes that it has started. */
import type { ProcessUsage } from "../../core/mod.ts";
import type { ProcessRow } from "../processes/mod.ts";
import { bytesIn, type KernelFiles } from "./kernel_files.ts";

/**
 * For each process group leader, the group's processes and all their descendants. A descendant may
 * have left the group, as PostgreSQL's backends do.
 */
export function processTrees(
  rows: readonly ProcessRow[],
  leaders: readonly number[],
): Map<number, ProcessRow[]> {
  const groups = Map.groupBy(rows, ({ group }) => group);
  const children = Map.groupBy(rows, ({ parent }) => parent);
  const trees = new Map<number, ProcessRow[]>();
  for (const leader of leaders) {
    const tree = new Set(groups.get(leader));
    // Iterating a Set also visits the items added meanwhile, so this reaches every descendant.
    for (const { pid } of tree) children.get(pid)?.forEach((child) => tree.add(child));
    if (tree.size > 0) trees.set(leader, [...tree]);
  }
  return trees;
}

/** The file that `treeUsage` needs for a process. */
export function statusFileOf({ pid }: ProcessRow): string {
  return `/proc/${pid}/status`;
}

/**
 * Sums a tree. Mapped files and shared memory count only for the process that has the most, or a
 * database's buffers would count for each connection. Exact shares would cost a page table walk.
 */
export function treeUsage(tree: readonly ProcessRow[], files: KernelFiles): ProcessUsage {
  let cpuMs = 0;
  let privateBytes = 0;
  let sharedBytes = 0;
  for (const row of tree) {
    const own = bytesIn(files, statusFileOf(row), "RssAnon") ?? row.residentBytes;
    cpuMs += row.cpuMs + (row.reapedCpuMs ?? 0);
    privateBytes += own;
    sharedBytes = Math.max(sharedBytes, row.residentBytes - own);
  }
  return { cpuMs, residentBytes: privateBytes + sharedBytes };
}
