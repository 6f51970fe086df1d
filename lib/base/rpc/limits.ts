/** Limits of calls, each with its unit and reason. */

/** Calls in flight on a member's connection: running handlers count even if the caller gave up. */
export const CALLS_PER_LINK = 65_536;
/** Calls in flight on a client's connection: a quarter of a member connection's limit. */
export const CALLS_PER_CLIENT = 16_384;
/** Characters of the calls in flight on one connection: 64 of the largest. */
export const CALL_CHARACTERS_PER_LINK = 67_108_864;
/**
 * Percent by which the cluster's own short requests may exceed those three limits: long polls and
 * slow calls must not starve the heartbeats on their connection.
 */
export const RESERVED_PERCENT = 12;
/** Calls swept per millisecond of pause before the next sweep: at most a tenth of the time. */
export const SWEPT_CALLS_PER_MS = 1_000;
/** Default length, in calls, of the queue of a service that limits its concurrency. */
export const QUEUED_CALLS = 256;
/**
 * Milliseconds before its deadline at which a queued call is rejected: time for the caller to learn
 * that it never started.
 */
export const QUEUE_MARGIN_MS = 100;
/** Characters of a call's `node`: a name, an id, or an address with a host name of up to 253. */
export const MEMBER_CHARACTERS = 300;
/** Distinct error codes counted per service: a handler may invent any number. */
export const ERROR_CODES_COUNTED = 32;
/** Services whose counters are kept, withdrawn ones included: a restarted program reuses them. */
export const SERVICES_COUNTED = 2_048;
/** Characters of replies that wait for congested connections, per node: 256 of the largest. */
export const WAITING_REPLY_CHARACTERS = 268_435_456;
/** Recent errors that a member keeps for each service: enough to show a pattern. */
export const RECENT_ERRORS = 10;
/** Characters kept of each recent error's message: room for a short stack trace. */
export const RECENT_ERROR_CHARACTERS = 2_000;
/** Calls of a closed connection abandoned in one turn of the event loop: a few milliseconds. */
export const ABANDONED_PER_TURN = 128;
/** Services and queues whose emptied results a process warns about: as many as a node offers. */
export const RESULT_WARNINGS = 1_024;
/** Handed-off calls that a node holds: two connections' worth. One service gets half. */
export const HANDOFFS = 32_768;
/** Characters of those calls: likewise. */
export const HANDOFF_CHARACTERS = 134_217_728;
/** Milliseconds before a refused handoff is first tried again: a quick service has room by then. */
export const HANDOFF_SHORTEST_PAUSE_MS = 10;
/** Milliseconds of its longest pause: a service that has room again is not idle for long. */
export const HANDOFF_LONGEST_PAUSE_MS = 250;
/** Milliseconds between warnings about failed handoffs: a broken service must not flood the log. */
export const HANDOFF_WARNING_MS = 1_000;
/** Times that one call may be forwarded: enough for a pipeline, and it ends a loop quickly. */
export const FORWARDS = 8;
