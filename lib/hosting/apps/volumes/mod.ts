/**
 * Volumes: directories that outlast releases. The danger is a second copy that is empty or
 * outdated. `../standby/` replicates them, and `../copies/` has the rules for a program that does.
 *
 * An application's record names each volume's id, epoch and holder, and a marker on disk has an id
 * and an epoch too. A process starts only on the holder, with the same id, and a marker whose epoch
 * is not ahead of the record's. A move is *prepared* with rounds, which the holder sends to the
 * target while the programs run. It then raises the epoch to e, and uses that as a fencing token:
 *
 *     record e ─► source marked e, programs stop ─► last round, marked e+1 ─► record e+2: holder
 *
 * A restore is a move whose copy is on the target already. Since that may be the holder, the record
 * says `isDecided` before the copies change places, and from then on the move can only go forward.
 *
 * | owns                                         | file                      |
 * |----------------------------------------------|---------------------------|
 * | when a directory is the volume               | `rules.ts`                |
 * | validating the members' replies              | `replies.ts`              |
 * | the marker's format                          | `marker_file.ts`          |
 * | a member's directories                       | `volume_disk.ts`          |
 * | swapping a restored copy in                  | `replacement.ts`          |
 * | the names of the copies that are set aside   | `previous.ts`             |
 * | whether a volume suits a release's `users`   | `owners.ts`               |
 * | the links in a release                       | `links.ts`                |
 * | the sources that isolated programs may get   | `source_guard.ts`         |
 * | the check before every start                 | `member_volumes.ts`       |
 * | a first start that did not succeed           | `first_start.ts`          |
 * | what a mount leaves in a volume              | `mount_points.ts`         |
 * | a member's answers to the master             | `service.ts`              |
 * | `tar` and `du`                               | `tools.ts`                |
 * | starting a part of Muster in a sandbox       | `own_program.ts`          |
 * | asking the members what they have            | `survey.ts`               |
 * | the checks before a rollout, and new volumes | `placement.ts`, `home.ts` |
 * | the master's part in a move                  | `moves.ts`                |
 * | what operators see                           | `views.ts`                |
 * | bounds                                       | `limits.ts`               |
 *
 * @module
 */
export * from "./first_start.ts";
export { KEPT_VOLUMES, PREVIOUS_COPIES, SHORT_ROUND_MS, VOLUME_VIEW_MS } from "./limits.ts";
export { MemberVolumes, UnusableVolume } from "./member_volumes.ts";
export type {
  Copy,
  PreviousCopy,
  PreviousPlace,
  SetupState,
  VolumePlace,
} from "../volume_inventory.ts";
export * from "./moves.ts";
export { type HomeInput, mismatchOn, type UsedVolume, usedVolumes } from "./home.ts";
export { type OwnProgram, ownProgram, type OwnProgramStart } from "./own_program.ts";
export { usersOf } from "./owners.ts";
export * from "./placement.ts";
export { previousOf } from "./previous.ts";
export { discardRestored, stageRestored } from "./replacement.ts";
export { parseOwners } from "./replies.ts";
export * from "./rules.ts";
export * from "./service.ts";
export * from "./survey.ts";
export {
  changeOwner,
  diskUsage,
  linkFiles,
  removeMountPoints,
  runInDirectory,
  runTool,
  syncFiles,
  takeFromRoot,
  type ToolSetting,
  type ToolStreams,
} from "./tools.ts";
export { volumeViews } from "./views.ts";
export * from "./volume_disk.ts";
