/** The bounds of one layer, each with its unit and rationale. */

/** Entries, with implicit directories. A large `node_modules` has 200,000. */
export const LAYER_ENTRIES = 500_000;
/** Bytes of all paths and link targets, which stay in memory: 134 for each entry. */
export const LAYER_NAME_BYTES = 64 * 2 ** 20;
/** Bytes of a path. It leaves a quarter of Linux's limit for the layer's own directory. */
export const LAYER_PATH_BYTES = 3_072;
/** Names that one path may pass, also through links. Deleting a far deeper tree could fail. */
export const LAYER_PATH_STEPS = 256;
/** Bytes of an extended tar header: two paths, and an attribute of the largest size. */
export const TAR_EXTENSION_BYTES = 128 * 1_024;
/** Extended headers of one entry: one of each type. */
export const TAR_EXTENSIONS = 4;
/** Bytes of all of them in an archive, since they are slow to parse: 268 for each entry. */
export const TAR_ALL_EXTENSION_BYTES = 128 * 2 ** 20;
/** Bytes that an entry is taken to occupy at least, and the unit of more: a block of ext4. */
export const DISK_BLOCK_BYTES = 4_096;
/** Bytes that are written between two checks of the free space: a few milliseconds of work. */
export const LAYER_ROOM_BYTES = 2 ** 20;
/** Bytes of a decompressed piece. With zlib's 16 kB, the calls cost more than the work. */
export const LAYER_PIECE_BYTES = 256 * 1_024;
/** Directories whose owner is recorded. A `VOLUME` or `WORKDIR` is among the shallowest. */
export const LAYER_OWNERS = 1_024;
/** Bytes of such a directory's path, which keeps the record under 1 MB. */
export const OWNED_PATH_BYTES = 128;
/** Characters of a path or of `tar`'s output in an error: a few lines of a terminal. */
export const LAYER_ERROR_CHARACTERS = 300;
