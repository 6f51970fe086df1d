/** Limits and memory estimates of a rehearsal. */

/** Beliefs kept in a timeline: a hundred for each pair among a hundred members. */
export const REHEARSAL_BELIEFS = 1_000_000;
/**
 * The largest cluster with full rosters, as real nodes have. Forming a larger one takes seconds,
 * and minutes beyond a thousand.
 */
export const FULL_MEMBERS = 200;
/** Bytes per entry of a full roster. Measured at 100 and 200 members. */
export const FULL_PAIR_BYTES = 1_200;
/** Bytes of one member's machine, with its queues and timers. Measured at 1,000 and 10,000. */
export const MEMBER_BYTES = 9_500;
/** Bytes per member that a light roster has dealt with, over links. Measured at 1,000, 100 s. */
export const PAIR_BYTES = 160;
/**
 * Bytes per member for each change that it learns of: a history step and timeline beliefs. Measured
 * at 50 to 1,000 members with 20 % loss.
 */
export const NEWS_BYTES = 1_300;
/** Changes that others retain per member: its history's length, at two steps each. */
export const NEWS_MAX = 16;
/** Bytes of the process itself: measured with five members. */
export const PROGRAM_BYTES = 80_000_000;
/** The ratio of heap to live data: without headroom, garbage collection takes all the time. */
export const HEAP_SLACK = 2;
