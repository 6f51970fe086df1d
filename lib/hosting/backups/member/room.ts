import { type Clock, type FileSystem, sleep } from "../../../base/core/mod.ts";
import { PROGRESS_MS } from "../limits.ts";

/** What watches a job's disk. */
export interface RoomGuard {
  readonly clock: Clock;
  readonly files: FileSystem;
  /** Stops the job. */
  readonly failed: AbortController;
}

/** Refuses or stops work that would leave the programs and the node without disk space. */
export async function withRoom<Value>(
  { clock, files, failed }: RoomGuard,
  directory: string,
  bytes: number,
  work: () => Promise<Value>,
): Promise<Value> {
  const room = () => files.room(directory) ?? Infinity;
  if (bytes > room()) throw new Error(noSpaceMessage(bytes));
  const done = new AbortController();
  const watch = async () => {
    while (!done.signal.aborted) {
      if (room() < 0) failed.abort(new Error("the disk is full"));
      await sleep(clock, PROGRESS_MS, done.signal);
    }
  };
  const [, value] = await Promise.all([watch(), work().finally(() => done.abort())]);
  return value;
}

/** Says that this many bytes do not fit. */
export function noSpaceMessage(bytes: number): string {
  return `the disk lacks ${Math.ceil(bytes / 2 ** 20) || 1} MiB for a second copy`;
}
