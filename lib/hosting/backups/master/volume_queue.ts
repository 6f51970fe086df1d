/** Decides in which order, and how many at a time, a backup stores the volumes of one member. */
import { type Clock, sleep } from "../../../base/core/mod.ts";
import { SLOW_COMMAND_MS } from "../limits.ts";

/** Matches the out-of-space errors of Muster, of a `backup` command and of restic. */
const FULL_DISK = /disk lacks|disk is full|no space left/i;

/** A volume that a backup is to store, or all those of an application that have no command. */
export interface QueuedVolume {
  /** Whether the volume has a `backup` command, like `pg_dump`, whose output is stored. */
  readonly hasCommand: boolean;
  /**
   * Stores the volume, and resolves to an error message if that fails. It never rejects.
   * Unless `isConcurrent` is set, the member first cancels any backup work that it is still doing.
   */
  save(isConcurrent: boolean): Promise<string | undefined>;
}

/**
 * Stores the volumes one at a time, since each needs temporary disk space. A `backup` command can
 * hang, so the volumes with one come last. When a command is slow, the next volume starts without
 * waiting for it, until `concurrency` are running.
 *
 * @param onSlow called repeatedly while slow commands run and no further volume can start.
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
  const outOfSpace: QueuedVolume[] = [];
  const waitUntilFewerThan = async (count: number) => {
    while (running.size >= count) {
      onSlow();
      await waitUntilDoneOrSlow(clock, Promise.race(running.values()));
    }
  };
  for (const volume of volumes.filter(({ hasCommand }) => hasCommand)) {
    await waitUntilFewerThan(concurrency);
    const saved = volume.save(running.size > 0).then((failure = "") => {
      running.delete(volume);
      if (overlapping.has(volume) && FULL_DISK.test(failure)) outOfSpace.push(volume);
    });
    running.set(volume, saved);
    if (running.size > 1) running.keys().forEach((each) => overlapping.add(each));
    await waitUntilDoneOrSlow(clock, saved);
  }
  await waitUntilFewerThan(1);
  // A volume that ran out of space while another was being stored may fit on its own.
  for (const { save } of outOfSpace) await save(false);
}

async function waitUntilDoneOrSlow(clock: Clock, work: Promise<void>): Promise<void> {
  const ended = new AbortController();
  void work.then(() => ended.abort());
  await sleep(clock, SLOW_COMMAND_MS, ended.signal);
}
