/**
 * What the master asks of the members that may vote. They store no credentials for it.
 *
 * | owns                                    | file                 |
 * |-----------------------------------------|----------------------|
 * | serving jobs, and the files of releases | `member_jobs.ts`     |
 * | backing up volumes as of one moment     | `moment_job.ts`      |
 * | `backup` commands, and downloads        | `volume_jobs.ts`     |
 * | staging the files that change           | `consistency/`       |
 * | running that program                    | `consistency_step.ts`|
 * | the pipelines of a `backup` command     | `pipefail.ts`        |
 * | what a backup says about differences    | `notes.ts`           |
 * | flushing and storing an archive         | `archive_job.ts`     |
 * | what commands say about an archive      | `archive_reports.ts` |
 * | replaying an archive                    | `replay_job.ts`      |
 * | keeping a job from filling the disk     | `room.ts`            |
 *
 * @module
 */
export { MemberJobs } from "./member_jobs.ts";
