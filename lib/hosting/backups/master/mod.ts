/**
 * The master's side of backups.
 *
 * | owns                                      | file               |
 * |-------------------------------------------|--------------------|
 * | requests and the schedule                 | `master.ts`        |
 * | postponing runs during a drain            | `drain_wait.ts`    |
 * | running one task at a time                | `tasks.ts`         |
 * | what a task works with                    | `session.ts`       |
 * | choosing a repository                     | `setup.ts`         |
 * | storing its credentials                   | `credentials.ts`   |
 * | a run                                     | `run.ts`           |
 * | what a run stores                         | `contents.ts`      |
 * | storing an application's releases         | `releases.ts`      |
 * | the order of one member's volumes         | `volume_queue.ts`  |
 * | deleting runs and parts                   | `deletion.ts`      |
 * | the state's file                          | `state_file.ts`    |
 * | listing, verifying and restoring a volume | `reading.ts`       |
 * | checking a restore of a whole project     | `restore_plan.ts`  |
 * | fetching a restored cluster's data        | `recovery.ts`      |
 * | storing archives every minute             | `archives/`        |
 * | replaying an archive                      | `replay.ts`        |
 * | the history that a time refers to         | `replay_choice.ts` |
 * | what tasks need from `archives/`          | `archiving.ts`     |
 * | taking turns with deletions               | `deletion_gate.ts` |
 *
 * @module
 */
export { type BackupCaller, BackupMaster } from "./master.ts";
