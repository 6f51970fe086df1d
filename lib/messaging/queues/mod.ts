/**
 * Durable job queues and schedules.
 *
 *     client/ ─► muster.queue ─► QueueEngine ─► embedded/ (on the master) ─► Raft ─► table/
 *
 * | owns                                            | file                                       |
 * |-------------------------------------------------|--------------------------------------------|
 * | the part: service, metrics, traces              | `queues_part.ts`, `queue_metrics.ts`       |
 * | callers, and the rights of definers             | `authorization.ts`                         |
 * | queues that feed a service                      | `service_dispatch.ts`, `service_runner.ts` |
 * | their replies to XATMI messages                 | `replies/`                                 |
 * | this member's copy of the bound topics          | `bound_topics.ts`                          |
 * | queues that store events                        | `topic_bindings.ts`                        |
 * | cron and interval arithmetic                    | `timetable.ts`                             |
 * | cron syntax that is refused or rewritten        | `cron_dialects.ts`                         |
 * | defining queues and schedules, on either engine | `definitions.ts`                           |
 * | the data model, operations and the engine port  | `protocol/`                                |
 * | the API that programs use                       | `client/`                                  |
 * | a job as the CLI and the console show it        | `report/`                                  |
 * | the engine on the cluster's own log             | `embedded/`                                |
 * | its replicated table                            | `table/`                                   |
 * | the engine on PostgreSQL                        | `postgres/`, `external_engine.ts`          |
 *
 * @module
 */
export { withoutHint } from "./authorization.ts";
export { checkSchedule } from "./definitions.ts";
export { type QueueDependencies, Queues } from "./queues_part.ts";
export { QUEUE_TABLE } from "./table/mod.ts";
export type { ServiceDispatch } from "./service_dispatch.ts";
export type { ServiceRunner, TransactJob } from "./service_runner.ts";
export type * from "./external_engine.ts";
export type { TopicBindings } from "./topic_bindings.ts";
