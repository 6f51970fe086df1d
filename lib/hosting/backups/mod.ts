/**
 * Scheduled backups of a whole cluster, in a restic repository. Only secured nodes load this.
 *
 *     master ─ the state ─────────────────────────────► repository
 *            ─ jobs ─► members ─ releases, volumes ───►
 *            ─ the manifest, with the secrets ────────►
 *
 * A run exists once its manifest does, and is reported from a fresh listing of the repository. So
 * an interruption leaves only snapshots that nothing refers to, which the next run deletes.
 *
 * | owns                                     | file                            |
 * |------------------------------------------|---------------------------------|
 * | the part: services and lazy loading      | `backups.ts`, `dependencies.ts` |
 * | the requests between members             | `services.ts`, `jobs.ts`        |
 * | the replicated table                     | `backups_table.ts`              |
 * | ages, problems, metrics and the schedule | `status.ts`                     |
 * | operators' requests and views            | `protocol/`                     |
 * | restic, and the format of runs           | `repository/`                   |
 * | the master's side                        | `master/`                       |
 * | a member's side                          | `member/`                       |
 * | a job's progress, between those two      | `job_progress.ts`               |
 * | bounds                                   | `limits.ts`                     |
 *
 * @module
 */
export { Backups } from "./backups.ts";
export { BACKUPS_TABLE } from "./backups_table.ts";
export type { BackupsParts } from "./dependencies.ts";
export type { BackupCaller } from "./master/mod.ts";
export type { ArchiveState } from "./status.ts";
