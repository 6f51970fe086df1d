/** Bytes of an unpacked archive: five times a package, which is read into memory. */
export const UNPACKED_BYTES = 536_870_912;

/** Bytes of a download, which is read into memory: six times Deno's npm package. */
export const DOWNLOAD_BYTES = 268_435_456;

/** Milliseconds that a download may stall: a mirror may fetch the whole file before it answers. */
export const DOWNLOAD_IDLE_MS = 60_000;
