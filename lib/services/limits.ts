/** The bounds of who serves what, each with its unit and why that number. */

/**
 * Calls passed on to one member for clients: the rest of what its link takes is for the node
 * itself.
 */
export const CALLS_PASSED_ON = 49_152;
/**
 * Services of which a node remembers how its calls went: of 64 members that offer as many as they
 * may.
 */
export const CALLED_SERVICES = 4_096;
/**
 * Milliseconds for which callers of a service that nobody offers any more hear that they may try
 * again: its program starts anew in that time, however much it loads.
 */
export const MISSED_MS = 60_000;
/** Policies of a cluster: every member has all of them, and most services need none. */
export const POLICIES = 1_024;
/** Bytes of one policy as JSON: those that there are have a hundred. */
export const POLICY_BYTES = 4_096;
/** Times that one call may be forwarded: enough for a pipeline, and it ends a loop quickly. */
export const FORWARDS = 8;
