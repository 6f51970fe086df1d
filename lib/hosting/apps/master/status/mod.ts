/**
 * The state of applications as operators see it: views and warnings. `monitoring/health` finds
 * the problems in them.
 *
 * | owns                                           | file            |
 * |------------------------------------------------|-----------------|
 * | missing replicas, and single points of failure | `assessment.ts` |
 * | the same for one release, and in words         | `assessed.ts`   |
 * | what a deploy says about the loss of a host    | `host_loss.ts`  |
 * | host names, ports and `once` programs          | `images.ts`     |
 * | what a deploy cannot know                      | `warnings.ts`   |
 * | a release's variables and secrets' names       | `variables.ts`  |
 * | what operators see                             | `views.ts`      |
 *
 * @module
 */
export { Assessment, criticalVoters } from "./assessment.ts";
export type { ClusterTraits, HostLoss } from "./host_loss.ts";
export { variablesView } from "./variables.ts";
export {
  appView,
  heldView,
  listedView,
  membersBehind,
  pausedView,
  planView,
  rolloutView,
} from "./views.ts";
