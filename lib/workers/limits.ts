/** The bounds of programs that serve, each with its unit and why that number. */

/** Programs of one node: as many as services, of which each offers one at least, or is a daemon. */
export const PROGRAMS = 64;
/** Processes of one program: one event loop reads them all. */
export const WORKERS_PER_PROGRAM = 256;
/** Bytes of memory that a worker may have at least: with less no process runs at all. */
export const WORKER_LEAST_BYTES = 1_048_576;
/** Calls at once in one worker: what a member's link takes, shared by 64. */
export const CALLS_PER_WORKER = 1_024;
/** Characters of what a worker says of itself: a line of a table. */
export const ABOUT_CHARACTERS = 200;
/** Calls that may wait for a worker of one program: as many as wait for room on one link. */
export const CALLS_QUEUED = 65_536;
/** Calls of a worker's own that are under way: it serves, it does not flood. */
export const CALLS_OF_WORKER = 64;
/** Levels of a worker's line: more than any message may have, and too few to overflow a stack. */
export const LINE_DEPTH = 256;
/** Milliseconds for the real reply to follow other output that contains one: a debugging print. */
export const STRAY_REPLY_MS = 1_000;
/** Lines that are kept of one worker: a stack trace, twice. */
export const WORKER_LOG_LINES = 200;
/** Of these, the last that an error tells of a worker that failed: the end of a stack trace. */
export const LAST_WORDS_LINES = 8;
/** Characters of each of them: all have to fit the details of an error. */
export const LAST_WORDS_CHARACTERS = 200;
/** Lines of one worker that are taken in a second: a log is not a data channel. */
export const WORKER_LINES_PER_SECOND = 1_000;
/** Milliseconds that any phase of a worker's life may be given: an hour, as any call. */
export const PHASE_MAX_MS = 3_600_000;
/** Milliseconds from SIGTERM to SIGKILL by default, for a worker: its calls are over by then. */
export const WORKER_STOP_MS = 5_000;
/**
 * Milliseconds likewise for a daemon, which only hears of its end by that signal: a queue consumer
 * drains for `DRAIN_MS`, and then has to stop its handlers and release their jobs.
 */
export const DAEMON_STOP_MS = 15_000;
/** Characters of the lines in one answer to `logs`: in whatever script they fit a frame. */
export const LOG_PAGE_CHARACTERS = 131_072;
/** Milliseconds that a question for lines waits for news: rare enough to cost nothing. */
export const LOG_WAIT_MS = 20_000;
/** Lines in one answer to `logs`: those of five workers. */
export const LOG_ANSWER_LINES = 1_000;
/**
 * Milliseconds that workers have to end when their node is no longer a member: it does not wait for
 * their calls then.
 */
export const LAST_GRACE_MS = 500;
/**
 * Characters that a worker has not read yet at which it is given no further calls: one of the
 * largest, or many small ones.
 */
export const WORKER_INPUT_CHARACTERS = 1_048_576;
/**
 * Milliseconds between two looks at the memory of workers that is bounded: a look starts a program,
 * and a leak is rarely faster.
 */
export const MEMORY_LOOK_MS = 5_000;
/** Calls that wait for clients which offer one service: as many as for a program. */
export const OFFERED_CALLS_WAITING = 256;
/**
 * Milliseconds that a group's lock outlives the member that ran it: what it ran has read the end of
 * its input by then.
 */
export const GROUP_TTL_MS = 5_000;
/**
 * Milliseconds before another member may run a group at which its programs are killed: a machine
 * that is busy takes tens for that.
 */
export const GROUP_MARGIN_MS = 1_000;
/** Milliseconds before a lock is asked for again that could not be: an election takes hundreds. */
export const GROUP_RETRY_MS = 500;
/** Milliseconds for the streams of a withdrawn offer to finish: as for a program's drain. */
export const WITHDRAWN_STREAM_MS = 30_000;
