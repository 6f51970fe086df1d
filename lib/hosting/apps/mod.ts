/**
 * Deploys: one command puts an application on every member that accepts it.
 *
 *     operator ─ muster.apps ─► any member ─► the master ─ writes ─► the release table
 *                                               ▲     │
 *                                       reports │     ▼ assignments
 *                                         each member's agent ─► files, hooks, programs
 *
 * The design is level-triggered: the table says what each member should run, and agents ask for it
 * and reconcile. Catching up after downtime is therefore the ordinary path.
 *
 * | owns                                        | file                              |
 * |---------------------------------------------|-----------------------------------|
 * | the node's part: services and lazy loading  | `apps_part.ts`, `dependencies.ts` |
 * | the replicated table and its records        | `app_table.ts`, `records.ts`      |
 * | whether one host is a choice or a loss      | `first_host.ts`                   |
 * | what a new release restarts                 | `restarts.ts`                     |
 * | which program takes over a URL              | `site_successors.ts`              |
 * | what a project's later deploys keep         | `stored_choices.ts`               |
 * | a server that has replaced a program        | `redirects.ts`                    |
 * | the records that a held cluster begins with | `restored_apps.ts`                |
 * | operators' requests and views               | `protocol/`                       |
 * | messages between members and the master     | `sync.ts`                         |
 * | what a member reports of its volumes        | `volume_inventory.ts`             |
 * | requests about images and volumes           | `data_services.ts`                |
 * | the pure rollout machine                    | `rollout/`                        |
 * | which members run which program             | `placement/`                      |
 * | the master's side                           | `master/`                         |
 * | a member's side                             | `agent/`                          |
 * | the environment of a one-off process        | `live_command.ts`                 |
 * | `muster exec`                               | `exec/`                           |
 * | a database server's sizes and slow queries  | `database_usage/`                 |
 * | what uses a member's disk                   | `disk_usage/`                     |
 * | programs with `cron`                        | `cron/`                           |
 * | whose proxies a member's proxy trusts       | `peers/`                          |
 * | Patroni's store, for programs with `etcd`   | `patroni_store/`                  |
 * | volumes                                     | `volumes/`                        |
 * | `muster volume compare`                     | `compare/`                        |
 * | the rules of volumes with `copies`          | `copies/`                         |
 * | the second copy of volumes, and failover    | `standby/`                        |
 * | reading and validating `services.json`      | `config/`                         |
 * | the files of releases                       | `files/`                          |
 * | container images and their layers           | `images/`                         |
 * | the start period of an image's own check    | `image_start_time.ts`             |
 * | which program or hook gets which secret     | `secret_scope.ts`                 |
 * | which names need a certificate, and where   | `certificate_users.ts`            |
 * | which member may have which secret          | `secret_users.ts`                 |
 * | bounds                                      | `limits.ts`                       |
 *
 * @module
 */
export {
  APP_TABLE,
  type AppCommand,
  type AppTable,
  type Drain,
  type DrainCommand,
  type WriteCommand,
} from "./app_table.ts";
export { Apps } from "./apps_part.ts";
export { APP_STORE_TABLE } from "./patroni_store/mod.ts";
export type { CommandSource } from "./exec/mod.ts";
export {
  appAllows,
  type AppDependencies,
  isAppPrincipal,
  type ProjectOperations,
  type ProxyIdentity,
} from "./dependencies.ts";
export type { ProxyPortOptions } from "./peers/mod.ts";
export * from "./records.ts";
export { redirectOf } from "./redirects.ts";
export { withoutOldMembers } from "./restored_apps.ts";
export { isSharedSecret, namedSecrets, programSecrets, proxySecrets } from "./secret_scope.ts";
export type * from "./sync.ts";
export { HOOK_MS } from "./limits.ts";
