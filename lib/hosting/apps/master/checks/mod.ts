/**
 * The rules that a release must pass before its rollout starts. The list that applies them is in
 * `../requests/`.
 *
 * | owns                                           | file                 |
 * |------------------------------------------------|----------------------|
 * | names that applications share                  | `neighbors.ts`       |
 * | who has a private port, and who uses it        | `port_owners.ts`     |
 * | where a host name may lead                     | `name_targets.ts`    |
 * | programs that share a host by their paths      | `prefixes.ts`        |
 * | the names that `http.forward` takes everywhere | `forwarders.ts`      |
 * | sites that would lose their protection         | `protected_sites.ts` |
 * | ports whose programs differ in `proxyProtocol` | `proxy_protocol.ts`  |
 * | sites that two rollouts open at once           | `site_races.ts`      |
 * | keeping environments apart                     | `siblings.ts`        |
 * | keeping projects apart                         | `projects.ts`        |
 * | what a file claims beyond its sandbox          | `claims.ts`          |
 * | what a token without `admin` may deploy        | `grant.ts`           |
 * | whether a file fits its image                  | `image_use.ts`       |
 * | a standby of a program that seldom saves       | `saved_data.ts`      |
 * | the members that have a pool of user ids       | `user_pool.ts`       |
 * | the size of the release table                  | `space.ts`           |
 *
 * @module
 */
export { checkForwarded, forwardNotes } from "./forwarders.ts";
export { checkGrant } from "./grant.ts";
export { checkImageUse } from "./image_use.ts";
export { checkNameTargets } from "./name_targets.ts";
export { checkNeighbors, declaredByOthers, relatedRecords, sharedHosts } from "./neighbors.ts";
export { checkPorts, usedPorts } from "./port_owners.ts";
export { checkSavesData } from "./saved_data.ts";
export { bindWarnings, checkPrefixes } from "./prefixes.ts";
export { checkProject, checkServerOfProject, ownerOf } from "./projects.ts";
export { checkPublicPaths, checkStaysProtected, protectionNotes } from "./protected_sites.ts";
export { checkSharedProxyProtocol } from "./proxy_protocol.ts";
export {
  checkSameEnvironment,
  checkSiblings,
  compareWithSiblings,
  siblingsOf,
  siblingsView,
} from "./siblings.ts";
export { checkSiteRaces } from "./site_races.ts";
export { capacityOf, makeRoom, type Room, withFittingOutput, withoutOldReleases } from "./space.ts";
export { checkUserPool } from "./user_pool.ts";
