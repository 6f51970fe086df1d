import type { Index } from "./entry.ts";

/** The size of a quorum: more than half of `voters`. */
export function majority(voters: number): number {
  return Math.floor(voters / 2) + 1;
}

/**
 * The highest value that a majority has reached, given one value per voter (a match index, a round
 * or a time). Returns `-Infinity` if there are no voters.
 */
export function majorityValue(values: readonly Index[]): number {
  const needed = majority(values.length);
  let greatest = -Infinity;
  // This runs several times per message, and voters are few. Counting is faster than sorting, and
  // allocates nothing.
  for (const value of values) {
    if (value <= greatest) continue;
    let reached = 0;
    for (const other of values) if (other >= value) reached++;
    if (reached >= needed) greatest = value;
  }
  return greatest;
}
