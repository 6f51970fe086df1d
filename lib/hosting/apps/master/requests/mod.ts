/**
 * The master's handlers of operators' requests, such as a deploy, a rollback or a drain.
 *
 * | owns                                            | file                  |
 * |-------------------------------------------------|-----------------------|
 * | dispatching requests, and the short handlers    | `requests.ts`         |
 * | who makes a request                             | `operator.ts`         |
 * | the application that a request names            | `find_app.ts`         |
 * | starting, cancelling and following a rollout    | `rollout_requests.ts` |
 * | the dry run of a deploy                         | `deploy_plan.ts`      |
 * | the release that a request proposes             | `proposal.ts`         |
 * | the one list of checks for a deploy or rollback | `release_checks.ts`   |
 * | a release's image, and what a pull needs        | `release_image.ts`    |
 * | requests to drain a member                      | `drains.ts`           |
 * | reading a project, and staging its secrets      | `projects.ts`         |
 * | letting a server replace a program              | `redirects.ts`        |
 * | listing and deleting what outlasts an undeploy  | `purge.ts`            |
 * | what other applications use of that             | `references.ts`       |
 * | ending the hold of a restored cluster           | `resume.ts`           |
 *
 * @module
 */
export { admitStaging } from "./projects.ts";
export { RedirectRequests, unpausedHosts } from "./redirects.ts";
export { OperatorRequest } from "./requests.ts";
export type { Operator } from "./operator.ts";
