/** Limits of service calls, each with its unit and reason. */

/** Client calls proxied to one member: the rest of the connection's limit is for this node. */
export const CALLS_PASSED_ON = 49_152;
/** Called services whose routing state a node keeps: four times the most of one member. */
export const CALLED_SERVICES = 4_096;
/**
 * Milliseconds for which calls to a withdrawn service fail as retryable: enough for a slow program
 * to restart.
 */
export const MISSED_MS = 60_000;
/** Policies per cluster: every member holds all of them, and most services need none. */
export const POLICIES = 1_024;
/** Bytes of one policy as JSON: a typical one has a hundred. */
export const POLICY_BYTES = 4_096;
