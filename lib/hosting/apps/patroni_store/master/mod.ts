/**
 * The master's side of the etcd emulation for Patroni. It answers the requests that the members'
 * gateways relay, from one store per application.
 *
 * | owns                                    | file            |
 * |-----------------------------------------|-----------------|
 * | who may use a store; its deletion       | `app_stores.ts` |
 * | one store's commits, leases and watches | `open_store.ts` |
 * | etcd's rules, as pure functions         | `operations.ts` |
 * | the requests that are accepted          | `requests.ts`   |
 *
 * @module
 */
export { AppStores } from "./app_stores.ts";
export type { StoreTable } from "./open_store.ts";
