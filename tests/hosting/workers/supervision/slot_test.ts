import { assertAlmostEquals } from "@std/assert";
import { restartDelayMs } from "../../../../lib/hosting/workers/supervision/slot.ts";

/** The n-th crash in a row, and the milliseconds to the next start at medium chance. */
const DELAYS: readonly [crashes: number, delayMs: number][] = [
  [1, 100],
  [2, 200],
  [3, 400],
  [5, 1_600],
  [9, 25_600],
  [10, 30_000],
  [11, 30_000],
  [10_000, 30_000],
];

for (const [crashes, delayMs] of DELAYS) {
  Deno.test(`crash ${crashes} in a row waits for ${delayMs} ms, give or take a fifth`, () => {
    const delay = (chance: number) => restartDelayMs(crashes, { next: () => chance });
    assertAlmostEquals(delay(0.5), delayMs);
    assertAlmostEquals(delay(0), 0.8 * delayMs);
    assertAlmostEquals(delay(1), 1.2 * delayMs);
  });
}
