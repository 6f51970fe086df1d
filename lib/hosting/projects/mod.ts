/**
 * Operations on projects: deploys, rollbacks and restores that change several applications.
 *
 *     command ─ plans, uploads ─► start ─► the table ◄─ the master runs the steps
 *             ◄──────────────── follow ──┘
 *
 * A project has one operation at a time. Every step is safe to repeat, so a new master goes on with
 * those that were running. An application is paused only for as long as an operation runs, unless
 * its data is half restored.
 *
 * | owns                                          | file                 |
 * |-----------------------------------------------|----------------------|
 * | the node's part: services and lazy loading    | `projects_part.ts`   |
 * | the parts that it builds on                   | `dependencies.ts`    |
 * | the replicated table                          | `operation_table.ts` |
 * | operators' requests, their rights, and views  | `protocol/`          |
 * | the master's side                             | `master/`            |
 * | bounds                                        | `limits.ts`          |
 *
 * @module
 */
export type { ProjectData } from "./dependencies.ts";
export { OPERATION_TABLE } from "./operation_table.ts";
export { Projects } from "./projects_part.ts";
