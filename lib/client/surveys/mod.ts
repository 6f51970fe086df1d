/**
 * Surveys: what a person or a program wants to know of a whole cluster, put together from what its
 * members answer. The command line and the status page both show these, so that they agree.
 *
 *     SurveyAccess ─ members ─► the member asked ─► who lives ─► each of them, 64 at once
 *                                                                  └─► answers, and who was silent
 *
 * | owns                                        | file                  |
 * |---------------------------------------------|-----------------------|
 * | how members are asked                       | `asked_members.ts`    |
 * | how the cluster is, in one sentence         | `cluster_health.ts`   |
 * | the members, those that are wanted          | `members_document.ts` |
 * | each member, as it sees itself              | `cluster_status.ts`   |
 * | the services, and how they do               | `service_document.ts` |
 * | who holds which lock, and which leases live | `cluster_locks.ts`    |
 * | the programs that members run               | `cluster_programs.ts` |
 * | what every member does, in numbers          | `cluster_numbers.ts`, `queue_numbers.ts` |
 * | bounds                                      | `limits.ts`           |
 *
 * @module
 */
export * from "./asked_members.ts";
export * from "./cluster_health.ts";
export * from "./cluster_locks.ts";
export * from "./cluster_numbers.ts";
export * from "./cluster_programs.ts";
export * from "./cluster_status.ts";
export * from "./members_document.ts";
export * from "./service_document.ts";
export type { QueueNumbers } from "./queue_numbers.ts";
