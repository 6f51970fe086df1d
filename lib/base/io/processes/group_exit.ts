import { type Millis, PROGRAM_GRACE_MS, sleep } from "../../core/mod.ts";
import { SystemClock } from "../clock_and_entropy.ts";
import type { GroupSignals } from "./process_group.ts";
import { processTable } from "./process_table.ts";

/** Milliseconds that a killed group gets to free its ports; only a stuck system call takes more. */
export const KILL_WAIT_MS: Millis = 2_000;
/** Milliseconds between two checks whether a group is gone: most end within one. */
const GROUP_POLL_MS: Millis = 20;
/** Polls between two reads of the process table, which cost a process each. */
const POLLS_PER_TABLE = 25;

/**
 * Waits until no process of a group runs.
 *
 * @param deadline when to give up, on the clock of `performance.now()`.
 * @returns whether the group is gone.
 */
export async function groupExit(
  signals: GroupSignals,
  leader: number,
  deadline: () => Millis,
  listProcesses: typeof processTable = processTable,
): Promise<boolean> {
  const clock = new SystemClock();
  // SIGCONT tells whether any process is left, and lets a stopped one handle its SIGTERM.
  for (let poll = 0; await signals.send(leader, "SIGCONT"); poll++) {
    if (performance.now() >= deadline()) return false;
    if (poll % POLLS_PER_TABLE === 1) {
      // Zombies accept signals, and in a container without an init they stay for ever.
      const rows = await listProcesses().catch(() => undefined);
      if (rows?.every(({ group }) => group !== leader)) break;
    }
    await sleep(clock, GROUP_POLL_MS);
  }
  return true;
}

/**
 * Ends a group with SIGTERM, then SIGKILL after a timeout. If `wasAsked`, SIGTERM was already sent
 * and is not repeated, since many programs would then exit at once.
 */
export async function endGroup(
  signals: GroupSignals,
  leader: number,
  wasAsked: boolean,
  timeoutMs: Millis = PROGRAM_GRACE_MS,
  listProcesses: typeof processTable = processTable,
): Promise<void> {
  if (!wasAsked && !await signals.send(leader, "SIGTERM")) return;
  const killAt = performance.now() + timeoutMs;
  if (await groupExit(signals, leader, () => killAt, listProcesses)) return;
  await signals.send(leader, "SIGKILL");
  await groupExit(signals, leader, () => killAt + KILL_WAIT_MS, listProcesses);
}
