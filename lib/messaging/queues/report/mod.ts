/**
 * A job as `muster queue job` and the console show it. `job_report.ts` reads the job, its records
 * and its timeline, and says why it is not running; `job_events.ts` merges them into one list.
 *
 * @module
 */
export type { ChildReport, JobEvent } from "./job_events.ts";
export * from "./job_report.ts";
