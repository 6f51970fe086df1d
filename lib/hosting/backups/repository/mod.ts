/**
 * A restic repository, and how runs are stored in it. `muster restore --from` uses it too.
 *
 * | owns                                          | file               |
 * |-----------------------------------------------|--------------------|
 * | restic's commands, and their time limits      | `restic.ts`        |
 * | its credentials and its sandbox               | `launch.ts`        |
 * | reading its output                            | `output.ts`        |
 * | the tags that make runs of snapshots          | `catalog.ts`       |
 * | the last snapshot of a run                    | `manifest.ts`      |
 * | which snapshots are deleted                   | `retention.ts`     |
 * | which run an operator means                   | `selection.ts`     |
 * | what a restore of a whole cluster takes       | `plan.ts`          |
 *
 * | for archives                       | file                   |
 * |------------------------------------|------------------------|
 * | their tags, and their histories    | `archive_catalog.ts`   |
 * | the times that they can restore    | `archive_periods.ts`   |
 * | which of their snapshots expire    | `archive_retention.ts` |
 *
 * @module
 */
export * from "./archive_catalog.ts";
export * from "./archive_periods.ts";
export * from "./archive_retention.ts";
export * from "./catalog.ts";
export { openResticHost, readSmallFile, type ResticHost } from "./launch.ts";
export * from "./manifest.ts";
export { lineReader, messageIn, reasonOf } from "./output.ts";
export * from "./plan.ts";
export * from "./restic.ts";
export * from "./retention.ts";
export * from "./selection.ts";
