/**
 * Reading and validating an application's `services.json`. Nothing here does I/O.
 *
 * | owns                                         | file                   |
 * |----------------------------------------------|------------------------|
 * | a validated application                      | `application.ts`       |
 * | validating `services.json`                   | `read_application.ts`  |
 * | its programs, with their defaults            | `app_programs.ts`      |
 * | its hooks, and their variables               | `hooks.ts`             |
 * | what a stored release adds to its file       | `stored_form.ts`       |
 * | the defaults that a release stores           | `release_defaults.ts`  |
 * | all of its fields, and its JSON Schema       | `fields.ts`            |
 * | validating a program with `cron`             | `cron_rules.ts`        |
 * | programs with `once`                         | `once_programs.ts`     |
 * | validating `replicas`                        | `replica_rules.ts`     |
 * | validating volumes                           | `volume_rules.ts`      |
 * | a `backup` that names a database             | `named_backups.ts`     |
 * | the password of Redis, for its backup        | `redis_password.ts`    |
 * | the scripts of those backups                 | `backup_scripts/`      |
 * | validating `tcp` and `uses`                  | `private_ports.ts`     |
 * | the field `names`                            | `names.ts`             |
 * | which programs other members' proxies reach  | `proxied_programs.ts`  |
 * | recognizing schedulers and Celery's workers  | `schedulers.ts`        |
 * | paths that the file names in a release       | `release_paths.ts`     |
 * | validating replicated volumes (`copies`)     | `copy_rules.ts`        |
 * | the field `standby`                          | `standby_rules.ts`     |
 * | expanding `http.domain`; implied forwarding  | `domain.ts`            |
 * | applying one of `environments`               | `environments.ts`      |
 * | the names that two applications share        | `shared_names.ts`      |
 * | `image` and `runtime`                        | `image_source.ts`      |
 * | references to registries                     | `image_reference.ts`   |
 * | the programs of an `image`                   | `image_programs.ts`    |
 * | a program's own `image`                      | `program_images.ts`    |
 * | a program's `mounts` and `volumes`           | `mount_rules.ts`       |
 * | validating a registry's login                | `registry_login.ts`    |
 * | refusing the syntax of other tools           | `foreign_syntax.ts`    |
 * | the mark of a `muster postgres` database     | `postgres_mark.ts`     |
 * | bounds                                       | `limits.ts`            |
 *
 * @module
 */
export * from "./application.ts";
export * from "./app_programs.ts";
export {
  hasMigration,
  hookNotes,
  hookOf,
  HOOKS,
  type HookVariables,
  hookVariables,
  outputsOf,
  variablesFor,
} from "./hooks.ts";
export * from "./release_defaults.ts";
export * from "./read_application.ts";
export * from "./stored_form.ts";
export { type Environment, readEnvironment } from "./environments.ts";
export {
  APPLICATION_FIELDS,
  type ApplicationFile,
  type ArchiveOptions,
  type BuildOptions,
  DECLARED_QUEUE_DEFAULTS,
  type NamedBackup,
  servicesSchemaText,
  type VolumeEntry,
  type VolumeOptions,
} from "./fields.ts";
export { DATABASE_PORTS, hidesRoot, loginObstacle } from "./named_backups.ts";
export { checkWrittenFile, foreignSyntaxFaults } from "./foreign_syntax.ts";
export { loginsIn, registryLoginFault } from "./registry_login.ts";
export { needsProxyPort, proxiedPrograms } from "./proxied_programs.ts";
export * from "./names.ts";
export * from "./postgres_mark.ts";
export { NAMED_PORTS, NAMES } from "./limits.ts";
export { canForward } from "./domain.ts";
export {
  keptPathsOf,
  type Mount,
  type MountFields,
  mountsOf,
  type VolumeMount,
  volumeMountsOf,
} from "./mount_rules.ts";
export * from "./program_images.ts";
export { overlaps } from "./release_paths.ts";
export * from "./schedulers.ts";
export { sharedNames } from "./shared_names.ts";
export {
  allowsLoss,
  defaultVolumesOf,
  type StandbyFields,
  type StandbyOptions,
  standbyOptionsOf,
} from "./standby_rules.ts";
export { backupCommandOf, flushCommandOf, replayCommandOf } from "./volume_rules.ts";
export {
  copyPortsOf,
  DEFAULT_TCP_HOST,
  isTcpServer,
  needsRelays,
  type PortFields,
  type PrivatePort,
  privatePortsOf,
  publicPortsOf,
  publishedPortsOf,
  type PublishedRoute,
  withTcpHost,
} from "./private_ports.ts";
export * from "./image_reference.ts";
export * from "./image_source.ts";
