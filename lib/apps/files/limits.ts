/** The bounds of an application and its files, each with its unit and rationale. */

/** Bytes of an application file as JSON: it is stored in every release's row in the log. */
export const APPLICATION_BYTES = 65_536;
/** Queues, and schedules, that an application declares: each takes a write during a deploy. */
export const DECLARATIONS = 256;
