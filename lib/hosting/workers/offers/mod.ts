/**
 * Services that clients offer over their connections. Such a client acts as a worker, and a closed
 * connection counts as a lost worker.
 *
 * | owns                                 | file               |
 * |--------------------------------------|--------------------|
 * | `offer` and `withdraw` messages      | `client_offers.ts` |
 * | one service's clients and call queue | `offer_pool.ts`    |
 *
 * @module
 */
export { ClientOffers } from "./client_offers.ts";
