/**
 * The queue API that programs use, over any engine. It runs on Deno and Node.js.
 *
 * | owns                                      | file                  |
 * |-------------------------------------------|-----------------------|
 * | the public interfaces                     | `api.ts`              |
 * | queue and schedule handles                | `queue_client.ts`     |
 * | copying, validating and sending requests  | `requester.ts`        |
 * | one request for the puts of one turn      | `put_batcher.ts`      |
 * | a worker: slots, reconnecting, closing    | `job_worker.ts`       |
 * | one lease: takes, settlements, heartbeats | `consumer_session.ts` |
 * | one delivery: signal and outcome          | `held_job.ts`         |
 * | one run's steps and waits                 | `job_steps.ts`        |
 * | saving a checkpoint, or only its new keys | `job_checkpoint.ts`   |
 * | storing steps: checkpoint or records      | `step_store.ts`       |
 * | parking or ending a blocked run           | `job_run.ts`          |
 * | the records of earlier runs               | `step_records.ts`     |
 * | the records that a consumer has read      | `record_cache.ts`     |
 * | whether a wait has lost a race            | `watched_promise.ts`  |
 * | one delivery's writes, in order           | `job_writer.ts`       |
 * | one request for many jobs' writes         | `record_batcher.ts`   |
 * | errors as jobs store them                 | `job_errors.ts`       |
 * | errors as steps save and restore them     | `step_errors.ts`      |
 * | replay: which part keeps which invariant  | `step_calls.ts`       |
 * | the calls of a handler or action          | `step_scope.ts`       |
 * | the notes that runs leave for replays     | `step_notes.ts`       |
 * | numbering steps                           | `step_keys.ts`        |
 * | replaying and retracting caught errors    | `step_failures.ts`    |
 * | a replay that takes another path          | `step_divergence.ts`  |
 * | microtasks that fake timers cannot stop   | `microtask.ts`        |
 * | the step whose action is running          | `current_scope.ts`    |
 *
 * @module
 */
export type * from "./api.ts";
export type { HeldJob } from "./held_job.ts";
export { storable, Unstorable } from "./job_errors.ts";
export { inMicrotask } from "./microtask.ts";
export type { JobHolder } from "./job_writer.ts";
export { failedAttempt, type JobWorker, logFailure, type WorkerPlan } from "./job_worker.ts";
export { QueueClient } from "./queue_client.ts";
export type { SessionOwner } from "./consumer_session.ts";
export type { RecordCache } from "./record_cache.ts";
export type { Requester } from "./requester.ts";
