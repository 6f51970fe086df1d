/** The bounds of pulling and reading images, each with its unit and rationale. */

/** Bytes of an image's manifest, index or configuration: what registries accept for a manifest. */
export const DOCUMENT_BYTES = 4_194_304;
/** Levels of indexes above a manifest: an archive of an image for several platforms has two. */
export const INDEX_DEPTH = 3;
/** Names of platforms in an error: as many as an official image has. */
export const NAMED_PLATFORMS = 8;
/** Pulls that a member runs at once: each is a process of about 50 MB. */
export const PULLS = 4;
/** Pulls that wait for their turn: each holds only a stream. */
export const WAITING_PULLS = 256;
/** Milliseconds between progress checks and reports of a download: a progress bar looks smooth. */
export const PULL_POLL_MS = 250;
/**
 * Bytes of free space from which a download may start before its size is known. It is stopped once
 * it has taken half of the space, and the other half outlasts `PULL_POLL_MS` at 2 GB/s.
 */
export const UNSIZED_PULL_ROOM_BYTES = 1_073_741_824;
/** Milliseconds without a byte after which a pull fails: skopeo retries a 429 for 30 s. */
export const PULL_SILENCE_MS = 90_000;
/** Milliseconds for checking a tag with HEAD: three requests. After that, skopeo does it. */
export const TAG_CHECK_MS = 5_000;
/** Milliseconds that a download may take: enough for the largest allowed image at 20 Mbit/s. */
export const PULL_MS = 3_600_000;
/** Characters of skopeo's own error that a message quotes: a registry may send a whole page. */
export const SKOPEO_ERROR_CHARACTERS = 400;
/** Blocks of an archive's headers: `docker save` writes up to four per layer and platform. */
export const ARCHIVE_HEADER_BLOCKS = 8_192;
/** Bytes of an extended tar header: its path has about 80 bytes. */
export const ARCHIVE_HEADER_BYTES = 65_536;
/** Bytes of an archive that are read at once: enough to amortize opening the file for each read. */
export const ARCHIVE_READ_BYTES = 1_048_576;
/** Bytes of an unpacked image: three times `IMAGE_BYTES`, as layers compress to about a third. */
export const UNPACKED_IMAGE_BYTES = 25_769_803_776;
/** The highest user or group id in an image with real users: a pool has 65,536, as in Podman. */
export const HIGHEST_IMAGE_ID = 65_535;
