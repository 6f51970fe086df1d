import type { PauseShell } from "./pause_shell.ts";

/** The process group of a sandbox. */
export interface SandboxGroup {
  /** The id of the process that the node has spawned. */
  readonly leader: number;
  /** Whether its command runs under script(1). */
  readonly hasTerminal: boolean;
}

/** A thread that has not ended. */
export interface Thread {
  readonly id: number;
  /** Its letter in proc_pid_stat(5), or `vfork` while it waits for a child's `exec`. */
  readonly state: string;
  /** Its number of context switches. If that is unchanged, the thread has not run in between. */
  readonly switches: number;
}

/** A process of a sandbox. */
export interface TreeProcess {
  readonly pid: number;
  readonly parent: number;
  /** Absent if its status could not be read, usually because it has just ended. */
  readonly name: string | undefined;
  /** The number of nested PID namespaces that it is in. */
  readonly namespaces: number;
  /** Empty for a zombie. */
  readonly threads: readonly Thread[];
}

/** Processes by id. Of two siblings, the one that has been a child for longer comes first. */
export type ProcessTrees = ReadonlyMap<number, TreeProcess>;

/** The lines that were read for one thread, by their names. */
type Status = Record<string, string>;

const FIELDS = "Name|State|PPid|NSpid|(non)?voluntary_ctxt_switches";
/** Where a parent sleeps during `vfork`, depending on the kernel's version and compiler. */
const VFORK_WAITS = "kernel_clone|_?do_fork|wait_for_vfork_done";
const UNSUPPORTED = "unsupported";

/** Prints the ids of `$roots` and their descendants, and then the status of each thread. */
const WALK = `walk() {
  for pid do
    pids="$pids $pid";
    for task in /proc/$pid/task/*; do
      files="$files $task/status" children=;
      read -r children <"$task/children";
      [ -z "$children" ] || { files="$files $task/wchan"; walk $children; };
    done;
  done;
};
pids= files=;
for root in $roots; do [ ! -d /proc/$root ] || walk $root; done;
[ -e /proc/thread-self/children ] || pids=${UNSUPPORTED};
echo $pids;
grep -asE '^((${FIELDS}):|${VFORK_WAITS})' /dev/null $files`;

/**
 * Lists the processes of sandboxes. A sandbox's process 1 adopts its orphans, so all descend from
 * it. While they run, the list can miss some: see proc_tid_children(5).
 */
export async function readTrees(
  shell: PauseShell,
  sandboxes: readonly SandboxGroup[],
): Promise<ProcessTrees> {
  const leaders = sandboxes.map(({ leader }) => leader);
  const trees = await walk(shell, leaders);
  const detached = leaders.filter((leader) => !leadsToInit(trees, leader));
  if (detached.length === 0) return trees;
  // The chain is leader, `bwrap`, process 1. A stop signal ends `bwrap`, and process 1 can then be
  // found only by its process group, among all processes. A starting sandbox has no chain either.
  const pattern = `^NSpgid:.(${detached.join("|")})([^0-9]|$)`;
  const files = await shell.run(`grep -lsE '${pattern}' /proc/[0-9]*/status`);
  return await walk(shell, [...leaders, ...files.match(/\d+/g)?.map(Number) ?? []]);
}

/** A leader, its first child, that one's first child, and so on: see `Sandbox` for who they are. */
export function firstChildren(trees: ProcessTrees, leader: number, count: number): TreeProcess[] {
  const chain: TreeProcess[] = [];
  let next = trees.get(leader);
  while (next !== undefined && chain.length < count) {
    const { pid } = next;
    chain.push(next);
    next = trees.values().find(({ parent }) => parent === pid);
  }
  return chain;
}

function leadsToInit(trees: ProcessTrees, leader: number): boolean {
  const [, bwrap, init] = firstChildren(trees, leader, 3);
  return bwrap !== undefined && init !== undefined && init.namespaces > bwrap.namespaces;
}

async function walk(shell: PauseShell, roots: readonly number[]): Promise<ProcessTrees> {
  return parseTrees(await shell.run(`roots='${roots.join(" ")}'; ${WALK}`));
}

/** Reads the output of {@linkcode WALK}. The kernel escapes line feeds in a process's name. */
export function parseTrees(text: string): ProcessTrees {
  const [pids = "", ...lines] = text.split("\n");
  if (pids === UNSUPPORTED) throw new Error("this host needs a kernel with CONFIG_PROC_CHILDREN");
  const found = new Map(pids.match(/\d+/g)?.map((pid) => [Number(pid), new Map<number, Status>()]));
  for (const line of lines) {
    const [, pid, id, field = "wchan", value = ""] =
      /^\/proc\/(\d+)\/task\/(\d+)\/(?:status:(\w+):\t|wchan:)(.*)/s.exec(line) ?? [];
    const statuses = found.get(Number(pid));
    statuses?.set(Number(id), { ...statuses.get(Number(id)), [field]: value });
  }
  return new Map(found.entries().map(([pid, statuses]) => [pid, processOf(pid, statuses)]));
}

function processOf(pid: number, statuses: ReadonlyMap<number, Status>): TreeProcess {
  const { Name: name, PPid = "0", NSpid = "" } = statuses.get(pid) ?? {};
  const threads = [...statuses].map(([id, status]) => threadOf(id, status))
    .filter(({ state }) => state !== "Z" && state !== "X");
  return { pid, parent: Number(PPid), name, namespaces: NSpid.split("\t").length, threads };
}

function threadOf(id: number, status: Status): Thread {
  const letter = status["State"]?.[0] ?? "R";
  const state = letter === "D" && "wchan" in status ? "vfork" : letter;
  const switches = Number(status["voluntary_ctxt_switches"]) +
    Number(status["nonvoluntary_ctxt_switches"]);
  return { id, state, switches };
}
