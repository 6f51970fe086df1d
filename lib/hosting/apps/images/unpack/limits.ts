/** The limits on unpacking one layer of a container image, each with its unit and rationale. */

/**
 * Entries of a layer, including unlisted parent directories. A large `node_modules` has 200,000.
 */
export const LAYER_ENTRIES = 500_000;
/** Bytes of all paths and link targets, which stay in memory: 134 for each of `LAYER_ENTRIES`. */
export const LAYER_NAME_BYTES = 64 * 2 ** 20;
/** Bytes of a path. It leaves a quarter of `PATH_MAX` for the directory that holds the layer. */
export const LAYER_PATH_BYTES = 3_072;
/** Components of a path, including those of links followed. Deleting a far deeper tree may fail. */
export const LAYER_PATH_STEPS = 256;
/** Bytes of an extended tar header: a path, a link target and the largest xattr fit. */
export const TAR_EXTENSION_BYTES = 128 * 1_024;
/** Extended headers of one entry: one of each type. */
export const TAR_EXTENSIONS = 4;
/** Bytes of all extended headers, which are slow to parse: 268 for each of `LAYER_ENTRIES`. */
export const TAR_ALL_EXTENSION_BYTES = 128 * 2 ** 20;
/** Bytes of an ext4 block. An entry's disk usage is estimated in whole blocks, at least one. */
export const DISK_BLOCK_BYTES = 4_096;
/** Bytes that are written between two checks of the free space: a few milliseconds of work. */
export const LAYER_ROOM_BYTES = 2 ** 20;
/** Bytes of a decompressed chunk. With zlib's default of 16 kB, the overhead of calls dominates. */
export const LAYER_PIECE_BYTES = 256 * 1_024;
/**
 * Directories whose owner is recorded. Only `VOLUME` and `WORKDIR` matter, and they are shallow.
 */
export const LAYER_OWNERS = 1_024;
/** Bytes of the path of a directory whose owner is recorded. It keeps the record under 1 MB. */
export const OWNED_PATH_BYTES = 128;
/** Characters of a path or of `tar`'s output in an error: a few lines of a terminal. */
export const LAYER_ERROR_CHARACTERS = 300;
