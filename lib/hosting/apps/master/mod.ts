/**
 * The master's side of deploys. It loads with the first request or report.
 *
 * | owns                                             | file                 |
 * |--------------------------------------------------|----------------------|
 * | running the rollouts, answering members' reports | `driver.ts`          |
 * | the members that a rollout needs, and its start  | `starts.ts`          |
 * | what a member is told, and has heard             | `briefing.ts`        |
 * | the versions of secrets that a rollout pins      | `secret_versions.ts` |
 * | declaring queues and schedules                   | `declarations.ts`    |
 * | declared queues that are paused or unused        | `declared_queues.ts` |
 * | operators' requests                              | `requests/`          |
 * | operators' requests about volumes                | `volumes/`           |
 * | leases, failovers and handovers                  | `standby/`           |
 * | the rules that a release must pass               | `checks/`            |
 * | the members, and placement on them               | `members/`           |
 * | views, problems and warnings                     | `status/`            |
 *
 * @module
 */
export type { Assessment, ClusterTraits, HostLoss } from "./status/mod.ts";
export type {
  AwakeTime,
  CopyKeeper,
  Host,
  KeeperDependencies,
  Placer,
  PlacerDependencies,
  Roster,
} from "./members/mod.ts";
export { type Declaration, declare } from "./declarations.ts";
export { Driver, type MasterDependencies } from "./driver.ts";
export {
  admitStaging,
  type Operator,
  OperatorRequest,
  RedirectRequests,
  unpausedHosts,
} from "./requests/mod.ts";
export { checkIdle } from "./starts.ts";
export type { StandbyDriver, StandbyKeeper } from "./standby/mod.ts";
export type { DeclaredQueues } from "./declared_queues.ts";
export { type RestoreTarget, VolumeRestores } from "./volumes/mod.ts";
export type { AppStores, StoreTable } from "../patroni_store/master/mod.ts";
