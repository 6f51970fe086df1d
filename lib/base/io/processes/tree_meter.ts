/**
 * Measures a program and all the processes that it has started, roughly as a cgroup would: a page
 * counts once however many of them share it, and mapped files do not count, since the kernel can
 * drop them.
 *
 * Only `smaps_rollup` has each process's share of a page, and reading it walks the page tables. So
 * it is read only for trees with forks, and seldom. In between, the growth of each process's
 * anonymous memory is added, which costs nothing to read. That errs towards too little.
 *
 * A *fork* here is a child that has not called `exec`, and so may share its parent's memory.
 */
import { type Millis, type ProcessUsage, sum } from "../../core/mod.ts";
import { bytesIn, type KernelFiles } from "./proc_files.ts";
import { type ProcessRow, TICK_MS } from "./process_table.ts";

/** Milliseconds between two walks of a tree's page tables, at least. */
const WALK_EVERY_MS = 5_000;
/**
 * A larger tree is walked less often: the interval is one millisecond for this many resident bytes.
 * Walking then takes about 1% of the time.
 */
const WALKED_BYTES_PER_MS = 700_000;
/** Milliseconds for which a fork may be a `vfork`, which reports its parent's memory as its own. */
const VFORK_MS = 1_000;

/** Reads the memory lines of files. Unreadable files are omitted. */
export type ReadFiles = (paths: readonly string[]) => Promise<KernelFiles>;

/** What the last measurement of a tree has left. */
interface TreeState {
  /** The leader's identity, since its id may be reused while other processes of the tree run. */
  readonly leader: string | undefined;
  /** By the identity of each process: the part of its anonymous memory that others account for. */
  readonly discounts: ReadonlyMap<string, number>;
  /** The tree's shared memory segments and mapped tmpfs files, at the last walk. */
  readonly segmentBytes: number;
  readonly walkAt: Millis;
}

/** Measures process trees, and remembers their processes in case these lose their parent. */
export class TreeMeter {
  /** By leader, while any of the tree's processes runs. */
  readonly #states = new Map<number, TreeState>();

  /**
   * For each leader that has any, the processes of its group or session, those that were measured
   * with it before, and the descendants of all those.
   */
  treesOf(rows: readonly ProcessRow[], leaders: readonly number[]): Map<number, ProcessRow[]> {
    const running = new Map(rows.map((row) => [row.identity, row]));
    for (const [leader, { discounts }] of this.#states) {
      if (!discounts.keys().some((each) => running.has(each))) this.#states.delete(leader);
    }
    const trees = new Map<number, ProcessRow[]>();
    const children = Map.groupBy(rows, ({ parent }) => parent);
    const groups = Map.groupBy(rows, ({ group }) => group);
    const sessions = Map.groupBy(rows, ({ session }) => session);
    const identities = identitiesOf(rows);
    for (const leader of leaders) {
      const present = identities.get(leader);
      if (present && present !== this.#states.get(leader)?.leader) this.#states.delete(leader);
      const known = [...this.#states.get(leader)?.discounts.keys() ?? []]
        .flatMap((identity) => running.get(identity) ?? []);
      const roots = [...groups.get(leader) ?? [], ...sessions.get(leader) ?? [], ...known];
      if (roots.length > 0) trees.set(leader, withDescendants(roots, children));
    }
    return trees;
  }

  /**
   * The processes that were measured with a leader that has ended, and their descendants. Its group
   * and session are left out, since they may be those of a new process with the same id.
   */
  remainsOf(rows: readonly ProcessRow[], leader: number): ProcessRow[] {
    const state = this.#states.get(leader);
    // If the recorded leader is running, the state already describes such a new process's tree.
    if (rows.some(({ identity }) => identity === state?.leader)) return [];
    const roots = rows.filter(({ identity }) => state?.discounts.has(identity));
    return withDescendants(roots, Map.groupBy(rows, ({ parent }) => parent));
  }

  /** Measures trees from the process table `rows`, with one call of `read`. */
  async measure(
    rows: readonly ProcessRow[],
    trees: ReadonlyMap<number, readonly ProcessRow[]>,
    read: ReadFiles,
    now: Millis = performance.now(),
  ): Promise<Map<number, ProcessUsage>> {
    // The shell that has just read the table is in it, so the latest start time is the present.
    const nowTicks = rows.reduce((latest, { startTicks = 0 }) => Math.max(latest, startTicks), 0);
    const isSettled = ({ isFork, startTicks = 0 }: ProcessRow): boolean =>
      !isFork || (nowTicks - startTicks) * TICK_MS >= VFORK_MS;
    const paths = [...trees].flatMap(([leader, tree]) => {
      const settled = tree.filter(isSettled).sort(byAge);
      const isDue = now >= (this.#states.get(leader)?.walkAt ?? now);
      const walks = isDue && settled.some(({ isFork }) => isFork);
      return settled.flatMap((row) => walks ? [statusOf(row), rollupOf(row)] : [statusOf(row)]);
    });
    const files = await read(paths);
    const usage = new Map<number, ProcessUsage>();
    const identities = identitiesOf(rows);
    for (const [leader, tree] of trees) {
      const settled = tree.filter(isSettled).sort(byAge);
      const residentBytes = this.#memoryOf(leader, identities.get(leader), settled, files, now);
      const cpuMs = sum(tree.map((row) => row.cpuMs + (row.reapedCpuMs ?? 0)));
      usage.set(leader, { residentBytes, cpuMs });
    }
    return usage;
  }

  /** `tree` has the oldest process first. */
  #memoryOf(
    leader: number,
    identity: string | undefined,
    tree: readonly ProcessRow[],
    files: KernelFiles,
    now: Millis,
  ): number {
    const before = this.#states.get(leader);
    const hasForks = tree.some(({ isFork }) => isFork);
    // Without forks nothing is shared any more, and no walk would correct the earlier discounts.
    const earlier = hasForks ? before?.discounts : undefined;
    const discounts = new Map<string, number>();
    let anonymousBytes = 0;
    let largestBytes = 0;
    let mappedBytes = 0;
    for (const row of tree) {
      const own = anonymousBytesOf(row, files);
      const share = bytesIn(files, rollupOf(row), "Pss_Anon");
      // Until a walk, assume that a new fork shares all that it can with an older process.
      const discount = share !== undefined
        ? own - share
        : earlier?.get(row.identity) ?? (row.isFork ? Math.min(own, largestBytes) : 0);
      discounts.set(row.identity, discount);
      anonymousBytes += Math.max(0, own - discount);
      largestBytes = Math.max(largestBytes, own);
      mappedBytes = Math.max(mappedBytes, bytesIn(files, statusOf(row), "RssShmem") ?? 0);
    }
    const shares = tree.flatMap((row) => bytesIn(files, rollupOf(row), "Pss_Shmem") ?? []);
    const isWalked = tree.some((row) => files.has(rollupOf(row)));
    const segmentBytes = hasForks && !isWalked ? before?.segmentBytes ?? 0 : sum(shares);
    const restMs = sum(tree.map(({ residentBytes }) => residentBytes)) / WALKED_BYTES_PER_MS;
    const walkAt = isWalked ? now + Math.max(WALK_EVERY_MS, restMs) : before?.walkAt ?? now;
    this.#states.set(leader, { leader: identity, discounts, segmentBytes, walkAt });
    return anonymousBytes + Math.max(segmentBytes, mappedBytes);
  }
}

function identitiesOf(rows: readonly ProcessRow[]): Map<number, string> {
  return new Map(rows.map(({ pid, identity }) => [pid, identity]));
}

function withDescendants(
  roots: readonly ProcessRow[],
  children: ReadonlyMap<number | undefined, readonly ProcessRow[]>,
): ProcessRow[] {
  const tree = new Set(roots);
  // Iterating a Set also visits the items added meanwhile, so this reaches every descendant.
  for (const { pid } of tree) children.get(pid)?.forEach((child) => tree.add(child));
  return [...tree];
}

/** A process that has just ended has none. Without `/proc`, only the resident size is known. */
function anonymousBytesOf(row: ProcessRow, files: KernelFiles): number {
  return bytesIn(files, statusOf(row), "RssAnon") ?? (files.size === 0 ? row.residentBytes : 0);
}

function statusOf({ pid }: ProcessRow): string {
  return `/proc/${pid}/status`;
}

function rollupOf({ pid }: ProcessRow): string {
  return `/proc/${pid}/smaps_rollup`;
}

/** A fork that ends during a walk enlarges the shares that are read later, so parents go first. */
function byAge(a: ProcessRow, b: ProcessRow): number {
  return (a.startTicks ?? 0) - (b.startTicks ?? 0) || a.pid - b.pid;
}
