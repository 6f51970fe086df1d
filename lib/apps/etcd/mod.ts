/**
 * The store behind `"etcd": true`: the part of etcd's v3 JSON API that Patroni uses.
 *
 *     program ─ HTTP on loopback ─► gateway/ ─ muster.apps-etcd ─► master/ ─► the store table
 *
 * Each application has its own keys, revisions and leases, apart from the cluster's key space, so
 * no token reaches them. Every secured node loads this file; the two directories load on demand.
 *
 * @module
 */
export * from "./messages.ts";
export * from "./store_table.ts";
