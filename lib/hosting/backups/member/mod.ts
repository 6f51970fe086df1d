/**
 * What the master asks of the members that may vote. They store no credentials for it.
 *
 * | owns                                    | file                 |
 * |-----------------------------------------|----------------------|
 * | serving jobs, and the files of releases | `member_jobs.ts`     |
 * | backing up and fetching a volume        | `volume_jobs.ts`     |
 * | consistent copies of changing files     | `consistency/`       |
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
