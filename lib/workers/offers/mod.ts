/**
 * Services that programs offer over the connection that they have as clients: calls come over it as
 * to a worker, and its end is a lost worker.
 *
 * | owns                                               | file               |
 * |----------------------------------------------------|--------------------|
 * | who offers what, over which connection             | `client_offers.ts` |
 * | the clients that offer one service, and what waits | `offer_pool.ts`    |
 *
 * @module
 */
export { ClientOffers } from "./client_offers.ts";
