/** The times by which programs are supervised, each with its unit and why that number. */

// ---- starting ----

/**
 * Milliseconds before a worker that crashed for the first time is started again: a program that
 * needs a file of another is there by then, and callers have hardly noticed.
 */
export const RESTART_SHORTEST_MS = 100;
/**
 * Milliseconds before a worker that crashes again and again is started again: a mended program is
 * back within half a minute, and a broken one costs nothing.
 */
export const RESTART_LONGEST_MS = 30_000;
/**
 * Milliseconds for which a worker has to be ready until its crashes are forgotten: what crashes
 * once a minute is not well, and twice the longest back-off.
 */
export const HEALTHY_MS = 60_000;
/** Crashes in a row at which people are told: the back-off has reached a second by then. */
export const CRASH_LOOP = 5;
/**
 * Milliseconds after which a program that says nothing of itself counts as ready: one that cannot
 * run has mostly ended by then.
 */
export const SILENT_READY_MS = 200;
/**
 * Milliseconds that a new worker has to last before it takes the place of an old one: what is
 * wrong with new code mostly shows at once.
 */
export const TRIAL_MS = 1_000;

/**
 * Workers of a program that get ready at once: a hundred that share two cores would all be late,
 * be ended for that, and begin again together.
 */
export const STARTS_AT_ONCE = 4;
/**
 * Milliseconds for which a worker holds up others by starting: one that needs longer waits for
 * something else than a core.
 */
export const START_SHARE_MS = 2_000;

// ---- serving ----

/**
 * Milliseconds without a ready worker after which a program's services are withdrawn: a worker's
 * restart takes less, and all members would hear of it twice.
 */
export const OFFER_GRACE_MS = 1_000;
/** Milliseconds for which calls have to wait before another worker is started: a burst ends. */
export const SCALE_UP_MS = 1_000;
/** Milliseconds of little to do before a worker is given up: starting one again costs more. */
export const SCALE_DOWN_MS = 60_000;

// ---- ending ----

/**
 * Milliseconds of silence after which a worker is asked whether it lives, and then for which it may
 * leave that, or its input, unread: the longest pause of a healthy runtime is shorter.
 */
export const SILENCE_MS = 10_000;
/**
 * Milliseconds after which a worker that nobody calls, and that has answered once, is asked again
 * whether it lives: a hundred that were asked every 10 s took 2 % of a core.
 */
export const IDLE_PING_MS = 60_000;
/**
 * Milliseconds between finding that a worker's time is over and ending it: when our own process was
 * stopped, what the worker said meanwhile is read in that time.
 */
export const LAST_WORD_MS = 100;
/**
 * Milliseconds from the end of a worker's input to its first signal: it reads that end at once, and
 * has to write what it holds.
 */
export const INPUT_END_MS = 2_000;
/**
 * Milliseconds that a filter may hold up other calls with one that was given up. It doubles with
 * each replacement until a call is answered, so that a filter that starts slowly gets through.
 */
export const SKIPPED_CALL_MS = 250;
/** Milliseconds for a worker to end a cancelled stream: a generator notices at its next chunk. */
export const CANCELLED_STREAM_MS = 30_000;
