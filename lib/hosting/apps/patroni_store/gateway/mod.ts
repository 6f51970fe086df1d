/**
 * A member's HTTP server that looks like etcd to Patroni, for programs with `"etcd": true`.
 * `gateway.ts` authenticates their requests, and `relay.ts` passes them to the master.
 *
 * @module
 */
export { EtcdGateway } from "./gateway.ts";
export type { CallMaster } from "./relay.ts";
