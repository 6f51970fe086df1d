/**
 * Finds the files that a sandbox's processes can write through shared memory. Such writes need not
 * change a file's ctime, so the incremental copy of a volume to its standby cannot use the ctime to
 * tell whether those files have changed.
 */
import { ASYNC_IO, type Millis } from "../../../core/mod.ts";
import { PauseShell } from "./pause_shell.ts";
import { readTrees, type SandboxGroup, type TreeProcess } from "./process_trees.ts";

/** Milliseconds for reading the maps. It takes a few, unless a process hangs on its disk. */
const MAPS_MS: Millis = 30_000;
/**
 * A shared, writable mapping in proc_pid_maps(5), up to its inode number, and the name of a ring of
 * asynchronous I/O. Read-only mappings are left out, even if `mprotect` could make them writable:
 * SQLite and LMDB map whole databases that way, and those would be read again for every copy.
 */
const SHARED_WRITABLE = "^[^ ]+ .w.s [^ ]+ [^ ]+ [0-9]+( +/.aio. )?";

/** See `ProcessFence.mappedInodes`. */
export async function mappedInodes(
  sandboxes: readonly SandboxGroup[],
): Promise<ReadonlySet<string>> {
  if (sandboxes.length === 0) return new Set();
  const shell = new PauseShell(MAPS_MS, "the memory maps of its programs were not read in time");
  try {
    const first = await readTrees(shell, sandboxes);
    const inodes = await readMaps(shell, [...first.values()]);
    // A listing can miss a process if its parent, or another child of that, exits at that moment.
    const second = await readTrees(shell, sandboxes);
    const missed = [...second.values()].filter(({ pid }) => first.get(pid)?.name === undefined);
    // `name` is absent if the status was unreadable. A process that just ended is not listed twice.
    const hidden = missed.find(({ pid, name }) => name === undefined && first.has(pid));
    if (hidden !== undefined) throw unreadable(hidden.pid);
    return inodes.union(await readMaps(shell, missed));
  } finally {
    await shell.end();
  }
}

/**
 * The inodes that these processes have mapped shared and writable. We own their user namespace, so
 * we can also read the maps of one that has made itself non-dumpable.
 */
export async function readMaps(
  shell: Pick<PauseShell, "run">,
  processes: readonly TreeProcess[],
): Promise<Set<string>> {
  const files = processes.flatMap(({ pid, threads }) => {
    // Prefer the main thread's file, as others may end at any moment. Once it has ended, it is
    // empty.
    const thread = threads.find(({ id }) => id === pid) ?? threads[0];
    return thread === undefined ? [] : `/proc/${pid}/task/${thread.id}/maps`;
  });
  if (files.length === 0) return new Set();
  const text = await shell.run(
    `grep -aHoE '${SHARED_WRITABLE}' ${files.join(" ")} 2>&1; [ $? -le 2 ] || echo grep: killed`,
  );
  const lines = text.split("\n").filter((line) => line !== "");
  const failure = lines.find((line) => !/ \d+$|aio. $|: No such (file|process)/.test(line));
  const withRing = new Set(text.match(/(?<=^\/proc\/)\d+(?=.*aio. $)/gm));
  // nginx opens a ring at its start, whatever its configuration, and never writes through it.
  const writesAsync = processes.some(({ pid, name }) => withRing.has(`${pid}`) && name !== "nginx");
  const rings = writesAsync ? [ASYNC_IO] : [];
  if (failure === undefined) return new Set([...text.match(/(?<= )\d+$/gm) ?? [], ...rings]);
  const [, pid] = /\/proc\/(\d+)\/.*Permission denied/.exec(failure) ?? [];
  if (pid !== undefined) throw unreadable(Number(pid));
  throw new Error(`the memory maps of its programs cannot be read: ${failure}`);
}

function unreadable(pid: number): Error {
  return new Error(
    `the memory map of process ${pid} cannot be read: let the node's user read its executable`,
  );
}
