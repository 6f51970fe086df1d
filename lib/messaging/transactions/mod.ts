/**
 * Distributed transactions: two-phase commit whose decision is replicated.
 *
 *     initiator ─ calls ─► BranchHost ─► participant ─ SQL ─► database
 *         │                    ▲ prepare, tell                   ▲
 *         └─ begin, commit ─► Master ─ verify, finish ─► ResourceKeeper
 *                              └─► store (Raft or etcd)
 *
 * | owns                                         | file                                 |
 * |----------------------------------------------|--------------------------------------|
 * | the part: its services and life cycle        | `transactions_part.ts`               |
 * | what it is given                             | `dependencies.ts`                    |
 * | requests from clients and workers            | `client_requests.ts`                 |
 * | requests from the master                     | `member_requests.ts`                 |
 * | in-process handlers as participants          | `local_participants.ts`              |
 * | reaching the master, and becoming it         | `coordination.ts`                    |
 * | what it loads on first use                   | `roles.ts`, `lazy_roles.ts`          |
 * | the coordinator's effects; its requests      | `master.ts`, `master_requests.ts`    |
 * | its verdicts on branches that were left      | `recovery.ts`                        |
 * | transactions that are not logged yet         | `deferred_records.ts`                |
 * | log writes that share a sync                 | `group_commit.ts`                    |
 * | requests that stay on this node              | `local_requests.ts`                  |
 * | what operators see                           | `reports.ts`                         |
 * | what a client may not read of a reply        | `disclosure.ts`                      |
 * | the store port, and the store in Raft        | `store.ts`                           |
 * | requests between members, and their rights   | `members.ts`, `envelopes.ts`         |
 * | the branches of this node's participants     | `branch_host.ts`, `hosted_branch.ts` |
 * | verifying, finishing and sweeping a database | `resource_keeper.ts`                 |
 * | one query for many questions                 | `batched.ts`                         |
 * | running one-phase jobs                       | `job_attempts.ts`, `attempt_ids.ts`  |
 * | learning their outcome from the database     | `job_finisher.ts`                    |
 * | ids, requests and limits                     | `protocol/`                          |
 * | the ledger and the state machine             | `coordinator/`                       |
 * | initiators and participants                  | `client/`                            |
 * | PostgreSQL and MySQL, loaded on demand       | `resources/`                         |
 *
 * @module
 */
export { TRANSACTION_TABLE } from "./coordinator/mod.ts";
export type { TransactionDependencies, TransactionSettings } from "./dependencies.ts";
export type { JobTables, Resource } from "./resource_keeper.ts";
export type { TransactionBackend, TransactionStore } from "./store.ts";
export * from "./transactions_part.ts";
