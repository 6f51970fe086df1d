/** The bounds of calls, each with its unit and why that number. */

/**
 * Calls that one member's link may have under way: its handlers that run, also for callers who gave
 * up.
 */
export const CALLS_PER_LINK = 65_536;
/**
 * Calls that one client's link may have under way: four times as many would be all that a member's
 * link takes.
 */
export const CALLS_PER_CLIENT = 16_384;
/** Characters of the calls of one link that are under way: 64 of the largest. */
export const CALL_CHARACTERS_PER_LINK = 67_108_864;
/**
 * Percent by which the cluster's own short requests may exceed those three limits: long polls and
 * slow calls must not starve the heartbeats on their connection.
 */
export const RESERVED_PERCENT = 12;
/**
 * Calls that one sweep of the deadlines looks at per millisecond until the next: a tenth of the
 * time at most.
 */
export const SWEPT_CALLS_PER_MS = 1_000;
/** Calls that wait for their turn at a service that bounds how many run, unless it says so too. */
export const QUEUED_CALLS = 256;
/**
 * Milliseconds before its deadline at which a call gives up waiting for its turn: its caller can
 * still hear that nothing of it was started.
 */
export const QUEUE_MARGIN_MS = 100;
/**
 * Characters by which a client names the member that is to serve it: a name, an id, or an address,
 * whose host name alone may have 253.
 */
export const MEMBER_CHARACTERS = 300;
/** Codes by which the failures of a service are counted: a handler may invent any number. */
export const ERROR_CODES_COUNTED = 32;
/**
 * Services that were offered once and of which the numbers are kept: programs that are restarted
 * come back under their names.
 */
export const SERVICES_COUNTED = 256;
/** Characters of replies that wait for congested connections, per node: 256 of the largest. */
export const WAITING_REPLY_CHARACTERS = 268_435_456;
/** Recent errors that a member keeps for each service: enough to show a pattern. */
export const RECENT_ERRORS = 10;
/** Characters kept of each recent error's message: room for a short stack trace. */
export const RECENT_ERROR_CHARACTERS = 2_000;
/** Calls of a closed connection abandoned in one turn of the event loop: a few milliseconds. */
export const ABANDONED_PER_TURN = 128;
