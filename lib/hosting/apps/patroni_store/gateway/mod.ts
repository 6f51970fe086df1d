/**
 * A member's HTTP server for the programs with `etcd`. `gateway.ts` authenticates their requests,
 * and `relay.ts` passes them to the master.
 *
 * @module
 */
export { EtcdGateway } from "./gateway.ts";
export type { CallMaster } from "./relay.ts";
