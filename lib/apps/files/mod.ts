/**
 * The files of an application's releases, which travel outside the replicated log.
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
 * | the interface that a rollout uses                  | `release_store.ts` |
 * | the manifest's format, and what it may contain     | `manifest.ts`      |
 * | listing and hashing a directory; `.musterignore`   | `pack.ts`          |
 * | adding a build's outputs to a manifest             | `outputs.ts`       |
 * | what the proxy may serve from other releases       | `asset_index.ts`   |
 * | the files of static sites and maintenance pages    | `site_files.ts`    |
 * | the protocol on a stream                           | `transfer.ts`      |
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
export * from "./release_store.ts";
export { indexNotes, maintenancePages, staticDirectories, staticIndexOf } from "./site_files.ts";
export { type Channel, PeerFault, Transfer, type Wanted } from "./transfer.ts";
