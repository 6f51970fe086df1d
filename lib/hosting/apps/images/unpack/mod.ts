/**
 * Unpacks an untrusted image layer into a directory that overlayfs can use as a read-only layer,
 * when it is mounted without privileges (`userxattr`).
 *
 *     blob ─ decompress.ts ─ tar_reader.ts ─ layer_tree.ts ─ tar_writer.ts ─ `tar` in a sandbox
 *
 * `tar` sees only headers that we wrote, so each entry is checked and counted before it reaches the
 * disk. `unpack_layer.ts` joins the stages, and `owners.ts` looks up a directory's owner in the
 * image.
 *
 * The files either keep their owners and modes, or a single user owns them all: see `ownership.ts`.
 * The layer's devices and extended attributes are dropped.
 *
 * @module
 */
export { decompressed } from "./decompress.ts";
export { type LayerOwners, ownerOf } from "./owners.ts";
export { readTar, type TarEntry, type TarHeader, type TarKind } from "./tar_reader.ts";
export { type LayerUnpacking, type UnpackedLayer, unpackLayer } from "./unpack_layer.ts";
