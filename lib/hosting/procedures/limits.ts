/** The bounds of procedures, each with its unit and reason. */

/** Milliseconds without an answer after which a wait gives up: hosts can reboot. */
export const MASTER_OUTAGE_MS = 120_000;
/** Milliseconds between two looks at an application. Each makes the master ask every member. */
export const LOOK_MS = 500;
/** Milliseconds for which programs may be missing while none starts: it covers a few retries. */
export const START_STALL_MS = 30_000;
/** Milliseconds that a program stays up at least before it counts: a daemon is ready at once. */
export const STAYED_UP_MS = 1_000;
/** Milliseconds for which a copy keeps its state before that is reported: most pass sooner. */
export const COPY_NOTE_MS = 5_000;
/** Milliseconds for which copies may lack a primary: a failover and a crash recovery fit in. */
export const NO_PRIMARY_MS = 120_000;
/** Milliseconds to wait for copies by default: a clone of terabytes fits in. */
export const COPIES_WAIT_MS = 24 * 3_600_000;
/** Milliseconds to wait for copies to report to a new master, which takes about 1 s. */
export const COPY_REPORTS_MS = 3_000;
/** Milliseconds between the checks for that: each makes the master ask all members. */
export const COPY_REPORTS_CHECK_MS = 250;
/** Milliseconds for a short script of a server, which may have to wait for a checkpoint. */
export const POSTGRES_COMMAND_MS = 120_000;
