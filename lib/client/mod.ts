/**
 * Clients: programs that use a cluster without being of it.
 *
 *     Client ─ hello (role client) ──► member: AdminApi ──► members, status, watch, why, rtt, …
 *        └──── call ─────────────────► member: RpcServer ──► services, its own or another member's
 *
 * | owns                                | file                                      |
 * |-------------------------------------|-------------------------------------------|
 * | a link to one member                | `client.ts`                               |
 * | one that outlives its member        | `failover_client.ts`, `pinned_cluster.ts` |
 * | what a program holds of a cluster   | `cluster_client.ts`                       |
 * | the shared state through any member | `client_engine.ts`, `state_answers.ts`    |
 * | queues through any member           | `remote_queues.ts`                        |
 * | a link with the rights of a token   | `connect_as.ts`                           |
 * | when a member falls silent          | `silence_watch.ts`                        |
 * | the second link of who asks often   | `leader_link.ts`                          |
 * | how long one answer is waited for   | `answer_times.ts`                         |
 * | options, variables and saved logins | `connect_options.ts`, `saved_clusters.ts` |
 * | offered services, and workers       | `serving/mod.ts`                          |
 * | transactions, through any member    | `remote_transactions.ts`                  |
 * | bounds                              | `limits.ts`                               |
 *
 * @module
 */
export { Client, type ClientPorts, type ConnectBounds, type Referral } from "./client.ts";
export * from "./cluster_client.ts";
export * from "./connect_as.ts";
export type { AskTimeouts } from "./answer_times.ts";
export * from "./failover_client.ts";
export * from "./client_engine.ts";
export * from "./pinned_cluster.ts";
export * from "./connect_options.ts";
export * from "./saved_clusters.ts";
export * from "./state_answers.ts";
export { remoteQueues } from "./remote_queues.ts";
export { remoteTransactions } from "./remote_transactions.ts";
