/** Tests get this long at least, in milliseconds: a slow start cuts none off. */
const LEAST_MS = 60_000;
/** How many times as long as without a slip tests may take, for each run that goes on at once. */
const TIMES_GREEN = 3;

/**
 * How long tests may take over one slip, in milliseconds. A slip that makes them hang is seen by
 * that; a machine that is slow today says nothing of a slip, so the limit is a multiple of what the
 * same tests take here without one.
 *
 * @param greenMs how long they take without a slip.
 * @param atOnce how many runs go on at once: each may take so many times as long as one alone.
 */
export function timeLimitMs(greenMs: number, atOnce: number): number {
  return Math.max(LEAST_MS, TIMES_GREEN * atOnce * greenMs);
}
