/**
 * The direct path: tickets with which a client on this host calls a worker without the node.
 *
 *     client ── muster.direct ──► node ── ticket, renew, revoke ──► worker
 *        ▲                         ▲────────── report, adopt ─────────┤
 *        └──────── Unix socket or mailbox, one call at a time ────────┘
 *
 * The client listens and the worker connects, so a worker has no socket that a stranger can reach.
 * The socket carries only quick, successful replies. A call that fails, forwards, calls out or
 * takes long is *adopted*: it becomes an ordinary call of the node under its ticket's number, and
 * the client collects the outcome. Hang detection, draining and masking thus exist only once.
 *
 * A *mailbox* is shared memory that replaces the socket's calls and replies. All workers of the
 * program watch it, each with a ticket and a socket of its own. Together those are one *grant*.
 *
 * | owns                                        | file                 |
 * |---------------------------------------------|----------------------|
 * | requests of clients, and who gets a ticket  | `direct_path.ts`     |
 * | the messages to and from one worker         | `worker_tickets.ts`  |
 * | one ticket, and its adopted call            | `ticket.ts`          |
 * | reading the reports of a worker             | `reports.ts`         |
 * | limits                                      | `limits.ts`          |
 *
 * @module
 */
export { DirectPath } from "./direct_path.ts";
