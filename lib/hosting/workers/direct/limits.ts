/** Limits of the direct path, each with its unit and reason. */

/** Tickets of one worker, as the protocol fixes it: each may have a call waiting there. */
export const TICKETS_PER_WORKER = 64;
/** Tickets of a node, including those whose outcome of up to 1 MiB has not been collected. */
export const TICKETS = 1_024;
/** Tickets of one connection, so that a client cannot take them all. */
export const TICKETS_PER_CLIENT = 32;
/** Milliseconds for a worker to confirm a ticket: a call of the client waits meanwhile. */
export const CONFIRM_MS = 100;
/** Milliseconds without a call after which a ticket ends, and with it the worker's reports. */
export const TICKET_IDLE_MS = 1_000;
/** Milliseconds for a client to ask for an adopted call: time to reconnect to a member. */
export const UNCOLLECTED_MS = 10_000;
/** Milliseconds without tickets after a transaction or a call with a priority: more will follow. */
export const ORDERED_MS = 1_000;
/** Milliseconds for which a leaving node waits for its tickets: by then they have expired. */
export const TICKETS_END_MS = 1_000;
