/**
 * The key-value store in which Patroni, the failover manager of PostgreSQL, elects a primary. For a
 * program with `"etcd": true`, Muster emulates the part of etcd's v3 JSON API that Patroni uses.
 *
 *     program ─ HTTP on loopback ─► gateway/ ─ muster.apps-etcd ─► master/ ─► the store table
 *
 * Each application has its own keys, revisions and leases, separate from those of `muster kv`, so
 * key permissions do not apply. Every node loads the replicated table (`store_table.ts`) and
 * `messages.ts`; the two directories load lazily. The bounds are in `limits.ts`.
 *
 * @module
 */
export * from "./messages.ts";
export * from "./store_table.ts";
