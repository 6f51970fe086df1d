/**
 * A member's side of deploys. It loads only with `--deploys`.
 *
 * | owns                                            | file                 |
 * |-------------------------------------------------|----------------------|
 * | the checks at startup; whom the member obeys    | `accept.ts`          |
 * | reports to the master, the saved state, cleanup | `agent.ts`           |
 * | what to do next for one application             | `reconciler.ts`      |
 * | its files and hooks                             | `app_installer.ts`   |
 * | its programs and commands                       | `local_app.ts`       |
 * | what is saved about it                          | `local_state.ts`     |
 * | what its programs and commands start with       | `app_plans.ts`       |
 * | running them in an image                        | `app_images.ts`      |
 * | their first start on a volume                   | `app_setup.ts`       |
 * | reading an image's files                        | `image_files.ts`     |
 * | where volumes and mounts are in an image        | `image_mounts.ts`    |
 * | choosing the user in an image                   | `image_user.ts`      |
 * | recognizing what must be process 1              | `init_systems.ts`    |
 * | the first files of its volumes                  | `volume_seeds.ts`    |
 * | a sandbox's secrets, health check and stop      | `image_process.ts`   |
 * | the private ports that it has or uses           | `app_relays.ts`      |
 * | the member's relays for `names`                 | `name_relays.ts`     |
 * | its maintenance page                            | `app_maintenance.ts` |
 * | its host names and paths, until it has started  | `app_sites.ts`       |
 * | its clients, while it moves to its standby      | `app_move.ts`        |
 * | what all these need of the node                 | `dependencies.ts`    |
 * | its programs and outcomes in a report           | `program_reports.ts` |
 * | running a hook                                  | `hook.ts`            |
 *
 * @module
 */
export { acceptDeploys, type Accepting } from "./accept.ts";
export type { DeployReadiness } from "./agent.ts";
export { type Hook, runHook } from "./hook.ts";
export type { MemberStandbys, StandbyDependencies } from "../standby/member/mod.ts";
export { type CommandWanted, type LiveCommand, liveCommand } from "../live_command.ts";
