/**
 * Queues and schedules as a pure replicated table. Commands carry their time and randomness, never
 * read a payload, and touch a bounded number of jobs.
 *
 *     put ─► delayed ─► ready ─ take ─► running ─ done ─► done
 *               ▲         ▲                │
 *               └─ fail ──┴─── release ────┴─ out of attempts ─► dead ─ retry ─► ready
 *
 *     running ─ park ─► waiting ─ a time, a signal, its children, or cancel ─► ready
 *
 * | owns                                        | file                                  |
 * |---------------------------------------------|---------------------------------------|
 * | the table and its snapshots                 | `queue_table.ts`, `queue_snapshot.ts` |
 * | commands and what they do                   | `commands.ts`, `handlers.ts`          |
 * | all queues; ids; atomic changes across them | `catalog.ts`                          |
 * | state transitions of jobs                   | `queue_state.ts`                      |
 * | consumers, tokens, concurrency and rate     | `deliveries.ts`, `rate_window.ts`     |
 * | fair turns and limits of groups             | `groups.ts`                           |
 * | records, attempts, logs and mailboxes       | `journal.ts`                          |
 * | parking and waking                          | `waits.ts`                            |
 * | parents, children and cancellation          | `family.ts`                           |
 * | the commands of workflows                   | `workflows.ts`                        |
 * | what these add to a job's index entry       | `flow.ts`                             |
 * | schedules                                   | `schedules.ts`                        |
 * | indexes, in typed arrays                    | `job_index.ts`, `sorted_rows.ts`      |
 * | the compact form of their idle pages        | `packed_page.ts`                      |
 * | deduplication                               | `dedup_window.ts`                     |
 *
 * @module
 */
export type { Catalog, CatalogRecord, RequestKey, ScheduleRecord, StoredQueue } from "./catalog.ts";
export { queueNotFound, scheduleNotFound } from "./catalog.ts";
export * from "./commands.ts";
export * from "./deliveries.ts";
export {
  hasRecords,
  isActive,
  isFinished,
  type JobHistory,
  type JobIndex,
  type JobRecord,
} from "./job_index.ts";
export * from "./queue_table.ts";
export { type DedupRow, type DedupWindow, type Digest, digestOf } from "./dedup_window.ts";
export type { Kin, QueueContext, QueueRecord, QueueState } from "./queue_state.ts";
export type { RateWindow } from "./rate_window.ts";
export { type Row, SortedRows } from "./sorted_rows.ts";
export { checkOptions } from "./handlers.ts";
export type { Family, FamilyContext, Home, Located } from "./family.ts";
export { type Flow, NEVER } from "./flow.ts";
export type { GroupLimits, Groups, Head } from "./groups.ts";
export {
  type AppendedRow,
  bytesOf,
  type EntryRow,
  type Journal,
  type SignalRow,
  type WaitRow,
} from "./journal.ts";
export { hashOf } from "./waits.ts";
export { basisOf, checkRerun, checkSignal } from "./workflows.ts";
