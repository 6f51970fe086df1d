/**
 * Programs with `cron`. Each has a schedule, and a queue that delivers one job at a time.
 *
 *     schedule ─► job ─► a member takes it ─► saves its start ─► spawns ─► settles with the outcome
 *                  ▲                                │ its lease expires
 *                  └────────────────────────────────┘ the next member sees the start: "unknown"
 *
 * A run starts at most once, because a job with a checkpoint is never spawned. Runs do not overlap,
 * because a process is killed before its member's lease can expire.
 *
 * | owns                                        | file             |
 * |---------------------------------------------|------------------|
 * | the queue and schedule of each program      | `schedules.ts`   |
 * | a member's side: taking and recording runs  | `runner.ts`      |
 * | its lease                                   | `lease.ts`       |
 * | the process and its outcome                 | `guarded_run.ts` |
 * | what is stored about a run                  | `run_record.ts`  |
 * | the master's side: views and metrics        | `survey.ts`      |
 * | bounds                                      | `limits.ts`      |
 *
 * @module
 */
export { type CronCommand, type CronDependencies, type CronLine, CronRunner } from "./runner.ts";
export { type CronProgram, cronProgramsOf, withCron } from "./schedules.ts";
export { CronSurvey } from "./survey.ts";
