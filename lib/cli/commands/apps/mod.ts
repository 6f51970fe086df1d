/**
 * The commands that deploy applications.
 *
 *     deploy:  read the file ─► plan ─► pack ─► upload to one member ─► deploy ─► follow
 *
 * | owns                                            | file                 |
 * |-------------------------------------------------|----------------------|
 * | the commands and their help                     | `commands.ts`        |
 * | the steps of a deploy, and its dry run          | `deploy.ts`          |
 * | what a deploy says about environments           | `environment.ts`     |
 * | `--image`, `--pull` and `--builder`             | `image_flags.ts`     |
 * | getting the image of a deploy                   | `deploy_image.ts`    |
 * | opening an archive, and building a Dockerfile   | `local_image.ts`     |
 * | the arguments of that build                     | `build_arguments.ts` |
 * | changes in what `.gitignore` leaves out         | `ignore_warnings.ts` |
 * | excluded files that such an image contains      | `excluded_files.ts`  |
 * | the progress of an upload or pull               | `byte_progress.ts`   |
 * | the application's directory, and the hash cache | `local_files.ts`     |
 * | typed requests to the master                    | `app_client.ts`      |
 * | following a rollout, and the last line          | `app_session.ts`     |
 * | the applications that `--project` selects       | `project_apps.ts`    |
 * | cron programs and their runs, as text           | `cron_text.ts`       |
 * | `muster drain`                                  | `drain.ts`           |
 * | checking the proxy ports after a deploy         | `proxy_check.ts`     |
 * | `muster exec`                                   | `exec_command.ts`    |
 * | `muster maintenance`                            | `maintenance.ts`     |
 * | `muster resume`                                 | `resume.ts`          |
 * | what restores say about database servers        | `database_notes.ts`  |
 * | `muster tunnel`                                 | `tunnel_command.ts`  |
 * | `muster volume`                                 | `volume/`            |
 * | waiting for a database's copies                 | `copies.ts`          |
 * | tables and sentences                            | `app_text.ts`        |
 * | timeouts                                        | `limits.ts`          |
 *
 * @module
 */
export { AppClient } from "./app_client.ts";
export { AppSession } from "./app_session.ts";
export * from "./commands.ts";
export { copiesText, counted, isOver, rolloutError, unguardedError } from "./app_text.ts";
export { awaitCopies } from "./copies.ts";
export { adviseOnArchives } from "./database_notes.ts";
export type { PlannedRelease, ReleaseSource } from "./deploy.ts";
export type { PreparedImage, PreparedImages } from "./deploy_image.ts";
export { drainCommand, drainMember, type DrainOptions } from "./drain.ts";
export { execCommand } from "./exec_command.ts";
export { maintenanceCommand } from "./maintenance.ts";
export * from "./project_apps.ts";
export { resumeCommand } from "./resume.ts";
export { tunnelCommand } from "./tunnel_command.ts";
export { volumeCommand, volumeRestoreCommand } from "./volume/mod.ts";

/** See `deploy.ts`, which loads only when it is needed. */
export async function deployRelease(
  ...given: Parameters<typeof import("./deploy.ts").deployRelease>
): Promise<void> {
  await (await import("./deploy.ts")).deployRelease(...given);
}

/** The separate steps of a deploy, for a command that plans several before it starts any. */
export type DeploySteps =
  & typeof import("./deploy.ts")
  & typeof import("./deploy_image.ts")
  & typeof import("./local_files.ts");

/** Loads those steps, which the other commands here do not need. */
export async function loadDeploySteps(): Promise<DeploySteps> {
  return {
    ...await import("./deploy.ts"),
    ...await import("./deploy_image.ts"),
    ...await import("./local_files.ts"),
  };
}
