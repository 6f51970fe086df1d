/**
 * What the master knows about the members that accept deploys, and what it places on them.
 *
 * | owns                                  | file              |
 * |---------------------------------------|-------------------|
 * | the members that accept deploys       | `roster.ts`       |
 * | time without the master's own stalls  | `awake_time.ts`   |
 * | the inputs of placement               | `placer.ts`       |
 * | asking members how their groups run   | `group_survey.ts` |
 * | adding and dropping a volume's copies | `copy_keeper.ts`  |
 *
 * @module
 */
export type { AwakeTime } from "./awake_time.ts";
export { CopyKeeper, type KeeperDependencies } from "./copy_keeper.ts";
export { surveyGroups } from "./group_survey.ts";
export { obsoleteDrains, Placer, type PlacerDependencies } from "./placer.ts";
export { type Host, reportOn, Roster } from "./roster.ts";
