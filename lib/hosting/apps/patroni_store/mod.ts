/**
 * Patroni's store, behind `"etcd": true`: the part of etcd's v3 JSON API that Patroni uses.
 *
 *     program ─ HTTP on loopback ─► gateway/ ─ muster.apps-etcd ─► master/ ─► the store table
 *
 * Each application has its own keys, revisions and leases, apart from the cluster's key space, so
 * key permissions do not apply. Every node loads the table; the two directories load lazily.
 *
 * @module
 */
export * from "./messages.ts";
export * from "./store_table.ts";
