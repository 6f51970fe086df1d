/**
 * Decides when the next batch of tests starts. Some batches keep a core busy and others wait for
 * minutes, so any fixed number of them either leaves cores idle or starves the nodes under test.
 *
 * @module
 */
import { cpus } from "node:os";
import { setTimeout } from "node:timers/promises";

/** How long the cores are watched: a batch that has just started shows its load by then. */
const SAMPLE_MS = 3_000;
/** The share of the cores' time that must be idle before a further batch starts. */
const IDLE_SHARE = 0.2;

/** How many jobs run at once. */
export interface PoolOptions {
  /** This many run on a busy machine. */
  readonly jobs: number;
  /** Up to this many run while the machine is partly idle. */
  readonly mostJobs?: number;
  /** Watches the machine for a while, and says whether it was partly idle. */
  readonly isIdle?: () => Promise<boolean>;
}

/** Calls `run` for the items in their order, and resolves when all calls have ended. */
export async function runInPool<Item>(
  items: Iterable<Item>,
  { jobs, mostJobs = jobs, isIdle = areCoresIdle }: PoolOptions,
  run: (item: Item) => Promise<void>,
): Promise<void> {
  const running = new Set<Promise<unknown>>();
  for (const item of items) {
    while (running.size >= jobs) {
      const samples = running.size < mostJobs ? [isIdle()] : [];
      if (await Promise.race([...running, ...samples]) === true) break;
    }
    const job = run(item).then(() => void running.delete(job));
    running.add(job);
  }
  await Promise.all(running);
}

async function areCoresIdle(): Promise<boolean> {
  const idleMs = (): number => cpus().reduce((sum, { times }) => sum + times.idle, 0);
  const before = idleMs();
  await setTimeout(SAMPLE_MS);
  return idleMs() - before > IDLE_SHARE * SAMPLE_MS * cpus().length;
}
