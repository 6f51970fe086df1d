/**
 * An application's file, and the files of its releases, which travel outside the replicated log.
 *
 *     directory ─ pack ─► upload ─► a member's objects ─ fetch ─► other members' objects
 *                                          └─ materialize ─► a release directory
 *
 * Every file is an object named by its SHA-256. So are the pages of a manifest and their index,
 * whose hash identifies the release's files. A receiver asks for the objects that it lacks, from
 * the index down, and so verifies everything against that one hash.
 *
 * | owns                                               | file               |
 * |----------------------------------------------------|--------------------|
 * | validating `services.json`                         | `application.ts`   |
 * | all of its fields, and its JSON Schema             | `fields.ts`        |
 * | validating a program with `cron`                   | `cron_rules.ts`    |
 * | validating `replicas`                              | `replica_rules.ts` |
 * | validating volumes                                 | `volume_rules.ts`  |
 * | validating `tcp` and `uses`                        | `private_ports.ts` |
 * | which programs need the proxy port                 | `proxied_programs.ts` |
 * | recognizing schedulers by their commands           | `schedulers.ts`    |
 * | the interface that a rollout uses                  | `release_store.ts` |
 * | the manifest's format, and what it may contain     | `manifest.ts`      |
 * | listing and hashing a directory; `.musterignore`   | `pack.ts`          |
 * | paths that the file names in a release             | `release_paths.ts` |
 * | adding a build's outputs to a manifest             | `outputs.ts`       |
 * | what the proxy may serve from other releases       | `asset_index.ts`   |
 * | the files of static sites and maintenance pages    | `site_files.ts`    |
 * | the protocol on a stream                           | `transfer.ts`      |
 * | the rules of `copies`                              | `copy_rules.ts`    |
 * | a member's store and its service                   | `member_files.ts`  |
 * | one application's directories, and their deletion  | `app_directory.ts` |
 * | verified, durable objects                          | `object_store.ts`  |
 * | filling a release directory                        | `working_copy.ts`  |
 * | writing many files durably                         | `file_writer.ts`   |
 * | sharing the event loop and the disk                | `pacing.ts`        |
 * | bounds                                             | `limits.ts`        |
 *
 * @module
 */
export * from "./application.ts";
export {
  APPLICATION_FIELDS,
  type ApplicationFile,
  type BuildOptions,
  DECLARED_QUEUE_DEFAULTS,
  servicesSchemaText,
  type VolumeOptions,
} from "./fields.ts";
export { type Entry, type FileEntry, isReleaseFiles, type Manifest } from "./manifest.ts";
export * from "./member_files.ts";
export {
  ChangedFile,
  type HashCache,
  pack,
  type Packed,
  type PackOptions,
  packTexts,
  pathMatcher,
} from "./pack.ts";
export { needsProxyPort, proxiedPrograms } from "./proxied_programs.ts";
export { overlaps } from "./release_paths.ts";
export * from "./release_store.ts";
export * from "./schedulers.ts";
export { indexNotes, maintenancePages, staticDirectories, staticIndexOf } from "./site_files.ts";
export { type Channel, PeerFault, Transfer, type Wanted } from "./transfer.ts";
export { backupCommandOf, volumePathWarnings } from "./volume_rules.ts";
export {
  copyPortsOf,
  DEFAULT_TCP_HOST,
  needsRelays,
  type PortFields,
  type PrivatePort,
  privatePortsOf,
  publicPortsOf,
  withTcpHost,
} from "./private_ports.ts";
