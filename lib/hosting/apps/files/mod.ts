/**
 * The files of an application's releases, which travel outside the replicated log.
 *
 *     directory ─ pack ─► upload ─► a member's objects ─ fetch ─► other members' objects
 *                                          └─ materialize ─► a release directory
 *
 * Every file is an object named by its SHA-256. So are the pages of a manifest and their index,
 * whose hash identifies the release's files. A receiver asks for the objects that it lacks, from
 * the index down, and so verifies everything against that one hash. The index also lists the
 * layers of the release's image, which are objects too.
 *
 * | owns                                               | file                |
 * |----------------------------------------------------|---------------------|
 * | the interface that a rollout uses                  | `release_store.ts`  |
 * | the manifest's format, and what it may contain     | `manifest.ts`       |
 * | listing and hashing a directory                    | `pack.ts`           |
 * | the files that an application names                | `named_files.ts`    |
 * | the sources of `mounts` and `seed`                 | `mounted_files.ts`  |
 * | adding a build's outputs to a manifest             | `outputs.ts`        |
 * | what the proxy may serve from other releases       | `asset_index.ts`    |
 * | the files of static sites and maintenance pages    | `site_files.ts`     |
 * | the protocol on a stream                           | `transfer.ts`       |
 * | a member's release store                           | `member_files.ts`   |
 * | serving files, and fetching them from members      | `files_service.ts`  |
 * | the `apps` directory, and garbage collection       | `member_storage.ts` |
 * | one application's directories, and their deletion  | `app_directory.ts`  |
 * | verified, durable objects                          | `object_store.ts`   |
 * | one copy of a layer for all applications           | `shared_layers.ts`  |
 * | filling a release directory                        | `working_copy.ts`   |
 * | writing many files durably                         | `file_writer.ts`    |
 * | sharing the event loop and the disk                | `pacing.ts`         |
 * | bounds                                             | `limits.ts`         |
 *
 * @module
 */
export type { Disk } from "./file_writer.ts";
export type { ServiceDependencies } from "./files_service.ts";
export { IMAGE_BYTES, IMAGE_LAYERS } from "./limits.ts";
export {
  areLayers,
  type Entry,
  type FileEntry,
  hashOf,
  isReleaseFiles,
  type Layer,
  layerBytes,
  layerName,
  type Manifest,
  withLayers,
} from "./manifest.ts";
export type { FilesRequest } from "./files_service.ts";
export * from "./member_files.ts";
export { replaceFile } from "./object_store.ts";
export {
  ChangedFile,
  gitIgnoredNote,
  type HashCache,
  pack,
  type Packed,
  type PackOptions,
  packTexts,
} from "./pack.ts";
export { namedPaths } from "./named_files.ts";
export { pathMatcher } from "../../exclusions/mod.ts";
export * from "./release_store.ts";
export { indexNotes, maintenancePages, staticDirectories, staticIndexOf } from "./site_files.ts";
export {
  type Channel,
  concatenated,
  PeerFault,
  Transfer,
  verified,
  type Wanted,
} from "./transfer.ts";
