/**
 * Deploys a Compose project, as one application for each service.
 *
 *     read ─► convert ─► look up or build images ─► convert again ─► guard the data ─► plan
 *          ─► print ─► pull ─► set up database servers ─► roll out, in order ─► prune
 *
 * Nothing in the cluster changes before the rollouts. The command keeps no state of its own: a
 * repeated deploy compares the files with the cluster again, and skips what is up to date.
 *
 * | owns                                            | file                  |
 * |-------------------------------------------------|-----------------------|
 * | the stages, in order                            | `deploy_project.ts`   |
 * | what the stages share                           | `deployment.ts`       |
 * | looking up, building and pulling images         | `images.ts`           |
 * | edits that would part a service from its data   | `data_guard.ts`       |
 * | changes that would break a running service      | `outage_guard.ts`     |
 * | comparing settings with the live release's      | `changed_settings.ts` |
 * | asking the master what would change             | `plan.ts`             |
 * | edits that would leave a server's data behind   | `server_guard.ts`     |
 * | planning the servers of `replicated` services   | `server_plan.ts`      |
 * | what the plan says about them                   | `server_report.ts`    |
 * | setting them up                                 | `server_rollout.ts`   |
 * | the plan as text and as JSON                    | `plan_report.ts`      |
 * | what the loss of a host does to a service       | `host_loss.ts`        |
 * | the master's advice, in a Compose user's terms  | `advice.ts`           |
 * | the rollouts, and how far they got              | `rollouts.ts`         |
 * | the steps of a database's move to its server    | `database_move.ts`    |
 * | bounds                                          | `limits.ts`           |
 *
 * @module
 */
export { deployProject } from "./deploy_project.ts";
