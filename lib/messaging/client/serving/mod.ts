/**
 * Services in programs that are not members.
 *
 *     worker.ts: standard input and output ─┬─► handler_host.ts ──► the program's handlers
 *     offer.ts: a connection to a member ───┘
 *
 * `calls_ahead.ts` holds the calls that wait for a worker's one slot.
 *
 * @module
 */
export { type Handler, HandlerHost, type Handlers } from "./handler_host.ts";
export * from "./offer.ts";
export * from "./worker.ts";
