import { type Clock, sleep } from "../../../base/core/mod.ts";
import { SLOW_COMMAND_MS } from "../limits.ts";

/** How a member, a `backup` command or restic says that there is no room. */
const FULL_DISK = /disk lacks|disk is full|no space left/i;

/** A volume that a run is to store. */
export interface QueuedVolume {
  readonly hasCommand: boolean;
  /** Resolves to why it has failed, if it has. It never rejects. */
  save(isConcurrent: boolean): Promise<string | undefined>;
}

/**
 * Stores the volumes of one member in turn, since each needs disk space. A `backup` command can
 * hang, so those come last, and the next starts beside a slow one, up to `concurrency`.
 *
 * @param onSlow called now and then while a slow command holds up the run.
 */
export async function saveInTurn(
  clock: Clock,
  volumes: readonly QueuedVolume[],
  concurrency: number,
  onSlow: () => void,
): Promise<void> {
  for (const { hasCommand, save } of volumes) if (!hasCommand) await save(false);

  const running = new Map<QueuedVolume, Promise<void>>();
  const overlapping = new Set<QueuedVolume>();
  const withoutRoom: QueuedVolume[] = [];
  const waitUntilFewerThan = async (count: number) => {
    while (running.size >= count) {
      onSlow();
      await waitBriefly(clock, Promise.race(running.values()));
    }
  };
  for (const volume of volumes.filter(({ hasCommand }) => hasCommand)) {
    await waitUntilFewerThan(concurrency);
    const saved = volume.save(running.size > 0).then((failure = "") => {
      running.delete(volume);
      if (overlapping.has(volume) && FULL_DISK.test(failure)) withoutRoom.push(volume);
    });
    running.set(volume, saved);
    if (running.size > 1) running.keys().forEach((each) => overlapping.add(each));
    await waitBriefly(clock, saved);
  }
  await waitUntilFewerThan(1);
  // The disk may have room for one at a time.
  for (const { save } of withoutRoom) await save(false);
}

async function waitBriefly(clock: Clock, work: Promise<void>): Promise<void> {
  const ended = new AbortController();
  void work.then(() => ended.abort());
  await sleep(clock, SLOW_COMMAND_MS, ended.signal);
}
