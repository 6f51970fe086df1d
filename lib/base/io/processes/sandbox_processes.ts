import { type ProcessRow, processTable } from "./process_table.ts";

/** The processes from a group's leader down to the program's parent: see `Sandbox`. */
export const WRAPPERS = 4;

/** A sandbox's own processes, and its program once that has started. */
export function sandboxProcesses(
  rows: readonly ProcessRow[],
  leader: number,
): { wrappers: ProcessRow[]; program: ProcessRow | undefined } {
  const wrappers: ProcessRow[] = [];
  let next = rows.find(({ pid }) => pid === leader);
  while (next !== undefined && wrappers.length < WRAPPERS) {
    const { pid } = next;
    wrappers.push(next);
    // Process 1 also adopts orphans, which are younger.
    next = rows.filter(({ parent }) => parent === pid)
      .sort((a, b) => Number(a.startTicks) - Number(b.startTicks) || a.pid - b.pid)[0];
  }
  return { wrappers, program: next };
}

/** The id of a sandbox's program as we see it, if that runs. */
export async function programIn(leader: number): Promise<number | undefined> {
  return sandboxProcesses(await processTable(), leader).program?.pid;
}

/** All processes but a sandbox's process 1, which outlasts the program's group. */
export async function processesWithoutInit(): Promise<ProcessRow[]> {
  return (await processTable()).filter(({ name }) => name !== "bwrap");
}
