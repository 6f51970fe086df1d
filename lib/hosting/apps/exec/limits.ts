/** The bounds of `muster exec` on a member, each with its unit and rationale. */

/** Commands that run at once on a member. Each takes two processes, and may hold a release. */
export const COMMANDS_PER_MEMBER = 32;
/** Of those, the places that no detached command gets: it takes a command to stop one. */
export const ATTACHED_COMMANDS = 8;
/** Milliseconds from SIGTERM to SIGKILL for a command that is stopped, as for a hook. */
export const COMMAND_GRACE_MS = 5_000;
/** Milliseconds between checks that a command's application is deployed: as often as for cron. */
export const COMMAND_CHECK_MS = 500;
/**
 * Milliseconds that a command waits for members to report to a new master, which takes about 1 s.
 */
export const FIRST_REPORT_MS = 10_000;
/** Characters of a command line in the log: a short inline script fits. */
export const LOGGED_COMMAND_CHARACTERS = 2_000;
/** Connections of `muster tunnel` on a member. Each may buffer a stream's window both ways. */
export const TUNNELS_PER_MEMBER = 256;
