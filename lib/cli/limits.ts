/** The bounds of commands, each with its unit and why that number. */

/**
 * Milliseconds for which a command waits for a voter to go: longer than one waits, whatever its
 * profile.
 */
export const DEPARTURE_MS = 20_000;
/** Milliseconds that `leave` waits for its node to stop: a voter's departure, and a whole drain. */
export const LEAVE_WAIT_MS = 60_000;
/** Milliseconds between two looks whether a node has stopped: a restart takes longer. */
export const STOPPED_POLL_MS = 100;
/**
 * Characters that a command which tells what happens has waiting for a reader; past that it asks
 * for nothing more: some ten thousand lines, which a person who stopped the terminal comes back to.
 */
export const OUTPUT_WAITING_CHARACTERS = 1_048_576;
/** Characters of a node's log that wait for a reader; past that lines are lost, and counted. */
export const LOG_WAITING_CHARACTERS = 1_048_576;
/** Milliseconds for the last lines of a node's log to be read: a stopped terminal may never. */
export const OUTPUT_FLUSH_MS = 1_000;
/**
 * Milliseconds between two questions whether the node that decides over a singleton still answers:
 * two fit into `SINGLETON_SILENCE_MS`.
 */
export const SINGLETON_POLL_MS = 300;
/**
 * Milliseconds that this answer may take: with a silence of 700 ms the others elect another master.
 */
export const SINGLETON_SILENCE_MS = 700;
/**
 * Members of one rehearsal: a minute of ten thousand takes minutes, and a gigabyte. What does not
 * fit into this process's memory is refused besides.
 */
export const REHEARSAL_NODES = 10_000;
/** Milliseconds of one rehearsal: an hour shows what a day would. */
export const REHEARSAL_MS = 3_600_000;
/** Milliseconds between two looks of `health --wait`: an election takes tens, a start hundreds. */
export const HEALTH_POLL_MS = 200;
/**
 * Milliseconds that `health --wait` waits: machines that start at once find each other in seconds.
 */
export const HEALTH_WAIT_MS = 60_000;
/** Milliseconds from one frame on a terminal to the next: times go on in whole seconds. */
export const SCREEN_MS = 1_000;
/** Milliseconds from one look of `top` to the next: the numbers are of a second each. */
export const TOP_LOOK_MS = 1_000;
/** Milliseconds that `top` waits for one member before it asks another: a busy one takes tens. */
export const TOP_TRY_MS = 2_000;
/** Milliseconds without an answer that `top` tells of: one silent member costs a look less. */
export const TOP_SILENCE_MS = 3_000;
/** Milliseconds that `top` goes from member to member, before it says so and begins anew. */
export const TOP_ASK_MS = 10_000;
/** Milliseconds from one look of `ps --watch` to the next: a person reads no faster. */
export const PS_WATCH_MS = 1_000;
/** Milliseconds after which `logs --follow` looks who else runs the program by now: a restart. */
export const LOGS_LOOK_MS = 2_000;
/** Milliseconds that a question for new lines of a log waits: rare enough to cost nothing. */
export const LOGS_WAIT_MS = 10_000;
/** Milliseconds that an answer has on its way back from who waited for news: a slow link's. */
export const ANSWER_REST_MS = 5_000;
/** Voters of a cluster that a login knows without looking again soon: one of three is there. */
export const VOTERS_KNOWN = 3;
/** Milliseconds until they are looked up again: an hour. */
export const VOTERS_LOOK_MS = 3_600_000;
/** Milliseconds that the look may take: nobody waits for it gladly. */
export const VOTERS_WAIT_MS = 500;
/**
 * Milliseconds that a cluster has to say what may be typed: a person who pressed TAB waits for it.
 */
export const COMPLETION_MS = 300;
/**
 * Milliseconds in which the same signal to a node is one: programs pass it on within tens, and a
 * person who presses Ctrl-C again, to wait no longer, has waited for longer.
 */
export const SAME_SIGNAL_MS = 300;
