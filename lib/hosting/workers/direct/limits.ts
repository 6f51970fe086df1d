/** Limits of the direct path, each with its unit and reason. */

/** Tickets of one worker, as the protocol fixes it: each may have a call waiting there. */
export const TICKETS_PER_WORKER = 64;
/** Tickets of a node, including those whose outcome of up to 1 MiB has not been collected. */
export const TICKETS = 1_024;
/** Grants of one connection, so that a client cannot take all tickets. */
export const GRANTS_PER_CLIENT = 32;
/** Workers that watch one mailbox, as the protocol fixes it. */
export const MAILBOX_SEATS = 16;
/** Tickets of a worker from which a new mailbox gets one seat, to leave room for more clients. */
export const CROWDED_WORKER_TICKETS = 32;
/** Tickets of a node from which a new mailbox gets one seat, to leave room for more programs. */
export const CROWDED_NODE_TICKETS = TICKETS / 2;
/** Tickets of a connection from which its new mailbox gets one seat: each is an open socket. */
export const CROWDED_CLIENT_TICKETS = 64;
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
