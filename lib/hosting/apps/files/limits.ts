/** The bounds of a release's files, each with its unit and rationale. */

/** Bytes of the state that a member saves beside its releases: a guard against a foreign file. */
export const SAVED_STATE_BYTES = 67_108_864;
/** Bytes of a release's files: a member keeps five releases, and a copy of each to run. */
export const RELEASE_BYTES = 1_073_741_824;
/** Files and links of a release, and separately its directories: their list must fit in memory. */
export const RELEASE_FILES = 100_000;
/** Bytes of a path or link target: with a data directory in front, it fits Linux's 4,096. */
export const PATH_BYTES = 2_048;
/** Bytes of one name in a path: what common file systems allow. */
export const NAME_BYTES = 255;
/** Entries in an average page of a manifest: a changed file costs about 15 kB of manifest. */
export const PAGE_ENTRIES = 128;
/** Bytes of a page: it is parsed in one turn of the event loop, and fits a stream's chunk. */
export const PAGE_BYTES = 60_000;
/** Pages of a manifest: five times what the largest release has with paths of usual length. */
export const MANIFEST_PAGES = 8_192;
/** Layers of an image: Docker's own limit, and their names fit the options of one mount. */
export const IMAGE_LAYERS = 127;
/** Bytes of an image's layers as stored: at 40 Mbit/s they reach a member in a rollout's step. */
export const IMAGE_BYTES = 8_589_934_592;
/** Bytes of a manifest's index, which has a hash for each page and each layer. */
export const INDEX_BYTES = MANIFEST_PAGES * 67 + IMAGE_LAYERS * 80 + 64;
/** Objects that a receiver asks for at once: their hashes and sizes fit a stream's chunk. */
export const WANTED_OBJECTS = 768;
/** Bytes of files in one chunk: as base64, with separators, they fit a stream's chunk. */
export const CHUNK_FILE_BYTES = 43_008;
/** Files that are read or written at once, so that their waits for the disk overlap. */
export const PARALLEL_FILES = 8;
/** Bytes up to which a file is read or written at once, and not in pieces: one read's buffer. */
export const ONE_READ_BYTES = 65_536;
/** Files from which small ones are written in bulk: starting that takes as long as 150 files. */
export const BULK_FROM_FILES = 256;
/** Small files in progress in bulk: a few batches, and at most 8 MiB. */
export const BULK_FILES = 128;
/** Files from which a whole file system is flushed: that is then cheaper than a sync for each. */
export const BATCH_FROM_FILES = 32;
/** Bytes between two such flushes: a sync of the node's log may have to wait for twice as many. */
export const FLUSH_BYTES = 2_097_152;
/** Milliseconds after which a flush is given up for a sync of each file: senders wait for 20 s. */
export const SLOW_FLUSH_MS = 5_000;
/** Bytes that a file system takes for a file besides its contents, as an estimate. */
export const FILE_OVERHEAD_BYTES = 4_096;
/** Bytes written between two checks of the free space: little beside the database's reserve. */
export const ROOM_CHECK_BYTES = 1_048_576;
/** Milliseconds of silence after which a transfer fails: a busy disk can stall for several. */
export const TRANSFER_SILENCE_MS = 20_000;
/** Milliseconds between the empty requests of a busy receiver: well within that silence. */
export const KEEPALIVE_MS = 4_000;
/** Uploads that a member receives at once: each holds a list of files in memory. */
export const UPLOADS = 4;
/** Uploads that wait for their turn: each holds only a stream. */
export const WAITING_UPLOADS = 256;
/** Milliseconds for which files without a release are kept: a failed deploy can then resume. */
export const UNCLAIMED_MS = 3_600_000;
/** Milliseconds between two checks for such files, while there are any. */
export const COLLECT_MS = 60_000;
/** Such sets per application: one for each image that it pulls, but too few to fill the disk. */
export const UNCLAIMED_UPLOADS = 8;
/** Bytes of the file that marks such a set: it holds one release number. */
export const UNCLAIMED_MARK_BYTES = 32;
/** Bytes, with overhead, from which a release gets a spare copy: less is copied in about 0.1 s. */
export const SPARE_FROM_BYTES = 2_097_152;
/** Milliseconds until the spare copy is begun, so that the release's programs start first. */
export const SPARE_AFTER_MS = 500;
/** Milliseconds after which a long task pauses: a key write waits for it at each of its hops. */
export const TURN_MS = 5;
/** Milliseconds of the same in the command line, which has only Ctrl-C to attend to. */
export const PACK_TURN_MS = 100;
/** Paths that a note names: about one line. */
export const NOTED_PATHS = 8;
/** Files in an application's index of assets: the proxy reads that many in about 0.1 s. */
export const ASSET_FILES = 50_000;
/** Bytes of a maintenance page, which the node and its proxy hold: room for an inline logo. */
export const MAINTENANCE_PAGE_BYTES = 131_072;
/** Symbolic links on the way to a mount's source: as many as Linux follows. */
export const SOURCE_LINKS = 40;
