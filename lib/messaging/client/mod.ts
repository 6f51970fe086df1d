/**
 * Clients: programs that use a cluster without being members.
 *
 *     Client ─ hello (role client) ──► member: AdminApi ──► members, status, watch, why, rtt, …
 *        └──── call ─────────────────► member: RpcServer ──► services, its own or another member's
 *
 * | owns                                | file                                      |
 * |-------------------------------------|-------------------------------------------|
 * | a connection to one member          | `client.ts`                               |
 * | failover within one cluster         | `failover_client.ts`, `pinned_cluster.ts` |
 * | the member in use, and the next one | `member_connection.ts`                    |
 * | pauses between dials                | `redial_backoff.ts`                       |
 * | the public client API               | `cluster_client.ts`                       |
 * | access to the replicated state      | `client_engine.ts`, `state_answers.ts`    |
 * | access to queues                    | `remote_queues.ts`                        |
 * | access to transactions              | `remote_transactions.ts`                  |
 * | connecting with a token             | `connect_as.ts`                           |
 * | detecting an unresponsive member    | `silence_watch.ts`                        |
 * | a direct connection to the leader   | `leader_link.ts`                          |
 * | adaptive timeouts                   | `adaptive_timeout.ts`                     |
 * | options, variables and saved logins | `connect_options.ts`, `logins/mod.ts`     |
 * | offered services, and workers       | `serving/mod.ts`                          |
 * | limits                              | `limits.ts`                               |
 *
 * @module
 */
export { Client, type ClientPorts, type ConnectBounds, type Referral } from "./client.ts";
export * from "./cluster_client.ts";
export * from "./connect_as.ts";
export type { AskTimeouts } from "./adaptive_timeout.ts";
export * from "./failover_client.ts";
export * from "./client_engine.ts";
export * from "./pinned_cluster.ts";
export * from "./connect_options.ts";
export * from "./logins/mod.ts";
export * from "./state_answers.ts";
export { remoteQueues } from "./remote_queues.ts";
export { remoteTransactions } from "./remote_transactions.ts";
