/**
 * The store behind `"etcd": true`: the part of etcd's v3 JSON API that Patroni uses.
 *
 *     program ─ HTTP on loopback ─► gateway/ ─ muster.apps-etcd ─► master/ ─► the store table
 *
 * Each application has its own keys, revisions and leases, apart from the cluster's key space, so
 * no right to keys reaches them. Only this file is loaded on a node without deploys.
 *
 * @module
 */
export * from "./messages.ts";
export * from "./store_table.ts";
