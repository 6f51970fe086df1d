/**
 * Pulls container images from registries, reads them from archives, and unpacks their layers.
 *
 *     registry ─ pull ──┐
 *     archive ─ upload ─┴─► a member's objects ─ fetch ─► other members' objects ─ unpack ─► layers
 *
 * An *object* is a file that a member stores under its SHA-256. A release lists its layers among
 * its objects, so `apps/files` transfers, keeps and backs them up like its other files.
 *
 * | owns                                       | file                 |
 * |--------------------------------------------|----------------------|
 * | manifests, indexes and configurations      | `documents.ts`       |
 * | validating a client's record of an image   | `record_shape.ts`    |
 * | authorizing a pull, and pinning the digest | `relay.ts`           |
 * | a member's RPC service for pulls           | `pull_service.ts`    |
 * | one pull, its progress and its limits      | `pull.ts`            |
 * | running skopeo, the login, and its errors  | `skopeo.ts`          |
 * | asking whether a tag has moved             | `tag_check.ts`       |
 * | `docker save` and OCI archives             | `archive.ts`         |
 * | finding a file in such an archive          | `tar_index.ts`       |
 * | the unpacked layers, and their deletion    | `unpacked_layers.ts` |
 * | where each kind of layer is stored         | `directories.ts`     |
 * | unpacking one layer                        | `unpack`             |
 * | bounds                                     | `limits.ts`          |
 *
 * @module
 */
export { type ArchivedImage, openArchive } from "./archive.ts";
export { LAYER_DIRECTORIES, type Users } from "./directories.ts";
export { HIGHEST_IMAGE_ID } from "./limits.ts";
export { type ImageDependencies, PullService } from "./pull_service.ts";
export { checkImageRecord } from "./record_shape.ts";
export { relayImageRequest } from "./relay.ts";
export { type ImageLayers, UnpackedLayers } from "./unpacked_layers.ts";
