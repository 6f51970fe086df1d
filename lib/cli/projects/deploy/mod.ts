/**
 * Deploys a Compose project, as one application for each service.
 *
 *     read ─► convert ─► look up or build images ─► convert again ─► guard the data ─► plan
 *          ─► print ─► pull, upload, stage the secrets ─► start the operation ─► follow it
 *
 * No service changes before the operation, which the master runs. A repeated deploy follows that to
 * its end, compares the files with the cluster again, and skips what is up to date.
 *
 * | owns                                            | file                  |
 * |-------------------------------------------------|-----------------------|
 * | the command's input and report                  | `deploy_project.ts`   |
 * | the stages, in order                            | `deploy_run.ts`       |
 * | what the stages share                           | `deployment.ts`       |
 * | looking up, building and pulling images         | `images.ts`           |
 * | edits that would part a service from its data   | `data_guard.ts`       |
 * | changes that would break a running service      | `outage_guard.ts`     |
 * | comparing settings with the live release's      | `changed_settings.ts` |
 * | asking the master what would change             | `plan.ts`             |
 * | edits that would leave a server's data behind   | `server_guard.ts`     |
 * | planning the servers of `replicated` services   | `server_plan.ts`      |
 * | what the plan says about them                   | `server_report.ts`    |
 * | the plan as text and as JSON                    | `plan_report.ts`      |
 * | what the loss of a host does to a service       | `host_loss.ts`        |
 * | the master's advice, in a Compose user's terms  | `advice.ts`           |
 * | the steps for the master, and their uploads     | `operation_steps.ts`  |
 * | how far they have got                           | `results.ts`          |
 * | bounds                                          | `limits.ts`           |
 *
 * @module
 */
export { deployProject } from "./deploy_project.ts";
