/**
 * Converts a Compose project to applications, without any I/O. Start at `convert_project.ts`.
 *
 * | Job                                        | Files                                     |
 * | ------------------------------------------ | ----------------------------------------- |
 * | the stages, and their result               | `convert_project.ts`, `conversion.ts`     |
 * | what every stage reads                     | `stack.ts`                                |
 * | the options that `failover` stands for     | `failover.ts`                             |
 * | gathering the facts about each service     | `drafts.ts`                               |
 * | its image                                  | `image_sources.ts`, `data_stores.ts`      |
 * | its volumes and files                      | `storage.ts`, `mounted_files.ts`          |
 * | the owners and modes of secrets' files     | `file_access.ts`                          |
 * | the host names that it uses                | `mentions.ts`, `host_names.ts`            |
 * | its ports, and whether it runs once        | `roles.ts`, `addresses.ts`                |
 * | who may visit it                           | `access_rules.ts`, `proxy_rules.ts`       |
 * | grouping and ordering the services         | `groups.ts`, `deploy_order.ts`            |
 * | merging the volumes of a group             | `shared_volumes.ts`                       |
 * | real users, and images' health checks      | `choices.ts`                              |
 * | writing an application                     | `applications.ts`, `secret_values.ts`     |
 * | what its programs can reach                | `networks.ts`                             |
 * | recording the volumes inside others        | `nested_volumes.ts`                       |
 * | writing its programs                       | `programs.ts`, `supervision.ts`           |
 * | the server of a `replicated` service       | `servers.ts`, `server_files.ts`           |
 * | recognizing databases for backups          | `database_backups.ts`                     |
 * | how Redis saves its data                   | `redis.ts`                                |
 * | its append-only file, for a standby        | `append_only.ts`, `append_only.sh`        |
 * | each volume's `backup`                     | `volume_backups.ts`                       |
 * | names, small helpers, and bounds           | `values.ts`, `limits.ts`                  |
 *
 * @module
 */
export { type Finding, optionLine, reportLines } from "../model/mod.ts";
export type * from "./conversion.ts";
export { convertProject } from "./convert_project.ts";
export { type NestedVolume, nestedVolumesOf } from "./nested_volumes.ts";
export { turnsOnAppendOnly } from "./redis.ts";
export { serverNameOf } from "./servers.ts";
