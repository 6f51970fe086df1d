/**
 * Surveys: cluster-wide reports assembled from the members' replies. The CLI and the web console
 * share them, so that they agree.
 *
 *     SurveyAccess ─► member list ─► each live member, 64 at once ─► replies and failures
 *
 * | owns                                 | file                                     |
 * |--------------------------------------|------------------------------------------|
 * | querying many members                | `asked_members.ts`                       |
 * | the health summary                   | `cluster_health.ts`                      |
 * | the filtered member list             | `members_document.ts`                    |
 * | each member's own status             | `cluster_status.ts`                      |
 * | services and their statistics        | `service_document.ts`                    |
 * | locks and leases                     | `cluster_locks.ts`                       |
 * | the programs that members run        | `cluster_programs.ts`                    |
 * | operations on those programs         | `member_operations.ts`                   |
 * | waiting until they run               | `awaited_start.ts`                       |
 * | when a replica may be stopped        | `copy_states.ts`                         |
 * | member and queue statistics          | `cluster_numbers.ts`, `queue_numbers.ts` |
 * | the traffic of web programs          | `web_numbers.ts`                         |
 * | CPU and memory of hosts and programs | `usage_numbers.ts`                       |
 * | limits                               | `limits.ts`                              |
 *
 * @module
 */
export * from "./asked_members.ts";
export * from "./cluster_health.ts";
export * from "./cluster_locks.ts";
export * from "./cluster_numbers.ts";
export * from "./cluster_programs.ts";
export * from "./cluster_status.ts";
export * from "./member_operations.ts";
export * from "./members_document.ts";
export * from "./service_document.ts";
export type { QueueNumbers } from "./queue_numbers.ts";
export { type HostNumbers, hostShares, type ProgramNumbers } from "./usage_numbers.ts";
export type { WebNumbers } from "./web_numbers.ts";
