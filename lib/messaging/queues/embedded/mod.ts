/**
 * The queue engine on the cluster's own Raft log: the shell around the pure table.
 *
 * | owns                                         | file                                 |
 * |----------------------------------------------|--------------------------------------|
 * | the engine: routes requests to the master    | `embedded_queues.ts`                 |
 * | the services between members                 | `services.ts`                        |
 * | the master's code, loaded on first use       | `master.ts`                          |
 * | the master's memory for one term             | `master_term.ts`                     |
 * | requests on the master, and their replies    | `master_requests.ts`, `views.ts`     |
 * | puts, alone and in batches                   | `puts.ts`                            |
 * | records, children and reruns                 | `workflow_requests.ts`               |
 * | jobs by their producers' ids                 | `job_lookup.ts`                      |
 * | those ids from before the table indexed them | `unindexed_ids.ts`                   |
 * | cancelling, and compensation                 | `cancellation.ts`                    |
 * | retrying, moving and purging in batches      | `bulk_requests.ts`                   |
 * | what happened to a job, and why it waits     | `timeline.ts`                        |
 * | dropping history when space is short         | `history_space.ts`                   |
 * | room for the commands in flight              | `admission.ts`                       |
 * | takes and result requests that wait          | `long_polls.ts`                      |
 * | commands that time makes due                 | `housekeeping.ts`                    |
 * | one-phase jobs in doubt                      | `one_phase.ts`                       |
 * | the consumers' leases                        | `consumer_leases.ts`                 |
 * | consumers that fail their jobs               | `consumer_health.ts`                 |
 * | the median of the voters' clocks             | `cluster_time.ts`, `voter_clocks.ts` |
 *
 * @module
 */
export { EmbeddedQueues } from "./embedded_queues.ts";
export type { EngineContext, MasterTerm } from "./master_term.ts";
export type * from "./admission.ts";
export type * from "./consumer_health.ts";
export type * from "./consumer_leases.ts";
export type * from "./history_space.ts";
export type * from "./long_polls.ts";
export type * from "./unindexed_ids.ts";
export type * from "./voter_clocks.ts";
