/**
 * What is wrong with a cluster: one list for `muster status`, the console and alerts.
 *
 *     survey ─► reports ─► rules ─► symptoms ─► causes, planned work ─► problems
 *
 * A survey polls the master and all members for reports. Rules are health checks on those reports,
 * and a symptom is what one rule finds. Start at `find_problems.ts`. Everything but the survey is
 * pure.
 *
 * | owns                        | file                                  |
 * |-----------------------------|---------------------------------------|
 * | the result, and its codes   | `problem.ts`, `codes.ts`              |
 * | the input, and gathering it | `reports.ts`, `survey.ts`             |
 * | what a rule finds           | `symptom.ts`                          |
 * | rules for the cluster       | `cluster_rules.ts`, `member_rules.ts` |
 * | rules for what runs on it   | `app_rules.ts`, `program_rules.ts`    |
 * | rules for volumes           | `volume_rules.ts`, `standby_rules.ts` |
 * | rules for kept rounds       | `kept_round_rules.ts`                 |
 * | rules for backups, queues   | `backup_rules.ts`, `queue_rules.ts`   |
 * | what explains a problem     | `causes.ts`, `planned_work.ts`        |
 * | one-time events             | `events.ts`                           |
 * | thresholds                  | `limits.ts`                           |
 *
 * @module
 */
export { UNSECURED_BACKUPS } from "./backup_rules.ts";
export { notesOf } from "./cluster_rules.ts";
export { findProblems } from "./find_problems.ts";
export * from "./problem.ts";
export {
  gaugeOf,
  hasLiveApps,
  type MemberReport,
  type Report,
  type Reports,
  samplesOf,
  type SurveyHistory,
} from "./reports.ts";
export * from "./survey.ts";
export { command, namesText } from "./symptom.ts";
