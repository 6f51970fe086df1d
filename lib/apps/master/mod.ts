/**
 * The master's side of deploys. It loads with the first request or report.
 *
 * | owns                                             | file                 |
 * |--------------------------------------------------|----------------------|
 * | running the rollouts, answering members' reports | `driver.ts`          |
 * | operators' requests                              | `requests.ts`        |
 * | those about volumes                              | `volume_requests.ts` |
 * | volumes whose first start did not succeed        | `first_starts.ts`    |
 * | those about a volume with `copies`               | `copy_requests.ts`   |
 * | adding and dropping its copies                   | `copy_keeper.ts`     |
 * | replacing a volume with a backup                 | `volume_restores.ts` |
 * | those about drains                               | `drains.ts`          |
 * | ending the hold of a restored cluster            | `resume.ts`          |
 * | the one list of checks for a deploy or rollback  | `release_checks.ts`  |
 * | the record of that image, and what a pull needs  | `release_image.ts`   |
 * | whether a file fits its image                    | `image_use.ts`       |
 * | the members that a rollout needs, and its start  | `starts.ts`          |
 * | the versions of secrets that a rollout pins      | `secret_versions.ts` |
 * | the fields that older versions lack              | `capabilities.ts`    |
 * | names that applications share                    | `neighbors.ts`       |
 * | keeping environments apart                       | `siblings.ts`        |
 * | who has a private port, and who uses it          | `port_owners.ts`     |
 * | programs that share a host by their paths        | `prefixes.ts`        |
 * | the names that `http.forward` takes everywhere   | `forwarders.ts`      |
 * | sites that would lose `basicAuth`                | `protected_sites.ts` |
 * | sites that two rollouts open at once             | `site_races.ts`      |
 * | what a file claims beyond its sandbox            | `claims.ts`          |
 * | what a token without `admin` may deploy          | `grant.ts`           |
 * | the size of the release table                    | `space.ts`           |
 * | the members that accept deploys                  | `roster.ts`          |
 * | time without the master's own stalls             | `awake_time.ts`      |
 * | the inputs of placement                          | `placer.ts`          |
 * | asking members how their groups run              | `group_survey.ts`    |
 * | declaring queues and schedules                   | `declarations.ts`    |
 * | those that are paused, or no longer used         | `declared_queues.ts` |
 * | missing replicas, and single points of failure   | `assessment.ts`      |
 * | what needs attention                             | `problems.ts`        |
 * | likely mistakes in a valid file                  | `warnings.ts`        |
 * | what operators see                               | `views.ts`           |
 *
 * @module
 */
export type { Assessment } from "./assessment.ts";
export type { AwakeTime } from "./awake_time.ts";
export { type Declaration, declare } from "./declarations.ts";
export { Driver, type MasterGround } from "./driver.ts";
export { type Operator, OperatorRequest } from "./requests.ts";
export type { Placer, PlacerGround } from "./placer.ts";
export type { Host, Roster } from "./roster.ts";
export type { DeclaredQueues } from "./declared_queues.ts";
export { type RestoreTarget, VolumeRestores } from "./volume_restores.ts";
export type { AppStores, StoreTable } from "../etcd/master/mod.ts";
export type { CopyKeeper, KeeperGround } from "./copy_keeper.ts";
